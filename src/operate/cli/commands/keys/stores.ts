/** The commands of `hearsay keys` for whole stores: their list, `status`, `locks` and `drop`. */
import { setTimeout as sleep } from "node:timers/promises";
import { deleteStore } from "../../../../durable/keys/index.ts";
import { type LockProcess, type StoreClient, storeStatusOf } from "../../../../durable/keys/internal.ts";
import type { Queue, QueueStatus } from "../../../../durable/queue/index.ts";
import { checkDeletable, titleOf } from "../../../../durable/queue/internal.ts";
import type { Peer } from "../../../../peer/api/peer.ts";
import { counted, printable } from "../../../../peer/observe/format.ts";
import { exitFine } from "../../exit-codes.ts";
import type { ObserverOptions } from "../../observer.ts";
import { type Output, withProgress } from "../../terminal/output.ts";
import { StandardInput } from "../../terminal/standard-input.ts";
import { tableLines } from "../../terminal/table.ts";
import { durationText } from "../../terminal/terminal.ts";
import { confirmDeletion } from "../queue/confirm.ts";
import { type ListLayout, printList, printReplicas, warnOfVoters } from "../queue/status-print.ts";
import { withObserverStore } from "./observer-store.ts";

/** The default lease of a lock in a process with a data directory. The wait for locks is this much longer than the timeout. */
const leaseMs = 30_000;
const pollMs = 250;

const columns: ListLayout["columns"] = {
  state: ({ missingCopies }) => (missingCopies > 0 ? "unavailable" : "active"),
  keys: ({ keys }) => keys!,
  locks: ({ locks }) => locks!,
  bytes: ({ bytes }) => bytes,
  usage: ({ usage }) => `${Math.floor(100 * usage)}%`,
  replicas: ({ replicas }) => replicas.length,
};

/** Prints one row for each store. Resolves with the exit code. */
export function runStoreList(options: ObserverOptions): Promise<number> {
  return printList(options, { kind: "store", columns, fieldsOf: storeStatusOf });
}

/** Prints the status of one store. Resolves with the exit code. */
export function runStatus(name: string, options: ObserverOptions): Promise<number> {
  const work = async ({ queue }: StoreClient, output: Output, peer: Peer): Promise<number> => {
    const status = await queue.status({ waitMs: options.timeout });
    const field = (label: string, value: number | string): void => output.line(`${label.padEnd(10)}${value}`);
    for (const [label, read] of Object.entries(columns)) field(label, read(status));
    if (status.evictedKeys !== undefined) field("evicted", status.evictedKeys);
    printReplicas(status, field);
    field("copies", `${status.copies} required, ${status.missingCopies} missing`);
    output.jsonLine(storeStatusOf(status));
    warnOfVoters(status, peer, output);
    return exitFine;
  };
  return withObserverStore(name, options, work, "read");
}

/** Prints one row for each held lock, and one for each listed place in its line. Resolves with the exit code. */
export function runLocks(name: string, options: ObserverOptions): Promise<number> {
  const nameOf = ({ id, address }: LockProcess): string => printable(address ?? id);
  const work = async (store: StoreClient, output: Output): Promise<number> => {
    const listing = Array.fromAsync(store.locks({ waitMs: options.timeout }));
    const locks = await withProgress(output, "waiting for the store", listing);
    const rows = locks.flatMap(({ name, holder, ageMs, leftMs, waiting, waiters }) => [
      [nameOf(holder), durationText(ageMs), durationText(leftMs), String(waiting), printable(name)],
      ...waiters.map((one) => {
        const place = `${counted(one.callers, "call")} of ${nameOf(one)}, waiting for ${durationText(one.waitedMs)}`;
        return ["", "", "", "", `  ${place}`];
      }),
    ]);
    if (locks.length === 0) output.note("No lock is held");
    else for (const line of tableLines([["holder", "age", "left", "waiting", "lock"], ...rows])) output.line(line);
    for (const lock of locks) output.jsonLine(lock);
    return exitFine;
  };
  return withObserverStore(name, options, work, "read");
}

/** Says what a store holds, asks for confirmation, and deletes it. Resolves with the exit code. */
export function runDrop(name: string, options: ObserverOptions & { readonly yes?: boolean }): Promise<number> {
  const { timeout: waitMs } = options;
  const input = new StandardInput();
  const work = async ({ queue }: StoreClient, output: Output, peer: Peer): Promise<number> => {
    let status = await withProgress(output, "waiting for the store", queue.status({ waitMs }));
    if (status.locks! > 0 && status.leader === peer.id)
      status = await withProgress(output, "waiting for its locks to expire", statusAfterLeases(queue, waitMs));
    checkDeletable(status);
    const what = `${titleOf(queue.name)} with ${counted(status.keys!, "key")}`;
    if (!options.yes) await confirmDeletion(input, what);
    const { isGone } = await withProgress(output, "deleting the store", deleteStore(peer, name, { waitMs }));
    output.note(`Deleted ${what}`);
    if (!isGone) output.warning("the empty store stays listed while a process has it open, or a replica is down");
    output.jsonLine({ name, keys: status.keys, isGone });
    return exitFine;
  };
  return withObserverStore(name, options, work, "deletion").finally(() => input.close());
}

/**
 * While the application is stopped, the command leads the store itself, and a lease runs only while there is a leader.
 * So the command must wait for the lock of a process whose end it can't prove.
 */
async function statusAfterLeases(queue: Queue, waitMs: number): Promise<QueueStatus> {
  const limit = AbortSignal.timeout(waitMs + leaseMs);
  for (;;) {
    const status = await queue.status({ waitMs });
    if (status.locks === 0 || limit.aborted) return status;
    await sleep(pollMs);
  }
}
