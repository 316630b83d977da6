/** Errors are recognized by `code` and by `instanceof`, even across two copies of the package. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { runInNewContext } from 'node:vm';
import { lockNamed } from '../../../../src/base/arguments/names.js';
import {
  AcquireTimeoutError,
  causesOf,
  DlockError,
  LeaseLostError,
  reasonOf,
  StoreError,
} from '../../../../src/base/errors/errors.js';
import { compile } from '../../../support/workers.js';

/** The arguments of each error class. */
const about = { lock: 'import', operation: 'acquire' } as const;

test('each error has its code, its name, and its place below DlockError', () => {
  const cause = new Error('no route to host');
  const store = new StoreError('the store is down', { ...about, cause });
  assert.equal(store.code, 'ERR_DLOCK_STORE');
  assert.equal(store.cause, cause);
  assert.equal(String(store), 'StoreError: the store is down');
  const lost = new LeaseLostError('gone', about);
  assert.equal(lost.code, 'ERR_DLOCK_LEASE_LOST');
  for (const error of [store, lost]) {
    assert.ok(error instanceof DlockError);
    assert.ok(error instanceof Error);
  }
  assert.ok(!(store instanceof LeaseLostError));
  assert.ok(!(lost instanceof StoreError));
  assert.ok(!(new DlockError('ERR_X', 'x', about) instanceof StoreError));
  assert.ok(!(cause instanceof DlockError));
  for (const value of [null, undefined, 1, 'StoreError', {}]) {
    assert.ok(!((value as unknown) instanceof StoreError));
  }
});

test('each error has the full name of the lock, and a StoreError also the operation', () => {
  const lock = 'n'.repeat(1_000);
  const store = new StoreError('x', { lock, operation: 'extend' });
  assert.deepEqual([store.lock, store.operation], [lock, 'extend']);
  assert.ok(!('cause' in store));
  assert.equal(new LeaseLostError('x', { lock }).lock, lock);
  assert.equal(new AcquireTimeoutError('x', { lock }).lock, lock);
});

test('errors of another copy of the package are instances of the same classes', async () => {
  const copy = compile(new URL('../../../../src/base/errors/errors.ts', import.meta.url));
  const second: typeof import('../../../../src/base/errors/errors.js') = await import(copy);
  assert.notEqual(second.StoreError, StoreError);
  assert.ok(new second.StoreError('x', about) instanceof StoreError);
  assert.ok(new second.StoreError('x', about) instanceof DlockError);
  assert.ok(new LeaseLostError('x', about) instanceof second.LeaseLostError);
  assert.ok(!(new second.StoreError('x', about) instanceof LeaseLostError));
});

test('a subclass of a user recognizes only its own instances', () => {
  class QuotaError extends StoreError {}
  assert.ok(new QuotaError('x', about) instanceof QuotaError);
  assert.ok(new QuotaError('x', about) instanceof StoreError);
  assert.ok(!(new StoreError('x', about) instanceof QuotaError));
});

test('messages show the name of a lock in one printable line', () => {
  assert.equal(lockNamed('import'), 'lock "import"');
  assert.equal(lockNamed('a\n\u001b[31m"b"'), 'lock "a\\n\\u001b[31m\\"b\\""');
  assert.ok(lockNamed('n'.repeat(10_000)).length < 120);
});

test('the reason is found at any depth of an error and its causes', () => {
  const refused = ['127.0.0.1', '::1'].map((host) => new Error(`connect ECONNREFUSED ${host}:1`));
  const reasons: [unknown, string][] = [
    [refused[0], 'connect ECONNREFUSED 127.0.0.1:1'],
    [new AggregateError(refused), 'connect ECONNREFUSED 127.0.0.1:1; connect ECONNREFUSED ::1:1'],
    [Object.assign(new Error(''), { code: 'ECONNRESET' }), 'ECONNRESET'],
    [new Error('', { cause: new Error('reset by peer') }), 'reset by peer'],
    [new (class TimeoutError extends Error {})(), 'TimeoutError'],
    [new Error(''), 'Error'],
    ['a word', '"a word"'],
    [undefined, 'undefined'],
    [Object.create(null), 'an empty object'],
  ];
  for (const [error, reason] of reasons) assert.equal(reasonOf(error), reason);
});

test("errors that are each other's cause do not cause an endless search", () => {
  const [first, second] = [new Error(''), new AggregateError([], '')];
  Object.assign(first, { cause: second });
  Object.assign(second, { errors: [first, second] });
  assert.equal(reasonOf(first), 'AggregateError');
  second.errors.push(new Error('reset by peer'));
  assert.equal(reasonOf(first), 'reset by peer');
  assert.deepEqual([...causesOf(first)], [first, second, second.errors[2]]);
});

test('an error from another node:vm context is described like any other', () => {
  assert.equal(reasonOf(runInNewContext('new RangeError()')), 'RangeError');
});

test("causeCode is the first code among the causes, other than Dlock's own", () => {
  const refused = Object.assign(new Error('refused'), { code: 'ECONNREFUSED' });
  const failed = (cause: unknown) => new StoreError('x', { ...about, cause });
  for (const [cause, code] of [
    [refused, 'ECONNREFUSED'],
    [new Error('wrapped', { cause: refused }), 'ECONNREFUSED'],
    [new AggregateError([new Error('slow'), refused]), 'ECONNREFUSED'],
    [failed(refused), 'ECONNREFUSED'],
    [Object.assign(new Error('unauthorized', { cause: refused }), { code: 13 }), 13],
  ]) {
    assert.equal({ ...failed(cause) }.causeCode, code);
  }
  const circular = new Error('circular');
  circular.cause = circular;
  const unreadable = {
    get code() {
      throw new Error('no access');
    },
  };
  for (const cause of [undefined, null, 'text', failed(circular), { code: {} }, unreadable]) {
    assert.ok(!('causeCode' in failed(cause)));
  }
});
