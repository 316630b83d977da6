/**
 * Runs one measure, and sends its tables to the main process. If it crashes or hangs, its workers and servers end with
 * this process, and the other measures go on. Its arguments are the measure and the addresses.
 */
import { isAllChosen } from './choice.js';
import { contradictionIn } from './claims.js';
import { loadMeasure } from './measures/index.js';
import type { Result } from './report.js';
import { markdown } from './table.js';

export type Message = { readonly progress: string } | Pick<Result, 'tables' | 'contradiction'>;

process.once('disconnect', () => process.exit());
const [name = '', addresses = ''] = process.argv.slice(2);
const progress = (text: string) => void process.send?.({ progress: text } satisfies Message);
const measure = await loadMeasure(name);
const tables = await measure.run({ addresses: JSON.parse(addresses), progress });
const findings: Message = {
  tables: tables.map(markdown).join('\n'),
  contradiction: isAllChosen ? contradictionIn(name, tables) : undefined,
};
process.send?.(findings, () => process.exit());
