/** `hearsay get` and `hearsay set`: join the network for a moment, read or change shared settings, and leave. */
import type { SharedValue } from "../../api/shared-maps.js";
import { printable, textOf } from "../../observe/words.js";
import { exitFailed, exitFine, exitInterrupted } from "../exit-codes.js";
import { Failure } from "../failure.js";
import { type ContactOptions, readSomeContacts } from "../options/contacts.js";
import { Departure } from "../terminal/departure.js";
import { Output, type OutputOptions } from "../terminal/output.js";
import { withProgress } from "../terminal/progress.js";
import { Visit, type VisitOptions } from "./visit.js";

/** Options of `hearsay get` and `hearsay set`. */
export interface LatestCommandOptions extends OutputOptions, ContactOptions, VisitOptions {
  readonly delete?: boolean;
}

/** Prints the value of a key, or all values of a map. Throws a {@link Failure} if the key has no value. */
export function runGet(map: string, key: string | undefined, options: LatestCommandOptions): Promise<number> {
  return visiting(options, map, (visit, output) => {
    const values = visit.peer.latest(map);
    const wanted = key === undefined ? values.entries() : [values.get(key)].filter((value) => value !== undefined);
    if (key !== undefined && wanted.length === 0) {
      throw new Failure(`${printable(key)} has no value in ${printable(map)}`, exitFailed);
    }
    for (const value of wanted.sort((a, b) => (a.key < b.key ? -1 : 1))) {
      output.line(key === undefined ? `${printable(value.key)}: ${printable(shownOf(value))}` : shownOf(value));
      output.jsonLine({ key: value.key, ...fieldsOf(value), writtenAt: value.writtenAt });
    }
  });
}

/** Changes the value of a key. Deletes the key if `text` is undefined. */
export function runSet(
  map: string,
  key: string,
  text: string | undefined,
  options: LatestCommandOptions,
): Promise<number> {
  return visiting(options, map, (visit) => {
    const values = visit.peer.latest(map);
    if (text === undefined) values.delete(key);
    else values.set(key, text);
    return values.flush();
  });
}

async function visiting(
  options: LatestCommandOptions,
  map: string,
  work: (visit: Visit, output: Output) => void | Promise<void>,
): Promise<number> {
  const departure = new Departure();
  const output = new Output(options, () => departure.requestOnce());
  const visit = await Visit.begin(await readSomeContacts(options), options);
  const working = async () => {
    await visit.join(output);
    const signal = AbortSignal.timeout(options.timeout);
    await withProgress(output, "waiting for the current values", visit.peer.latest(map).ready({ signal }));
    await work(visit, output);
    return true;
  };
  try {
    const isDone = await Promise.race([working(), departure.requested.then(() => false)]);
    if (!isDone) throw new Failure("stopped before the work was done", exitInterrupted);
  } finally {
    await visit.peer.close();
    await output.flush();
  }
  return exitFine;
}

function fieldsOf(value: SharedValue): object {
  const text = textOf(value);
  return text === undefined ? { base64: Buffer.from(value.payload).toString("base64") } : { text };
}

function shownOf(value: SharedValue): string {
  return textOf(value) ?? Buffer.from(value.payload).toString("base64");
}
