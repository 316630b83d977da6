/** Formats a time for messages, in whole units: `500 ms`, `90 s`, `5 min`, `12 h`. */
export function durationOf(milliseconds: number): string {
  const seconds = milliseconds / 1_000;
  if (milliseconds < 1_000) return `${Math.round(milliseconds)} ms`;
  if (seconds < 120) return `${Math.round(seconds)} s`;
  if (seconds < 7_200) return `${Math.round(seconds / 60)} min`;
  return `${Math.round(seconds / 3_600)} h`;
}

const units = [
  ['d', 86_400],
  ['h', 3_600],
  ['m', 60],
  ['s', 1],
] as const;

/** Formats a time for tables, in its two largest units: `24s`, `3h 12m`. */
export function spanOf(milliseconds: number): string {
  const seconds = Math.ceil(milliseconds / 1_000);
  const [[unit, size] = ['s', 1], next] = units.filter(([, size]) => size <= seconds);
  const rest = next ? ` ${Math.floor((seconds % size) / next[1])}${next[0]}` : '';
  return `${Math.floor(seconds / size)}${unit}${rest}`;
}
