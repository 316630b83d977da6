/** The supported clients of PostgreSQL: the parts of each that the store uses. */

/** Sends one statement with its parameters, and resolves to the rows of the result. */
export type PostgresQuery = (
  text: string,
  values: string[],
) => Promise<readonly unknown[] | { readonly rows: readonly unknown[] }>;

/** The part of a `Pool` or a `Client` of pg (8) that the store needs. */
export interface PgClient {
  /**
   * Sends one statement. With `name`, it becomes a prepared statement. From pg 8.13 on, it fails after
   * `query_timeout` milliseconds without an answer.
   */
  query(query: {
    name?: string;
    text: string;
    values: string[];
    query_timeout?: number;
  }): Promise<{ rows: unknown[] }>;
  /** Never called. It tells pg from other clients that have `query`. */
  on(event: 'error', listener: (error: Error) => void): unknown;
}

/** The part of an `Sql` of postgres.js (3 or 4) that the store needs. */
export interface PostgresJsClient {
  /** Sends one statement; resolves to its rows. */
  unsafe(text: string, values: string[]): PromiseLike<readonly unknown[]>;
  /** Receives notifications. Without it, waiting processes poll. */
  listen?(
    channel: string,
    hear: (payload: string) => void,
    listening: () => void,
  ): Promise<PostgresJsListening>;
}

/** What `listen` of postgres.js resolves to. */
export interface PostgresJsListening {
  /** Stops listening. */
  unlisten(): Promise<unknown>;
}

/** The part of a `PGlite` that the store needs. */
export interface PGliteClient {
  /** Sends one statement; resolves to its rows. */
  query(text: string, values: string[]): Promise<{ rows: unknown[] }>;
  /** Receives notifications. Resolves to a function that stops them, as `unlisten` does. */
  listen(channel: string, hear: (payload: string) => void): Promise<() => Promise<unknown>>;
  /** Stops notifications. */
  unlisten?(channel: string, hear: (payload: string) => void): Promise<unknown>;
  readonly waitReady: Promise<unknown>;
}

/** The part of a `Client` of pg (8), not connected yet, that the store needs for notifications. */
export interface PgListener {
  /** Connects. The store calls it once, before `query`. */
  connect(): Promise<unknown>;
  /** Sends a LISTEN. */
  query(text: string): Promise<unknown>;
  /** The connection was lost. */
  on(event: 'error' | 'end', listener: () => void): unknown;
  /** A notification has arrived. */
  on(
    event: 'notification',
    listener: (message: { channel: string; payload?: string | undefined }) => void,
  ): unknown;
  /** Closes the connection. */
  end(): Promise<unknown>;
}

/** A client of pg, postgres.js or PGlite, or a function that sends a statement through any other client. */
export type PostgresClient = PgClient | PostgresJsClient | PGliteClient | PostgresQuery;
