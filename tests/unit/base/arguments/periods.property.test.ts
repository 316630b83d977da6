/** Periods that are mistakes, similar ones that are not, and for how long a period is remembered. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { defaultRetain, periodMistake } from '../../../../src/base/arguments/periods.js';
import { checkCases, optional } from '../../../support/properties.js';

const [hour, day] = [3_600_000, 86_400_000];
const times = fc
  .date({ min: new Date('2000-01-01'), max: new Date('2099-12-31'), noInvalidDate: true })
  .map((date) => date.toISOString());

test('even with retain, an interval in place of a period is a mistake, unless a time follows it', () => {
  const cronField = fc.constantFrom('*', '0', '*/5', '1-5', '1,15');
  const intervals = fc.oneof(
    fc
      .tuple(fc.integer({ min: 1, max: 99 }), fc.constantFrom('s', 'm', 'h', 'd', 'w'))
      .map((words) => words.join('')),
    fc.mixedCase(fc.constantFrom('hourly', '@daily', 'nightly', 'weekly', '@monthly')),
    fc.array(cronField, { minLength: 4, maxLength: 6 }).map((fields) => `${fields.join(' ')} *`),
  );
  const shares = { refused: 0.12, accepted: 0.25 };
  return checkCases(fc.tuple(intervals, optional(times)), shares, ([interval, time]) => {
    const mistake = periodMistake(time ? `${interval} ${time}` : ` ${interval}\n`, true);
    assert.match(mistake ?? '', time ? /^$/ : /is a schedule/);
    return mistake ? 'refused' : 'accepted';
  });
});

test('without retain, a label needs a year, whatever it looks like', () => {
  const intervals = ['1440m', '1.5h', '1h30m', '1 h', '5 minutes', 'every monday', 'PT1H', 'P1D'];
  const unexpanded = ['YYYY-MM-DD', 'null', '11-24', '05:00'];
  // The days, hours and seconds since 1970.
  const counts = ['20828', '21000', '499872', '1799542000'];
  for (const period of [...intervals, ...unexpanded, ...counts]) {
    assert.match(`${periodMistake(period, false)}`, /has no four-digit year/, period);
    assert.equal(periodMistake(period, true), undefined, period);
  }
  assert.match(`${periodMistake('2000ms', false)}`, /a schedule/);
});

test('a format with a year is accepted on every day, also under a mocked clock', () => {
  const mocked = fc.constantFrom('1969-12-31', '1970-01-01');
  return checkCases(fc.oneof(times, mocked), {}, (time) => {
    const [y, m, d] = time.split(/[-T]/);
    const labels = [
      time,
      time.replace(/\D/g, ''),
      `${y}${Number(m)}${Number(d)}`,
      `${d}${m}${y}`,
      `${d}.${m}.${y}`,
      `shop7:${y}-${m}`,
    ];
    for (const label of labels) assert.equal(periodMistake(label, false), undefined, label);
    return 'accepted';
  });
});

test('the remains of a failed substitution are a mistake', () => {
  const unexpanded = [
    '$(date -u +%FT%H)',
    // biome-ignore lint/suspicious/noTemplateCurlyInString: no shell has expanded it.
    'run-${HOUR}',
    '$HOUR',
    'report-$today',
    'backup-$TIMESTAMP',
    '$DATE-backup',
    '2026-11-24-$hour',
    '%DATE%',
    '`date`',
    'job:$CI_PIPELINE_ID',
    's3-backup-$BUILD_ID',
    'tenant123:$RUN_DATE',
    'date +\\%F',
    '{{ ds }}',
    '%Y-%m-%d',
  ];
  for (const period of unexpanded)
    assert.match(`${periodMistake(period, true)}`, /not expanded/, period);
  const missing = ['undefined', 'run-undefined', '2026-NaN', '[object Promise]', 'Invalid Date'];
  for (const period of missing) assert.match(`${periodMistake(period, true)}`, /missing/, period);
});

test('an id is no mistake, even if it looks a little like one', () => {
  const ids = [
    '123456d',
    '365d',
    '12345s',
    '0',
    '05h',
    'daily-2026-11-24',
    'event:$pageview',
    '1795496400:$AAPL',
    'invoice-8123:$USD',
    'resize:$LATEST',
    '2026-11-24:$BTC_USD',
    '1795496400:$BTC_USD',
    '498611:$BTC_USD',
    '$Day-1l0raoZnm60CBwAVgqbZqoO_mYU81xysh1u7XcJ',
    'every day 2026-11-24',
    'every user 42',
  ];
  ids.push('fix-undefined-id', 'evt_1NaN4xKq', '<a$b@example.org>', '$1432:example.org', '%E2%82');
  ids.push('{3F2504E0-4F89-11D3-9A0C-0305E82C3301}', 'arn:aws:s3:::bucket/*', '$('.repeat(500_000));
  for (const id of ids) assert.equal(periodMistake(id, true), undefined, id.slice(0, 50));
});

test('the default of retain outlasts the unit of the calendar that a period names', () => {
  const labels: [longest: number, periods: string[]][] = [
    [
      25 * hour,
      [
        '2026-11-24',
        '20261124',
        '2026/1/4',
        '2026-11-7',
        '2026_11_24',
        '2026年11月24日',
        '24.11.2026',
        'report 2026-11-24',
      ],
    ],
    [7 * day + hour, ['2026-W48', '2026W7', '2026-W48_3']],
    [
      31 * day + hour,
      [
        '2026-11',
        '2026-1',
        '202611',
        '2026/11',
        'invoice2026-11',
        'report_2026_11',
        '2026-11-1234',
        'tenant42:2026-11',
        '2026-11:42',
        '2026-11/eu-west-1',
        '2026-11:20481234',
        '2026-11:20481124',
        '2026-11/7',
        '2026-11-42',
      ],
    ],
    [
      92 * day + hour,
      ['2026-Q4', '2026q4', 'FY2026-Q4', 'tenant-42-2026-Q4', 'Q4-2026', '2026-Q4-1'],
    ],
    [
      366 * day,
      [
        '2026',
        'FY2026',
        'tenant-42-2026',
        '11/2026',
        'FY2026:4711',
        'tenant-123:11/2026',
        '4711:2026',
        '20481124:2026',
        'FY2026H2',
        '2026H2',
        '2026-H2',
        'FY2026-27',
        '2026-48',
        '2026-48-digest',
        '2026-H2-report',
        '2026:tenant42',
        '2026/eu-west-1',
        '11/2026:42',
      ],
    ],
  ];
  for (const [longest, periods] of labels) {
    for (const period of periods) {
      const retain = defaultRetain(period);
      assert.ok(retain > longest && retain < 1.2 * longest, period);
    }
  }
  const uuid = '3f2504e0-2042-a1d3-9a0c-0305e82c3301';
  for (const period of [
    uuid,
    'ab2026cd',
    '2026-INV-000123',
    '123/2026',
    'tenant-2042:evt_123',
    '2026-11-24T05:2042',
    '2026-03-01T10:15:00Z:2026-11',
    '11/24/2026, 5:00:00 AM',
    'Tue Nov 24 2026 15:00:00',
    '2026-11-24 05:00',
    '2026-11-24T05',
    '2026-11-24T05:00:00Z',
    '1999',
    '202699',
    'evt_2026a1',
  ])
    assert.equal(defaultRetain(period), 26 * hour, period);
});

test('a period that the store cannot remember until it is over is refused', () => {
  for (const period of ['2026-11', '2026-12\n', '2026q4', 'Q4-2026', 'invoice-2026-11'])
    assert.throws(() => defaultRetain(period, 30 * day), /^RangeError: .*30 days: .*retain/);
  for (const shorter of ['Fri Jan 01 2027', '24-11-2026_05'])
    assert.equal(defaultRetain(shorter, 30 * day), 30 * day);
  assert.equal(defaultRetain('2026-W48', 30 * day), 8 * day);
  assert.equal(defaultRetain('2026-11-24T05', hour), hour);
});
