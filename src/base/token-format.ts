/** The tokens, and the parts of tokens, that have a fixed meaning in stored data and in the answers of a store. */

/**
 * The token that holds the lock of a period that is done. It is the same everywhere, so that any process can tell a
 * period that is done from one that is running, or whose runner has died.
 */
export const doneToken = 'done';

/**
 * The token with which `dlock --break` replaces the token of a holder. In a shared lock, and for `--force`,
 * it has a suffix.
 */
export const brokenToken = 'broken';

/** The last digits of every new token. Redis's scripts tell Dlock's holders from those of other libraries by them. */
export const tokenMark = 'd10c';

/** The `holder` of a refusal begins with this text if another library seems to hold the lock. */
export const foreignHolder = 'foreign ';
