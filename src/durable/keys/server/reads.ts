/** Answers the commands that only look at a store: its keys, its exports and its status. */
import type { ContextOf } from "../../deployment/service.ts";
import type { Activity } from "../../queue/model/activity.ts";
import { gapOf } from "../../queue/model/missing-jobs.ts";
import type { ArgsOf, Handlers, ListedLock, ResultOf } from "../../queue/protocol/commands.ts";
import type { QueueStatus } from "../../queue/types.ts";
import type { KeyMachine } from "../machine/key-machine.ts";
import { pageOf, recordOf } from "../machine/pages.ts";
import { bytesOfKey, type KeyRow } from "../machine/tables.ts";
import { preservedMaxBytes, type View } from "../machine/views.ts";
import type { Leases } from "./leases.ts";
import type { Lines } from "./lines.ts";

/** Each view makes writes copy the values that they replace, so few are kept, and none for long without a request. */
const viewsMax = 4;
const unusedMs = 60_000;
/** Stands for no limit, because JSON has no infinity. */
const unlimited = Number.MAX_SAFE_INTEGER;
/** A lock is listed with this many places of its line, so that it always fits into a page. */
const listedWaitersMax = 10;

type Context = ContextOf<KeyMachine>;

/** The handlers of `getKey` and `listKeys`. @param isGone - says whether a key counts as expired */
export function keyReads(
  { tables }: KeyMachine,
  { resource }: Context,
  reading: { readonly now: number; readonly pageBytes: number; isGone(row: KeyRow): boolean },
): Handlers<"getKey" | "listKeys"> {
  const { now, pageBytes, isGone } = reading;
  return {
    getKey({ key, isBare }) {
      const row = tables.key(resource.id, bytesOfKey(key), !isBare);
      if (row === undefined || isGone(row)) return { value: 0 };
      if (isBare) return { value: row.version };
      const ttlMs = row.expiresAt === 0 ? undefined : Math.max(1, row.expiresAt - now);
      return { value: ttlMs, records: [recordOf(key, row, tables.valueIn(resource.id, row))] };
    },

    listKeys({ prefix, after }) {
      const rows = tables.keysUnder(resource.id, prefix, after);
      const page = pageOf(rows, pageBytes, (row) => (isGone(row) ? undefined : tables.valueIn(resource.id, row)));
      return { value: { now, after: page.after }, records: page.records };
    },
  };
}

/** The handler of `listLocks`. */
export function listLocks(
  { tables }: KeyMachine,
  context: Context,
  { leases, lines, pageBytes }: { readonly leases: Leases; readonly lines: Lines; readonly pageBytes: number },
  { after }: ArgsOf<"listLocks">,
): ResultOf<"listLocks"> {
  const locks: ListedLock[] = [];
  let bytes = 0;
  for (const lock of tables.locksAfter(context.resource.id, after)) {
    const { name, token, holder, ttlMs } = lock;
    const line = lines.waitersOf(name);
    const waiting = line.reduce((sum, { callers }) => sum + callers, 0);
    const waiters = line.slice(0, listedWaitersMax);
    const listed = { name, token, holder, ttlMs, ...leases.timesOf(lock), waiting, waiters };
    bytes += Buffer.byteLength(JSON.stringify(listed));
    if (bytes > pageBytes && locks.length > 0) return { value: { locks, after: locks.at(-1)!.name } };
    locks.push(listed);
  }
  return { value: { locks, after: undefined } };
}

/** The status of a store, in the form of a queue's. */
export function statusOf(machine: KeyMachine, context: Context): QueueStatus {
  const { id, name, limits, diskBytes, capacityBytes, sharedUsage } = context.resource;
  const { keys, locks, bytes } = machine.stateOf(id);
  const ownMaxBytes = limits.maxBytes ?? unlimited;
  // This many bytes fit if the keys to come are like those that are there.
  const fitting = keys === 0 || diskBytes <= 0 ? capacityBytes : (bytes * capacityBytes) / diskBytes;
  const filled = Math.max(limits.maxBytes === undefined ? 0 : bytes / ownMaxBytes, diskBytes / (capacityBytes || 1));
  const eviction = machine.order.of(id);
  // A cache is full by design, and must raise no alert as long as it takes every write.
  const ownUsage = eviction?.isRefusing === false ? 0 : filled;
  return {
    name,
    isPaused: false,
    counts: { waiting: 0, delayed: 0, running: 0, failed: 0 },
    doubtfulJobs: 0,
    completedJobs: 0,
    completedBytes: 0,
    oldestWaitingMs: 0,
    totals: { added: 0, completed: 0, retried: 0, failed: 0 },
    evicted: { completed: 0, failed: 0 },
    bytes,
    maxJobs: unlimited,
    maxBytes: Math.floor(Math.min(ownMaxBytes, fitting)),
    usage: Math.max(ownUsage, sharedUsage),
    ownUsage,
    ...context.replication(),
    workers: 0,
    keys,
    locks,
    ...(eviction && { evictedKeys: eviction.evicted }),
  };
}

/** A store has no jobs, so its chart is flat. @param startedAt - when the server began, by the deployment's clock */
export function activityOf({ self, term, now }: Context, startedAt: number): Activity {
  const samples: Activity["samples"] = [startedAt, now].map((at) => [at, 0, 0, 0, 0]);
  return { leader: self, hasPredecessor: term > 1, now, samples };
}

/**
 * The exports of one server. Keys often depend on each other, so an export is the store at one moment, however long it
 * takes to read. No other server can continue it.
 */
export class Exports {
  readonly #machine: KeyMachine;
  readonly #context: Context;
  /** By name, with the least recently used first. */
  readonly #kept = new Map<string, { readonly view: View; cancelExpiry(): void }>();

  constructor(machine: KeyMachine, context: Context) {
    this.#machine = machine;
    this.#context = context;
  }

  page({ cursor }: ArgsOf<"exportKeys">, pageBytes: number): ResultOf<"exportKeys"> {
    const { views } = this.#machine;
    const context = this.#context;
    const { id } = context.resource;
    const view =
      cursor === undefined
        ? views.open(id, this.#machine.stateOf(id).highest, Math.floor(context.now))
        : this.#kept.get(cursor.view)?.view;
    const page = view && views.page(view, cursor?.after, pageBytes);
    if (view === undefined || page === undefined) {
      const reason = `its leader has changed during the export, the export was not read for ${unusedMs / 1_000} s, or writes have replaced ${preservedMaxBytes / 2 ** 20} MiB of the keys that it had yet to read. Repeat it`;
      return { refusal: "failed", reason };
    }
    const { now, floor } = view;
    const { records, after } = page;
    const name = `${context.self} ${context.term} ${now} ${view.id}`;
    // The view outlasts its last page, because that reply may be lost.
    if (after !== undefined || cursor !== undefined) this.#keep(name, view);
    else views.close(view);
    const next = after === undefined ? undefined : { view: name, after };
    return { value: { now, floor, gap: gapOf(context), cursor: next }, records };
  }

  end(): void {
    for (const name of this.#kept.keys()) this.#drop(name);
  }

  #keep(name: string, view: View): void {
    this.#kept.get(name)?.cancelExpiry();
    this.#kept.delete(name);
    if (this.#kept.size === viewsMax) this.#drop(this.#kept.keys().next().value!);
    this.#kept.set(name, { view, cancelExpiry: this.#context.after(unusedMs, () => this.#drop(name)) });
  }

  #drop(name: string): void {
    const { view, cancelExpiry } = this.#kept.get(name)!;
    cancelExpiry();
    this.#kept.delete(name);
    this.#machine.views.close(view);
  }
}
