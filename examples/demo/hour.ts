/** One hour of the demo: lets the servers work, and records and draws what they report. */
import { now, type Report } from './messages.js';
import { reported, type Server } from './processes.js';
import type { Timeline } from './timeline.js';

/** How long a server imports before it is killed, in milliseconds. A whole import takes longer. */
const killAfter = 500;

/** One import, with its start and end in milliseconds of {@link now}. */
export interface Run {
  readonly server: string;
  readonly fence: number | undefined;
  readonly begin: number;
  end: number;
  ending: 'none' | 'done' | 'killed';
}

/** What has happened in an hour. */
export interface HourRecord {
  readonly title: string;
  /** How the imports of this hour should end, in order. */
  readonly plan: readonly Run['ending'][];
  readonly runs: readonly Run[];
  /** The servers that did not get the lock at their first attempt. */
  readonly refused: ReadonlySet<string>;
}

export class Hour implements HourRecord {
  readonly title: string;
  readonly story: string;
  readonly plan: readonly Run['ending'][];
  readonly runs: Run[] = [];
  readonly refused = new Set<string>();
  readonly #timeline: Timeline;

  constructor(timeline: Timeline, title: string, story: string, plan: readonly Run['ending'][]) {
    this.#timeline = timeline;
    this.title = title;
    this.story = story;
    this.plan = plan;
  }

  /** Lets all living servers work through the hour, and resolves when all sleep again. */
  async run(servers: readonly Server[]): Promise<void> {
    const due = new Date(Math.ceil(Date.now() / 1_000 + 1) * 1_000);
    const pattern = `${due.getUTCSeconds()} ${due.getUTCMinutes()} * * * *`;
    this.#timeline.heading(now() + 750, `${this.title} ── ${this.story}`);
    const work = async (server: Server) => {
      const record = (report: Report) => this.#record(server, report);
      server.process.on('message', record);
      server.process.send(pattern);
      await reported(server, 'asleep');
      server.process.off('message', record);
    };
    await Promise.all(servers.filter((server) => !server.process.killed).map(work));
  }

  #record(server: Server, report: Report): void {
    const { at, type } = report;
    const run = this.runs.find((run) => run.server === server.name);
    if (type === 'refused') this.#refuse(server, at);
    if (type === 'granted') this.#begin(server, at, report.fence);
    if (type === 'done' && run) this.#end(server, run, at, type);
    if (type === 'asleep') this.#timeline.show(server.lane, at, type);
  }

  #refuse({ name, lane }: Server, at: number): void {
    if (!this.refused.has(name)) this.#timeline.show(lane, at, 'refused');
    this.refused.add(name);
  }

  #begin(server: Server, at: number, fence: number | undefined): void {
    const run: Run = { server: server.name, fence, begin: at, end: Infinity, ending: 'none' };
    const takesOver = this.runs.some(({ ending }) => ending === 'killed');
    this.#timeline.show(server.lane, at, takesOver ? 'tookOver' : 'granted', fence);
    if (this.plan[this.runs.length] === 'killed')
      setTimeout(() => this.#kill(server, run), killAfter);
    this.runs.push(run);
  }

  #kill(server: Server, run: Run): void {
    if (run.ending !== 'none') return;
    server.process.kill('SIGKILL');
    this.#end(server, run, now(), 'killed');
  }

  #end({ lane }: Server, run: Run, at: number, ending: 'done' | 'killed'): void {
    Object.assign(run, { end: at, ending });
    this.#timeline.show(lane, at, ending);
  }
}
