/** Random owner records, valid or with one damaged part. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { ownerRecord, readOwner } from '../../../../src/stores/shared/owner.js';
import { anyText, anyToken, checkCases, seededRuns } from '../../../support/properties.js';

const owners = fc.record({
  token: anyToken,
  // A label that was cut to length may end with half of a character.
  label: fc.oneof(
    anyText,
    anyText.map((text) => `${text}\ud83d`),
  ),
  since: fc.maxSafeNat(),
});

test('an owner record is ASCII, shows only the start of the token, and is read back as text or bytes', async () => {
  const property = fc.property(owners, ({ token, label, since }) => {
    const record = ownerRecord(token, { label, since }) ?? '';
    assert.match(record, new RegExp(`^${token.slice(0, 8)} ${since} [!-~]+$`));
    for (const stored of [record, Buffer.from(record)]) {
      assert.deepEqual(readOwner(token, stored), { label: label.toWellFormed(), since });
    }
  });
  await fc.assert(property, seededRuns(500));
});

test("a damaged record, or another token's, names no owner", () =>
  checkCases(fc.tuple(owners, fc.nat(7)), { read: 1 }, ([{ token, ...owner }, digit]) => {
    const record = ownerRecord(token, owner) ?? '';
    const [id = '', since, label] = record.split(' ');
    const otherId = [...id].with(digit, id[digit] === '0' ? '1' : '0').join('');
    for (const fields of [
      [otherId, since, label],
      [id.slice(0, digit), since, label],
      [id, `-${since}`, label],
      [id, `${since}x`, label],
      [id, since, `${label}%`],
      [id, since, `%ff${label}`],
      [id, since, ''],
      [id, label],
      [id, since, label, 'more'],
      ['more', id, since, label],
    ]) {
      assert.equal(readOwner(token, fields.join(' ')), undefined, fields.join(' '));
    }
    return readOwner(token, record) ? 'read' : 'refused';
  }));
