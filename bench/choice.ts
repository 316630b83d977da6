/**
 * For a quick look, two variables choose some of the contestants, and some of the situations of a scheduled job. Each
 * has parts of names, with commas between. A third adds an earlier release to the contestants.
 */
const { DLOCK_BENCH_CONTESTANTS: contestants = '', DLOCK_BENCH_SITUATIONS: situations = '' } =
  process.env;

export const release = process.env.DLOCK_BENCH_RELEASE;

const matches = (name: string, parts: string) =>
  parts.split(',').some((part) => name.includes(part));

export const isAllChosen = contestants === '' && situations === '' && !release;

export const isChosen = ({ name }: { readonly name: string }) => matches(name, contestants);

export const isChosenSituation = ({ title }: { readonly title: string }) =>
  matches(title, situations);
