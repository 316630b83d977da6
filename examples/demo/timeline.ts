/** Draws the timeline: time runs downwards, with a column for each server and a row for each half second. */
import { WriteStream } from 'node:tty';
import { now, sleepUntil } from './messages.js';

const step = 500;
const width = 80;
const axisWidth = 6;
const laneWidth = 25;

/** The cells that show each event, one per row. The last one is repeated until the next event. */
const cellsOf = {
  refused: () => ['· refused, stands by', '·'],
  granted: (fence: string) => ['█ granted, imports', `█ fence ${fence}`, '█'],
  tookOver: (fence: string) => ['█ takes over', `█ fence ${fence}`, '█'],
  killed: () => ['✗ killed', ' '],
  done: () => ['✓ done', '│'],
  asleep: () => ['│'],
};

/** The colour of a text by its first character (ECMA-48, "Select Graphic Rendition"). */
const colours: Record<string, string> = {
  '─': '1',
  '│': '2',
  '·': '33',
  '█': '32',
  '✗': '1;31',
  '✓': '1;32',
};

const inColour =
  (process.stdout.isTTY || process.env.FORCE_COLOR !== undefined) &&
  WriteStream.prototype.hasColors();

interface Lane {
  readonly pending: { readonly at: number; readonly cells: string[] }[];
  /** The cells of the next rows. The last one is repeated. */
  cells: string[];
}

export class Timeline {
  readonly #origin: number;
  readonly #lanes: Lane[];
  readonly #headings = new Map<number, string>();
  #running = true;

  /** @param origin the time at which the axis starts. */
  constructor(origin: number, titles: string[]) {
    this.#origin = origin;
    this.#lanes = titles.map(() => ({ pending: [], cells: ['│'] }));
    console.log(inLanes('', titles));
  }

  /** Draws a line across all columns before the row of the time `at`. */
  heading(at: number, text: string): void {
    this.#headings.set(Math.floor((at - this.#origin) / step), text);
  }

  show(lane: number, at: number, event: keyof typeof cellsOf, fence: number | string = '–'): void {
    this.#lanes[lane]?.pending.push({ at, cells: cellsOf[event](String(fence)) });
  }

  /** Stops drawing after the last event. */
  end(): void {
    this.#running = false;
  }

  /** Prints the rows as time passes, until `end` was called and all events are drawn. */
  async draw(): Promise<void> {
    for (let row = 0; this.#running || this.#lanes.some(isBusy); row++) {
      const end = this.#origin + (row + 1) * step;
      await sleepUntil(end);
      const heading = this.#headings.get(row);
      if (heading) console.log(paint(`── ${heading} `.padEnd(width, '─')));
      const seconds = (row * step) / 1_000;
      const cells = this.#lanes.map((lane) => nextCell(lane, end));
      console.log(inLanes(Number.isInteger(seconds) ? `${seconds} s` : '', cells));
    }
  }
}

/** Appends the cells of events before `end` to those that are still to be drawn, so that each event gets a row. */
function nextCell(lane: Lane, end: number): string {
  while (lane.pending[0] && lane.pending[0].at < end) {
    lane.cells.splice(-1, 1, ...lane.pending[0].cells);
    lane.pending.shift();
  }
  return (lane.cells.length > 1 ? lane.cells.shift() : lane.cells[0]) ?? '';
}

function isBusy({ pending, cells }: Lane): boolean {
  return cells.length > 1 || pending.some(({ at }) => at < now());
}

function inLanes(axis: string, cells: string[]): string {
  const lanes = cells.map((cell) => paint(cell.padEnd(laneWidth))).join('');
  return (axis.padStart(axisWidth - 2).padEnd(axisWidth) + lanes).trimEnd();
}

export function paint(text: string): string {
  const colour = inColour && colours[text.charAt(0)];
  return colour ? `\x1b[${colour}m${text}\x1b[0m` : text;
}
