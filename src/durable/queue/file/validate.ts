/** Which files a replica refuses. All functions throw an `Error` that says why. */
import type { Schedule } from "../../../peer/api/scheduling/schedule.ts";
import { isCatalog } from "../model/catalog-entry.ts";
import { contentBytes } from "../model/records.ts";
import { shellWord } from "../model/shell-word.ts";
import { largePartsOf, Store } from "../model/store.ts";
import { storeOfQueue } from "../model/store-name.ts";
import type { FileBytes } from "./file-bytes.ts";
import { type FileIdentity, whyForeign } from "./format.ts";
import { recordsInPage } from "./load.ts";
import { readHead } from "./read-head.ts";
import { readPages } from "./read-pages.ts";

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
export function mustOwn(file: FileIdentity, { name, network, adoptFrom }: FileOwner): void {
  const why = whyForeign(file, name);
  if (why !== undefined) throw new Error(why);
  const origin = file.network;
  if (origin === undefined || origin === network || origin === adoptFrom) return;
  // A catalog has no jobs, and no application could pass `adoptFrom` for it. It follows its directory's network.
  if (isCatalog(name)) return;
  const quoted = JSON.stringify(origin);
  const store = storeOfQueue(name);
  const which = store === undefined ? shellWord(name) : `--store ${shellWord(store)}`;
  throw new Error(
    `it belongs to the network ${quoted}, not to ${JSON.stringify(network)}. If that network was renamed, pass adoptFrom: ${quoted}, or run hearsay queue replica ${which} --adopt-from ${shellWord(origin)} once on its directory (see docs/operate/one-machine.md#renaming-the-network)`,
  );
}

/** Refuses a store with a job or value above the payload limit, which could be neither replicated nor run. */
export function mustFit(store: Store, { jobMaxBytes }: FileOwner): void {
  let largest = 0;
  for (const job of store.jobs())
    if (largePartsOf(job) > jobMaxBytes) largest = Math.max(largest, contentBytes(job.record));
  for (const record of store.keys.index.from(""))
    if (3 * (record.key.length + record.value.length) > jobMaxBytes) largest = Math.max(largest, contentBytes(record));
  const what = store.size > 0 ? "job" : "key";
  if (largest > jobMaxBytes)
    throw new Error(`it has a ${what} of ${largest} bytes: raise maxPayloadBytes by ${largest - jobMaxBytes} or more`);
}

/** Checks a file like {@link mustOwn} and {@link mustFit}, without restoring its whole state. */
export async function validate(file: FileBytes, owner: FileOwner): Promise<void> {
  const head = await readHead(file);
  mustOwn(head, owner);
  const oversized = new Store();
  await readPages(file, head.marker, (page) => {
    if (page.length <= owner.jobMaxBytes && oversized.size === 0) return;
    for (const record of recordsInPage(page, head)) {
      if (record.type === "job" ? contentBytes(record) > owner.jobMaxBytes : oversized.size > 0)
        oversized.apply(record);
    }
  });
  mustFit(oversized, owner);
}
