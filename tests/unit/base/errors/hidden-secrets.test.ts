/** Tokens and credentials in the errors of clients. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { inspect } from 'node:util';
import { runInNewContext } from 'node:vm';
import { AcquireTimeoutError } from '../../../../src/base/errors/errors.js';
import { textWithoutSecrets, withoutSecrets } from '../../../../src/base/errors/hidden-secrets.js';
import { acquire, tryAcquire } from '../../../../src/index.js';
import { QuorumStore } from '../../../../src/stores/quorum/index.js';

const token = '0123456789abcdef0123456789abcdef';
const short = '01234567...';
const whole = (error: unknown) => inspect(error, { depth: null, showHidden: true });

class ClientError extends Error {}
const circular = new Error(token);
circular.cause = { circular };

for (const [where, error] of Object.entries<Error>({
  'the message and the stack': new ClientError(`rename '7,1,9,${token}'`),
  'the stack alone': Object.assign(new ClientError('no'), { stack: `Error: ${token}` }),
  'a list in a field': Object.assign(new ClientError('no'), { command: { args: ['a', token] } }),
  'a hidden, read-only field': Object.defineProperty(new Error('no'), 'args', { value: [token] }),
  'a frozen error': Object.freeze(new ClientError(token)),
  'a cause among several': new AggregateError([new Error('no', { cause: token })], 'none'),
  'causes that refer to each other': circular,
  'a DOMException': new DOMException(token, 'TimeoutError'),
  'an error of another context': runInNewContext(
    `Object.assign(new Error('no'), { request: { token: '${token}' } })`,
  ),
})) {
  test(`a token in ${where} is shortened in a copy of the same class`, () => {
    const before = whole(error);
    const copy = withoutSecrets(error) as Error;
    assert.ok(whole(copy).includes(short) && !whole(copy).includes(token), whole(copy));
    assert.equal(Object.getPrototypeOf(copy), Object.getPrototypeOf(error));
    assert.deepEqual(Object.keys(copy), Object.keys(error));
    assert.equal(copy.name, error.name);
    assert.equal(Object(copy).code, Object(error).code);
    assert.equal(whole(error), before);
  });
}

test('an error without a token stays the same object', () => {
  const cause = new AcquireTimeoutError('held', { lock: token });
  const error = new ClientError(`script ${'ab'.repeat(20)}, fence 1798274563000000`, { cause });
  assert.equal(withoutSecrets(error, { token }), error);
});

test('the token of the request is also shortened if it is cut off, or joined to other digits', () => {
  assert.equal(textWithoutSecrets(`args: ${token.slice(0, 31)}`, { token }), `args: ${short}`);
  assert.equal(textWithoutSecrets(`%22${token}%22`, { token }), '%22012345...%22');
});

const unknownAuth =
  "ERR unknown command 'auth', with args beginning with: 'it's; store 2: sesame' ";
const withFields = (fields: object) => Object.assign(new ClientError('no'), fields);

for (const [where, error] of Object.entries<Error>({
  'the arguments of AUTH': withFields({ command: { name: 'auth', args: ['sesame'] } }),
  'the arguments of HELLO': withFields({
    lastNodeError: withFields({ command: { name: 'HELLO', args: ['3', 'AUTH', 'app', 'sesame'] } }),
  }),
  'a reply of Redis 7': new ClientError(unknownAuth),
  'a reply of Redis 5': new ClientError(
    'ERR unknown command `HELLO`, with args beginning with: `3`, `AUTH`, `app`, `sesame`, ',
  ),
  'a reply without quotes': new ClientError(
    "ERR unknown command 'HELLO', with args beginning with: 3 AUTH app sesame",
  ),
  'a URL': withFields({ input: 'postgres://app:open@sesame@host/app' }),
  'a URL without a user': new ClientError('cannot reach redis://sesame@host'),
  'a request that AWS quotes': new ClientError(
    "'POST\nx-amz-security-token:open/sesame=\nx-amz-target:GetItem'",
  ),
})) {
  test(`a password in ${where} is hidden, and the client's error stays as it is`, () => {
    const before = whole(error);
    const copy = withoutSecrets(error);
    assert.ok(copy instanceof ClientError);
    assert.doesNotMatch(whole(copy), /sesame/);
    assert.equal(whole(error), before);
  });
}

test('a response of the AWS SDK keeps its status and its headers', () => {
  const $response = { statusCode: 400, headers: { date: '2026-11-24' }, body: { req: {} } };
  const copy = Object(withoutSecrets(withFields({ $response })));
  assert.deepEqual(copy.$response, { ...$response, body: undefined });
  assert.ok($response.body);
});

test('the message of a quorum keeps the answers that follow a quoted password', async () => {
  const members = [unknownAuth, 'refused', 'silent'].map((message) => {
    const fail = () => Promise.reject(new Error(message));
    return { acquire: fail, extend: fail, release: fail };
  });
  await assert.rejects(tryAcquire(new QuorumStore(members), 'x'), /with: \*{3}; store 2: refused/);
});

test("a wait that runs out hides a password in the store's obstacle", async () => {
  const no = async () => false;
  const store = {
    acquire: () => new Promise<never>(() => {}),
    extend: no,
    release: no,
    obstacle: 'cannot reach redis://app:sesame@host',
    timeout: 500,
  };
  await assert.rejects(acquire(store, 'x', { wait: 1 }), /redis:\/\/\*{3}@host$/);
});
