/** `hearsay top`: shows in the terminal what a running peer, seed or network does. */

import { setTimeout as sleep } from "node:timers/promises";
import { splitLink } from "../../../http/link.ts";
import type { StreamEvent } from "../../../http/schemas.ts";
import { exitFine } from "../../exit-codes.ts";
import { Failure } from "../../failure.ts";
import { readToken } from "../../options/http-options.ts";
import { createColors } from "../../terminal/colors.ts";
import type { OutputOptions } from "../../terminal/output.ts";
import { Screen } from "../../terminal/screen.ts";
import { type ShutdownSignal, takeTerminal } from "../../terminal/shutdown-signal.ts";
import { streamEventLine } from "./event-line.ts";
import { Remote } from "./remote.ts";
import { type Snapshot, takeSnapshot } from "./snapshot.ts";
import { renderTop, type TopState } from "./view.ts";

/** The options of `hearsay top`. */
export interface TopCommandOptions extends OutputOptions {
  /** Time between two updates, in milliseconds. */
  readonly every: number;
  readonly count?: number;
  readonly httpTokenFile?: string;
}

const eventsMax = 200;

/** Shows an endpoint until stopped. Throws a {@link Failure} only if nothing answers at the start. */
export async function runTop(given: string, options: TopCommandOptions): Promise<number> {
  const { output, shutdown } = takeTerminal(options);
  // The token of a link moves into a header, so that no message repeats it.
  const { origin, pathname } = new URL(given);
  const link = splitLink(pathname);
  const url = `${origin}${link.path}`;
  const remote = new Remote(url, link.token ?? (await readToken(options.httpTokenFile)));
  const first = await takeSnapshot(remote, undefined);
  const stop = new AbortController();
  const isLive = !output.json && process.stdout.isTTY && process.env.TERM !== "dumb";
  const events: string[] = [];
  let state: TopState = { url, snapshot: first, failure: undefined, events, hasKeys: false };
  const screen = isLive ? new Screen(options, shutdown, (size, colors) => renderTop(state, size, colors)) : undefined;
  const onEvent = (event: StreamEvent) => {
    const text = streamEventLine(event);
    if (text !== undefined) events.push(text);
    if (events.length > eventsMax) events.shift();
  };
  const listening = isLive ? remote.listen(onEvent, stop.signal) : undefined;
  try {
    await refresh(remote, first, options, shutdown, (snapshot, failure) => {
      state = { ...state, snapshot, failure, hasKeys: screen?.hasKeys ?? false };
      if (screen !== undefined) screen.redraw();
      else if (failure !== undefined) output.warning(failure);
      else if (output.json) output.event("snapshot", snapshot);
      else output.text(`${plainLines(state).join("\n")}\n`);
    });
  } finally {
    stop.abort();
    screen?.close();
    await listening;
  }
  return exitFine;
}

async function refresh(
  remote: Remote,
  first: Snapshot,
  { every, count = Number.POSITIVE_INFINITY }: TopCommandOptions,
  shutdown: ShutdownSignal,
  show: (snapshot: Snapshot, failure: string | undefined) => void,
): Promise<void> {
  let snapshot = first;
  show(snapshot, undefined);
  for (let taken = 1; taken < count && !shutdown.isRequested; taken++) {
    await Promise.race([shutdown.requested, sleep(every)]);
    if (shutdown.isRequested) return;
    try {
      snapshot = await takeSnapshot(remote, snapshot);
      show(snapshot, undefined);
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      show(snapshot, error.message);
    }
  }
}

function plainLines(state: TopState): string[] {
  const lines = renderTop(state, { columns: 120, rows: 60 }, createColors(false));
  return lines.slice(0, lines.indexOf("") + 1);
}
