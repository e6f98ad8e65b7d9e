/** `hearsay top`: shows in the terminal what a running peer, seed or network does. */

import { setTimeout as sleep } from "node:timers/promises";
import pc from "picocolors";
import { exitFine } from "../../exit-codes.js";
import { Failure } from "../../failure.js";
import { readToken } from "../../options/http-options.js";
import { Departure } from "../../terminal/departure.js";
import { Output, type OutputOptions } from "../../terminal/output.js";
import { Screen } from "../../terminal/screen.js";
import { streamEventLine } from "./event-line.js";
import { Remote } from "./remote.js";
import { type Snapshot, takeSnapshot } from "./snapshot.js";
import { renderTop, type TopState } from "./view.js";

/** The options of `hearsay top`. */
export interface TopCommandOptions extends OutputOptions {
  /** Time between two updates, in milliseconds. */
  readonly every: number;
  readonly count?: number;
  readonly httpTokenFile?: string;
}

const eventsMax = 200;

/** Shows an endpoint until stopped. Throws a {@link Failure} only if nothing answers at the start. */
export async function runTop(url: string, options: TopCommandOptions): Promise<number> {
  const departure = new Departure();
  const output = new Output(options, () => departure.requestOnce());
  const remote = new Remote(url, await readToken(options.httpTokenFile));
  const first = await takeSnapshot(remote, undefined);
  const stop = new AbortController();
  const isLive = !output.json && process.stdout.isTTY && process.env.TERM !== "dumb";
  const screen = isLive ? new LiveTop(url, options, departure) : undefined;
  const listening = isLive ? remote.listen((event) => screen!.heard(streamEventLine(event)), stop.signal) : undefined;
  try {
    await refresh(remote, first, options, departure, (snapshot, failure) => {
      if (screen !== undefined) screen.show(snapshot, failure);
      else if (failure !== undefined) output.warning(failure);
      else if (output.json) output.event("snapshot", snapshot);
      else output.text(`${plainLines(url, snapshot).join("\n")}\n`);
    });
  } finally {
    stop.abort();
    screen?.close();
    await listening;
    await output.flush();
  }
  return exitFine;
}

async function refresh(
  remote: Remote,
  first: Snapshot,
  { every, count = Number.POSITIVE_INFINITY }: TopCommandOptions,
  departure: Departure,
  show: (snapshot: Snapshot, failure: string | undefined) => void,
): Promise<void> {
  let snapshot = first;
  show(snapshot, undefined);
  for (let taken = 1; taken < count && !departure.isRequested; taken++) {
    await Promise.race([departure.requested, sleep(every)]);
    if (departure.isRequested) return;
    try {
      snapshot = await takeSnapshot(remote, snapshot);
      show(snapshot, undefined);
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      show(snapshot, error.message);
    }
  }
}

function plainLines(url: string, snapshot: Snapshot): string[] {
  const state = { url, snapshot, failure: undefined, events: [], hasKeys: false };
  const lines = renderTop(state, { columns: 120, rows: 60 }, pc.createColors(false));
  return lines.slice(0, lines.indexOf("") + 1);
}

/** The latest snapshot and events, in the terminal. */
class LiveTop {
  readonly #screen: Screen;
  readonly #events: string[] = [];
  #state: TopState;

  constructor(url: string, options: TopCommandOptions, departure: Departure) {
    this.#screen = new Screen(options, departure, (size, colors) => renderTop(this.#state, size, colors));
    this.#state = { url, snapshot: undefined, failure: undefined, events: this.#events, hasKeys: this.#screen.hasKeys };
  }

  heard(text: string | undefined): void {
    if (text === undefined) return;
    this.#events.push(text);
    if (this.#events.length > eventsMax) this.#events.shift();
  }

  show(snapshot: Snapshot, failure: string | undefined): void {
    this.#state = { ...this.#state, snapshot, failure };
    this.#screen.redraw();
  }

  close(): void {
    this.#screen.close();
  }
}
