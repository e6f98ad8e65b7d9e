/** Which files a replica refuses. All functions throw an `Error` that says why. */
import type { Schedule } from "../../api/scheduling/schedule.js";
import { contentBytes } from "../model/records.js";
import { shellWord } from "../model/shell-word.js";
import { largePartsOf, Store } from "../model/store.js";
import { networkOf, readBlocks, whyForeign } from "./format.js";

/** The replica that wants to use a file. */
export interface FileOwner {
  readonly name: string;
  readonly network: string;
  /** The name of another network whose files the replica accepts. */
  readonly adoptFrom: string | undefined;
  readonly jobMaxBytes: number;
  readonly schedule: Schedule;
}

/**
 * Refuses the file of another queue or network, which would bring its jobs, its pause and its horizon into this queue.
 */
export function mustOwn(file: Buffer, { name, network, adoptFrom }: FileOwner): void {
  const why = whyForeign(file, name);
  if (why !== undefined) throw new Error(why);
  const origin = networkOf(file);
  if (origin === undefined || origin === network || origin === adoptFrom) return;
  const quoted = JSON.stringify(origin);
  throw new Error(
    `it belongs to the network ${quoted}, not to ${JSON.stringify(network)}. If that network was renamed, pass adoptFrom: ${quoted}, or run hearsay queue replica ${shellWord(name)} --adopt-from ${shellWord(origin)} once on its directory (see docs/operate/one-machine.md#renaming-the-network)`,
  );
}

/** Refuses a store with a job above the payload limit, which could be neither replicated nor run. */
export function mustFit(store: Store, { jobMaxBytes }: FileOwner): void {
  let largest = 0;
  for (const job of store.jobs())
    if (largePartsOf(job) > jobMaxBytes) largest = Math.max(largest, contentBytes(job.record));
  if (largest > jobMaxBytes)
    throw new Error(`it has a job of ${largest} bytes: raise maxPayloadBytes by ${largest - jobMaxBytes} or more`);
}

/** Checks a file like {@link mustOwn} and {@link mustFit}, without restoring its whole state. */
export async function validate(file: Buffer, owner: FileOwner): Promise<void> {
  mustOwn(file, owner);
  const oversized = new Store();
  for (const block of readBlocks(file)) {
    for (const record of block) {
      if (record.type === "job" ? contentBytes(record) > owner.jobMaxBytes : oversized.size > 0)
        oversized.apply(record);
    }
    await owner.schedule.slices.turnIfOver();
  }
  mustFit(oversized, owner);
}
