/**
 * Gives `assert.ok` a default message. Without one, Node.js 20 reads the failed expression from the source file, at its
 * position in the output of tsx. It then quotes an unrelated expression, or parses the file for minutes.
 */
import assert from 'node:assert/strict';

const { ok } = assert;
assert.ok = (value, message) => ok(value, message ?? 'Expected a truthy value');
