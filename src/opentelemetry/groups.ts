/** Groups locks by name. Names can contain ids, but an attribute of a metric must have few values. */

/** The group of all locks beyond the limit. OpenTelemetry's conventions use this value for "other". */
const other = '_OTHER';

/** The greatest number of groups in a process, since each group adds a time series to every metric. */
const limit = 100;

const uuids = /\b[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}\b/gi;

/** Replaces each word that contains a digit by `*`, and several such words in a row by a single `*`. */
export function withoutIds(name: string): string {
  return name
    .replace(uuids, '*')
    .replace(/[\p{L}\p{N}]+/gu, (word) => (/\p{N}/u.test(word) ? '*' : word))
    .replace(/\*(?:[^\p{L}\p{N}\s]\*)+/gu, '*');
}

/** Limits the number of groups: after the first hundred, all further locks are in one group. */
export function bounded(groupOf: (name: string) => string): (name: string) => string {
  const known = new Set<string>();
  return (name) => {
    const group = groupOf(name);
    if (known.size < limit) known.add(group);
    return known.has(group) ? group : other;
  };
}
