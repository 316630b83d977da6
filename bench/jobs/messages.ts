/** The messages between a fleet and its application servers, and the times that both know, in milliseconds. */

/** How long the job takes. */
export const work = 5_000;
/** How long a running job may go on after SIGTERM. */
export const shutdownWait = 500;

export type Order =
  { readonly type: 'schedule'; readonly pattern: string } | { readonly type: 'throw' };

export interface Happening {
  readonly type:
    | 'ready'
    | 'scheduled'
    | 'began'
    | 'completed'
    | 'threw'
    | 'aborted'
    | 'reported'
    | 'killed'
    | 'ended';
  /** In milliseconds since the epoch. */
  readonly at: number;
  readonly detail: string;
}
