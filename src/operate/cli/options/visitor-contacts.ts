/**
 * The contacts of a command that only visits a network.
 *
 * Starting a peer with `dataDir` makes that folder a data directory of the peer's network. A visiting command may have
 * the wrong network name, and the application that owns the folder could then no longer start. So a visitor joins only
 * a folder that already is a data directory. Until then, it lists a {@link Placeholder} there.
 */
import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { now } from "../../../peer/net/platform/clock.ts";
import { readVariable } from "../../../peer/net/platform/read-variable.ts";
import { isDataDirectory } from "../../../peer/storage/data-directory/layout.ts";
import type { PeerOptions } from "../../../runtime/peer-options.ts";
import { Placeholder } from "../../../runtime/placeholder.ts";
import { exitAlone, exitInterrupted } from "../exit-codes.ts";
import { Failure } from "../failure.ts";
import { type Output, withProgress } from "../terminal/output.ts";
import type { ShutdownSignal } from "../terminal/shutdown-signal.ts";
import { type ContactOptions, hasAddresses, readSomeContacts, type VisitorContacts } from "./contacts.ts";
import { type NativeOptions, peerOptionsOf } from "./native-start.ts";

const pollIntervalMs = 100;

/** The flags that say where a visitor joins. */
export type VisitorOptions = ContactOptions & NativeOptions;

/** How a command treats a folder that no process has used yet. */
export interface Visit {
  readonly output: Output;
  readonly shutdown: ShutdownSignal;
  /** How long the command waits for an application that is just starting in the folder. */
  readonly waitMs: number;
  /** Whether the command creates the data directory instead of waiting, as an application's first process would. */
  readonly creates?: boolean;
}

/** Like `readSomeContacts`, but leaves out a folder that is not a data directory. @throws Failure if nothing is left */
export async function readVisitorContacts(options: VisitorOptions, visit: Visit): Promise<VisitorContacts> {
  const contacts = await readSomeContacts(options);
  const { dataDir, ...addresses } = contacts;
  if (dataDir === undefined || isDataDirectory(dataDir)) return contacts;
  const network = await networkFor(dataDir, options);
  if (hasAddresses(addresses)) return { ...addresses, network };
  if (visit.creates) return { ...contacts, network };
  const waiting = firstUse(dataDir, peerOptionsOf(contacts, options), visit);
  return {
    ...contacts,
    placeholder: await withProgress(visit.output, `waiting for a process to use ${dataDir}`, waiting),
  };
}

/**
 * The network from `--network`, or else the one recorded in the folder's files. Undefined if HEARSAY_NETWORK applies.
 */
export async function networkFor(folder: string, { network }: VisitorOptions): Promise<string | undefined> {
  if (network !== undefined || readVariable("HEARSAY_NETWORK")?.trim()) return network;
  // The messaging commands rarely get here, and should not load the code of queues at each start.
  const { CopiedFiles } = await import("../commands/queue/copied-files.ts");
  return await new CopiedFiles(folder).network();
}

/** Waits until a process uses the folder. @returns the placeholder that keeps that process waiting, if there is one */
async function firstUse(
  path: string,
  options: PeerOptions,
  { shutdown, waitMs }: Visit,
): Promise<Placeholder | undefined> {
  const deadline = now() + waitMs;
  let placeholder = await Placeholder.list(path, options);
  while (!isDataDirectory(path) || (placeholder?.isListed && !placeholder.hasCompany)) {
    if (shutdown.isRequested) throw new Failure(`stopped before a process had used ${path}`, exitInterrupted);
    if (now() >= deadline) throw new Failure(`no process uses the data directory ${path}`, exitAlone);
    if (placeholder?.isListed === false && existsSync(path)) {
      placeholder.withdraw();
      placeholder = await Placeholder.list(path, options);
    }
    await sleep(pollIntervalMs);
  }
  return placeholder;
}
