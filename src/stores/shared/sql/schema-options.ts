/** The argument of `schema()` of the SQL stores. */
import { checkOptions, requirements } from '../../../base/arguments/arguments.js';

/** Options of `schema()`. */
export interface SchemaOptions {
  /** The table of the locks, as in the options of the store. Default: `dlock_locks`. */
  table?: string | undefined;
  /** Whether the statement does nothing if the table exists, so that it can run at every start. Default: false. */
  ifNotExists?: boolean | undefined;
}

/** Returns the name of the table, unchecked, and the words with which the statement begins. */
export function readSchemaOptions(given: string | SchemaOptions | undefined) {
  const options = typeof given === 'object' ? given : { table: given };
  checkOptions('schema()', options, ['table', 'ifNotExists']);
  const { table, ifNotExists = false } = options;
  const isBoolean = typeof ifNotExists === 'boolean';
  requirements('schema()')(TypeError, isBoolean, 'ifNotExists', 'be a boolean', ifNotExists);
  return { table, create: ifNotExists ? 'CREATE TABLE IF NOT EXISTS' : 'CREATE TABLE' };
}
