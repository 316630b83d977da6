/** Random URLs of every scheme, valid or with one damaged part. They are only parsed: nothing connects. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { inspect } from 'node:util';
import * as fc from 'fast-check';
import { textWithoutSecrets } from '../../../src/base/errors/hidden-secrets.js';
import { dynamodb } from '../../../src/open/backends/dynamodb.js';
import { etcd } from '../../../src/open/backends/etcd.js';
import { memcached } from '../../../src/open/backends/memcached.js';
import { mongodb } from '../../../src/open/backends/mongodb.js';
import { mysql } from '../../../src/open/backends/mysql.js';
import { postgres } from '../../../src/open/backends/postgres.js';
import { redis } from '../../../src/open/backends/redis.js';
import { UsageError } from '../../../src/open/errors.js';
import { targetsOf } from '../../../src/open/store-url.js';
import { readUrl } from '../../../src/open/url.js';
import { anyText, checkCases, optional, textOf } from '../../support/properties.js';

delete process.env.PGHOST;
delete process.env.PGPORT;

/** One form of URL. It is independent of the parser's tables, so that a mistake in those shows. */
interface Form {
  /** The scheme, and then its aliases. */
  readonly names: readonly string[];
  /** The greatest number of hosts to generate; 0 for a socket. */
  readonly hosts: number;
  readonly defaultPort?: number;
  readonly isPortless?: boolean;
  readonly segments: fc.Arbitrary<string[]>;
  readonly wrongPath: string;
  /** The parameter that names the socket. Without it, the path does. */
  readonly socket?: string;
  readonly parameters?: string[];
  readonly secretParameter?: string;
  readonly skipped?: string[];
  /** Parameters that go to the client. */
  readonly others?: string[];
}

const noPath = fc.constant<string[]>([]);
const number = fc.nat(15).map(String);
const database = { segments: fc.array(anyText, { maxLength: 1 }), wrongPath: '/a/b' };
const certificates = ['cacert', 'cert', 'key'];

function redisForms(suffix: string, form: Omit<Form, 'names'>): Form[] {
  return [
    { ...form, names: [`redis${suffix}`, `valkey${suffix}`] },
    { ...form, names: [`rediss${suffix}`, `valkeys${suffix}`], parameters: certificates },
  ];
}

const sql = { ...database, parameters: ['table'], skipped: ['pool_timeout'] };
const postgresForm = { ...sql, names: ['postgres', 'postgresql'] };
const mysqlForm = { ...sql, names: ['mysql', 'mariadb'], segments: fc.tuple(anyText) };
const mongodbForm = {
  ...database,
  defaultPort: 27_017,
  parameters: ['collection', 'replicaSet'],
  skipped: ['w'],
  others: ['appName'],
};
const etcdForm = { hosts: 3, defaultPort: 2_379, segments: noPath, wrongPath: '/a' };
const forms: Form[] = [
  ...redisForms('', {
    hosts: 1,
    defaultPort: 6_379,
    segments: fc.array(number, { maxLength: 1 }),
    wrongPath: '/1a',
  }),
  ...redisForms('+cluster', {
    hosts: 3,
    defaultPort: 6_379,
    segments: fc.subarray(['0']),
    wrongPath: '/1',
  }),
  ...redisForms('+sentinel', {
    hosts: 3,
    defaultPort: 26_379,
    segments: fc.oneof(fc.tuple(anyText), fc.tuple(anyText, number)),
    wrongPath: '/a/b',
    secretParameter: 'sentinel_password',
  }),
  {
    names: ['redis+unix', 'valkey+unix'],
    hosts: 0,
    segments: fc.tuple(anyText, anyText),
    wrongPath: '/',
    parameters: ['db'],
  },
  { ...postgresForm, hosts: 1, defaultPort: 5_432 },
  { ...postgresForm, hosts: 0, socket: 'host' },
  { ...mysqlForm, hosts: 1, defaultPort: 3_306 },
  { ...mysqlForm, hosts: 0, socket: 'socket' },
  { ...mongodbForm, names: ['mongodb'], hosts: 3 },
  { ...mongodbForm, names: ['mongodb+srv'], hosts: 1, isPortless: true },
  {
    names: ['dynamodb'],
    hosts: 1,
    defaultPort: 443,
    isPortless: true,
    segments: fc.tuple(anyText),
    wrongPath: '/',
    parameters: ['endpoint'],
  },
  { ...etcdForm, names: ['etcd'] },
  { ...etcdForm, names: ['etcds'], parameters: certificates },
  {
    names: ['memcache', 'memcached'],
    hosts: 1,
    defaultPort: 11_211,
    segments: noPath,
    wrongPath: '/a',
  },
];
const schemes = [redis, postgres, mysql, mongodb, dynamodb, etcd, memcached].flatMap(
  (backend) => backend.schemes,
);

/** Each piece of a password contains this mark, and no other part of a URL does. So a partial leak shows, too. */
const mark = 'zq7xk';
// With four separators, as in `a@b/c?d=e`, an unencoded password can spell a valid URL of another MongoDB.
// docs/open.md names that limit.
const passwords = textOf(':/@?#%&=, é', 0, 3).map((separators) =>
  ['', ...separators, ''].join(mark),
);
const hostNames = fc.oneof(
  textOf('abc019', 1, 8).map((name) => `${name}.example`),
  fc.nat(255).map((last) => `192.0.2.${last}`),
  textOf('19af', 1, 4).map((last) => `2001:db8::${last}`),
);

/** The parts of a URL as they are written. */
interface Parts {
  readonly scheme: string;
  readonly login: string;
  readonly hosts: string;
  readonly path: string;
  readonly query: readonly string[];
}

function written({ scheme, login, hosts, path, query }: Parts): string {
  return `${scheme}${login}${hosts}${path}${query.length > 0 ? '?' : ''}${query.join('&')}`;
}

function writtenHost({ host, port }: { host: string; port: number | undefined }): string {
  return `${host.includes(':') ? `[${host}]` : host}${port ? `:${port}` : ''}`;
}

function pairsOf(names: string[] = [], values = anyText) {
  return fc.tuple(...names.map((name) => fc.tuple(fc.constant(name), values)));
}

/** Generates the parts of a valid URL, and the meaning that the parser must find in them. */
function urlsOf(form: Form) {
  const port = form.isPortless
    ? fc.constant(undefined)
    : optional(fc.integer({ min: 1, max: 65_535 }));
  const somePairsOf = (names: string[] = [], values = anyText) =>
    fc.shuffledSubarray(names).chain((chosen) => pairsOf(chosen, values));
  const choices = fc.record({
    name: fc.mixedCase(fc.constantFrom(...form.names)),
    username: optional(anyText),
    password: fc.option(passwords, { nil: undefined }),
    hosts: fc.array(fc.record({ host: hostNames, port }), {
      minLength: Math.min(form.hosts, 1),
      maxLength: form.hosts,
    }),
    segments: form.segments,
    prefix: somePairsOf(['prefix'], fc.oneof(fc.constant(''), anyText)),
    socket: pairsOf(
      form.socket ? [form.socket] : [],
      anyText.map((name) => `/${name}`),
    ),
    parameters: somePairsOf(form.parameters),
    secret: somePairsOf(form.secretParameter ? [form.secretParameter] : [], passwords),
    skipped: somePairsOf(form.skipped),
    others: somePairsOf(form.others, passwords),
  });
  return choices.map((chosen) => {
    const { username, password, segments, prefix, socket, skipped, others } = chosen;
    const used = [...socket, ...chosen.parameters, ...chosen.secret];
    const login = [username ?? '', ...(password ? [password] : [])]
      .map(encodeURIComponent)
      .join(':');
    const parts: Parts = {
      scheme: `${chosen.name}://`,
      login: login && `${login}@`,
      hosts: chosen.hosts.map(writtenHost).join(),
      path: ['', ...segments].map(encodeURIComponent).join('/'),
      query: [...used, ...prefix, ...skipped, ...others].map((pair) =>
        pair.map(encodeURIComponent).join('='),
      ),
    };
    const hosts = chosen.hosts.map(({ host, port = form.defaultPort }) => ({ host, port }));
    const path = segments.join('/');
    const meaning = {
      scheme: form.names[0],
      credentials: { ...(username && { username }), ...(password && { password }) },
      hosts,
      address: hosts[0] ?? { path: socket[0]?.[1] ?? `/${path}` },
      path,
      segments: path ? segments : [''],
      prefix: prefix[0]?.[1],
      parameters: Object.fromEntries(used),
      skipped: skipped.map(([name]) => name),
      others,
    };
    return { parts, meaning };
  });
}

/** Changes that each make a URL invalid, with the words by which the message must name the cause. */
function damagesOf(form: Form, { scheme, query }: Parts): [Partial<Parts>, RegExp][] {
  const adding = (...pairs: string[]) => ({ query: [...query, ...pairs] });
  const damages: ([Partial<Parts>, RegExp] | false)[] = [
    [{ scheme: `x${scheme}` }, /must begin with/],
    [{ scheme: '' }, /it has no scheme/],
    [{ scheme: `jdbc:${scheme}` }, /remove jdbc:/],
    [{ scheme: scheme.slice(0, -2), path: '' }, /not of the form/],
    [{ login: `user:${mark}%@` }, /percent-encoding/],
    [{ login: `user:1?${mark}=${mark}@` }, /\? %3F/],
    [{ hosts: 'a.example:0' }, /no valid host/],
    [{ hosts: 'a.example:65536' }, /no valid host/],
    [{ hosts: 'a.example,' }, /no valid host/],
    [adding(mark), /name=value/],
    [adding('prefix=a', 'prefix=b'), /prefix twice/],
    [adding('a=b?prefix=c'), /second \?/],
    [adding('a=b#c'), /# %23/],
    [{ path: form.wrongPath }, /not of the form/],
    form.hosts > 0 && [{ hosts: '' }, /not of the form/],
    form.hosts <= 1 && [{ hosts: 'a.example,b.example' }, /names one server|not of the form/],
    form.isPortless === true && [{ hosts: 'a.example:1' }, /not of the form/],
    form.socket !== undefined && [{ query: [`${form.socket}=relative`] }, /not of the form/],
    form.names[0] === 'postgres' && [{ hosts: 'a.example:1', ...adding('port=2') }, /one port/],
    form.names[0] === 'redis' && [adding('cacert=a'), /begin the URL with rediss:/],
    !form.others && [adding(`unknown=${mark}`), /does not know the parameter unknown/],
  ];
  return damages.filter((damage) => damage !== false);
}

/** Returns the error for a URL, or undefined if it is accepted. Asserts that neither result shows a password. */
function refusalOf(url: string): UsageError | undefined {
  let shown: unknown;
  try {
    shown = targetsOf(url).map((target) => [target.name, target.skipped, target.identities()]);
  } catch (error) {
    assert.ok(error instanceof UsageError, `${error}`);
    assert.doesNotMatch(error.message, /\n/);
    shown = error;
  }
  assert.ok(!inspect(shown).includes(mark), `${url} is shown as ${inspect(shown)}`);
  return shown instanceof UsageError ? shown : undefined;
}

test('the random URLs cover every scheme and alias', () => {
  assert.deepEqual(
    new Set(forms.flatMap(({ names }) => names)),
    new Set(schemes.flatMap(({ names }) => names)),
  );
});

for (const form of forms) {
  const title = `${form.names[0]}://${form.socket ? ' with a socket' : ''}`;
  test(`${title}: a valid URL keeps its meaning, and each damaged part is refused with its cause`, () => {
    const scheme = schemes.find(({ names }) => names[0] === form.names[0]);
    assert.ok(scheme);
    return checkCases(
      urlsOf(form),
      { read: 1 },
      ({ parts, meaning }) => {
        assert.deepEqual(readUrl(written(parts), scheme), meaning);
        for (const [damage, cause] of damagesOf(form, parts)) {
          const url = written({ ...parts, ...damage });
          const result = refusalOf(url)?.message ?? 'accepted';
          assert.match(result, cause, `${url}: ${result}`);
        }
        return refusalOf(written(parts)) ? 'refused' : 'read';
      },
      30,
    );
  });
}

const anyUrl = fc.oneof(...forms.map(urlsOf));

test('no message shows a password that the user forgot to encode', () =>
  checkCases(fc.tuple(anyUrl, passwords), { read: 0.25, refused: 0.15 }, ([{ parts }, password]) =>
    refusalOf(written({ ...parts, login: `user:${password}@` })) ? 'refused' : 'read',
  ));

test('no message shows the password of a URL with a stray character', () => {
  const places = fc.constantFrom('scheme', 'hosts', 'path');
  const cases = fc.tuple(anyUrl, places, fc.nat(), textOf('a1.-:/@?#%[], \0\né', 1));
  return checkCases(cases, { read: 0.1, refused: 0.3 }, ([{ parts }, place, position, stray]) => {
    const index = position % (parts[place].length + 1);
    const damaged = parts[place].slice(0, index) + stray + parts[place].slice(index);
    return refusalOf(written({ ...parts, [place]: damaged })) ? 'refused' : 'read';
  });
});

test("the password of a URL is removed from a client's error, encoded or not", () =>
  checkCases(anyUrl, { hidden: 0.35 }, ({ parts, meaning }) => {
    const { password } = meaning.credentials;
    if (!password) return 'no password';
    const [target] = targetsOf(written(parts));
    const message = `tried ${password} and ${encodeURIComponent(password)}`;
    assert.equal(textWithoutSecrets(message, target), 'tried *** and ***');
    return 'hidden';
  }));

test('a list is split between its URLs, and not at the commas between hosts or in a password', () => {
  const server = anyUrl.map(({ parts }) => written({ ...parts, login: 'user:a,b:c@' }));
  const url = fc.oneof(server, fc.constantFrom('memory:', 'file:///a,b', 'file:/a'));
  const cases = fc.tuple(fc.array(url, { minLength: 1, maxLength: 4 }), fc.constantFrom(',', ', '));
  return checkCases(cases, { several: 0.3 }, ([urls, comma]) => {
    const names = targetsOf(urls.join(comma)).map(({ name }) => name);
    assert.deepEqual(
      names,
      urls.map((each) => targetsOf(each)[0]?.name),
    );
    return names.length > 1 ? 'several' : 'one';
  });
});

test('file: an absolute path keeps its meaning, and a relative or unencoded one is refused', () => {
  const cases = fc.record({
    scheme: fc.mixedCase(fc.constantFrom('file:', 'file://', 'file://localhost')),
    segments: fc.array(textOf('aB1 :@?#%&,é', 3, 8), { minLength: 1, maxLength: 4 }),
    damage: optional(
      fc.constantFrom(
        'file:a*',
        'file://host*',
        'file://*?a=b',
        'file://*#a',
        'file://*%',
        'file://*%2Fa',
      ),
    ),
  });
  return checkCases(cases, { read: 0.25, refused: 0.25 }, ({ scheme, segments, damage }) => {
    const path = `/${segments.map(encodeURIComponent).join('/')}`;
    if (damage) {
      assert.ok(refusalOf(damage.replace('*', path)));
      return 'refused';
    }
    assert.equal(fileURLToPath(targetsOf(scheme + path)[0]?.name ?? ''), `/${segments.join('/')}`);
    return 'read';
  });
});

test('memory: takes a prefix, and nothing else', () => {
  const scheme = fc.mixedCase(fc.constantFrom('memory:', 'memory://'));
  const cases = fc.tuple(scheme, optional(textOf('a1:?#', 1, 4)), optional(anyText));
  return checkCases(cases, { read: 0.25, refused: 0.25 }, ([scheme, stray = '', prefix]) => {
    const url = `${scheme}${stray}${prefix ? `?prefix=${encodeURIComponent(prefix)}` : ''}`;
    if (stray) {
      assert.ok(refusalOf(url));
      return 'refused';
    }
    const [target] = targetsOf(url);
    assert.deepEqual([target?.name, target?.prefix], ['memory:', prefix]);
    return 'read';
  });
});
