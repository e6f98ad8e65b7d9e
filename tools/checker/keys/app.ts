/** The application of the workloads `keys` and `locks`. It gives its store no options. */
import { KeysHandle } from "../../../src/durable/keys/handle.ts";
import { openStore } from "../../../src/durable/keys/open-store.ts";
import type { KeyEntry, Keys, Lock } from "../../../src/durable/keys/types.ts";
import { openQueue } from "../../../src/durable/queue/entry/open-queue.ts";
import { registryOf } from "../../../src/durable/queue/local-queues.ts";
import { queueOfStore } from "../../../src/durable/queue/model/store-name.ts";
import type { Job, LocalQueue, Queue } from "../../../src/durable/queue/types.ts";
import type { Peer } from "../../../src/peer/api/peer.ts";
import { type Application, type Command, type Host, nameOf, rejectionOf } from "../common/host.ts";
import type { KeySighting, Result } from "../common/lines.ts";
import { sturdy } from "../machines/load.ts";
import { keysOf, lockTtlsMs } from "./load.ts";
import type { KeyCall } from "./plan.ts";

/** The name of the only store. */
export const storeName = "app";
/** How often a holder looks at its signal, as it would before each use of a resource. */
const lookMs = 500;

/** A number, perhaps with padding. */
type Value = number | [number, string];

/** What a peer knows of the store. This sends nothing. */
export function localStoreOf(peer: Peer): LocalQueue | undefined {
  return registryOf(peer).byName.get(queueOfStore(storeName))?.snapshot();
}

/** A value whose padding has changed counts as one that nobody has written. */
function sightingOf({ key, value, version, ttlMs }: KeyEntry<Value>): KeySighting {
  return { key, value: typeof value === "number" ? value : /^x+$/.test(value[1]) ? value[0] : -1, version, ttlMs };
}

/** How a process uses the store. */
export interface Use {
  /** Calls that it awaits one by one at its start. Such a process runs no jobs. */
  readonly script?: readonly KeyCall[] | undefined;
  readonly hasTransactions?: boolean | undefined;
  /** Gets the queue that holds the store, which an operator needs for a recovery. */
  opened?(queue: Queue): void;
}

/** Makes the calls that it is told to, and records what they find. */
export class KeysApp implements Application {
  readonly #peer: Peer;
  readonly #host: Host;
  readonly #keys: Promise<Keys<Value>>;
  /** The queue of the transactions, once the store is open. */
  #events: Queue | undefined;
  /** Resolves when the store is open, and a script has made its calls. */
  readonly #started: Promise<void>;
  /** The last version of each key that this process has seen. */
  readonly #seen = new Map<string, number>();
  /** By the id of their calls. */
  readonly #held = new Map<string, Lock>();
  /** A drain waits while the store does not answer a `lock` call, so the application ends those calls. */
  readonly #shutdown = new AbortController();
  #count = 0;

  /** The peer must have joined its network. */
  constructor(peer: Peer, host: Host, { script, hasTransactions, opened }: Use) {
    this.#peer = peer;
    this.#host = host;
    host.record({ event: "started", name: nameOf(peer.peers().find(({ isSelf }) => isSelf)!), address: peer.address });
    peer.on("storage", ({ code, message }) => host.record({ event: "storage", code, text: message, unsaved: [] }));
    peer.on("queue-trouble", ({ message }) => host.record({ event: "storage", text: message, unsaved: [] }));
    const opening = openStore(peer, storeName);
    const ready = hasTransactions ? this.#openEvents(script === undefined).then(() => opening) : opening;
    this.#keys = ready.then((client) => {
      opened?.(client.queue);
      host.record({ event: "ready" });
      return new KeysHandle<Value>(client, peer);
    });
    this.#started = this.#keys.then(
      () => this.#run((script ?? []).map((call) => [call])),
      (error) => host.record({ event: "failure", text: `openKeys has failed: ${rejectionOf(error).text}` }),
    );
  }

  execute(command: Command): void {
    if (command.do === "report") this.#report();
    else if (command.do !== "calls") void this.#shutDown(command.do);
    else if (!this.#shutdown.signal.aborted) void this.#run(command.stages);
  }

  async #openEvents(works: boolean): Promise<void> {
    this.#events = await openQueue(this.#peer, "events");
    this.#peer.on("attempt-failed", () => {});
    if (works) this.#events.work((job) => this.#work(job), { concurrency: 3 });
  }

  async #work({ id, attempt, data, signal }: Job): Promise<void> {
    const { call, waitMs, throws = 0, refuses } = data as KeyCall & { readonly call: string };
    const run = `${this.#host.number}/run ${++this.#count}`;
    this.#host.record({ event: "began", call, run, reader: "worker", job: id, attempt });
    if (waitMs) await this.#host.sleep(waitMs);
    const isFailing = attempt <= throws || refuses;
    this.#host.record({ event: isFailing ? "threw" : "returned", run, isAborted: signal.aborted });
    if (isFailing) throw attempt <= throws ? new Error("not yet") : new this.#host.AnswerError("refused");
  }

  async #transact(keys: Keys<Value>, plan: KeyCall, call: string): Promise<Result> {
    const { key = "", value = 0, ifVersion, ttlMs, group, waitMs, throws, refuses, callTimeoutMs } = plan;
    const payload = JSON.stringify({ call, waitMs, throws, refuses });
    const done = await keys.atomic(
      [
        { add: this.#events!, payload, group, backoff: { initialMs: 1_000, maxMs: 1_000 }, ...sturdy },
        ...keysOf(plan).map((one) => ({ set: one, value, ttlMs })),
        ...(ifVersion === undefined ? [] : [{ check: key, version: ifVersion }]),
      ],
      { waitMs: callTimeoutMs },
    );
    if (done === undefined) return { version: undefined };
    this.#seen.set(key, done.version);
    return { version: done.version, job: done.ids[0]! };
  }

  /** Counts the unfinished jobs. While there are some, another such call follows. */
  async #countJobs(plan: KeyCall): Promise<Result> {
    const { waiting, delayed, running } = await this.#events!.counts({ waitMs: plan.callTimeoutMs });
    const count = waiting + delayed + running;
    if (count > 0) void this.#host.sleep(lookMs).then(() => this.execute({ do: "calls", stages: [[plan]] }));
    return { count };
  }

  async #run(stages: readonly (readonly KeyCall[])[]): Promise<void> {
    for (const stage of stages) await Promise.all(stage.map((call) => this.#call(call)));
  }

  async #call(drawn: KeyCall): Promise<void> {
    const { expects, key = "", callTimeoutMs } = drawn;
    if (expects === "read") await this.#call({ kind: "get", key, ...(callTimeoutMs && { callTimeoutMs }) });
    const plan: KeyCall = expects === undefined ? drawn : { ...drawn, ifVersion: this.#seen.get(key) ?? 0 };
    const call = `${this.#host.number}/${++this.#count}`;
    this.#host.record({ event: "called", call, plan });
    const outcome = await this.#invoke(plan, call).then((result) => ({ code: "resolved", ...result }), rejectionOf);
    this.#host.record({ event: "settled", call, ...outcome });
    // A process that thaws reads its sockets before any timer has told its locks how late it is.
    for (const other of this.#held.keys()) this.#look(other);
  }

  async #invoke(plan: KeyCall, call: string): Promise<Result> {
    const { kind, key = "", value = 0, bytes, ifVersion, ttlMs, prefix = "", after = "", callTimeoutMs: waitMs } = plan;
    const write = { waitMs, ...(ifVersion !== undefined && { ifVersion }) };
    const keys = await this.#keys;
    if (plan.group !== undefined) return this.#transact(keys, plan, call);
    switch (kind) {
      case "count":
        return this.#countJobs(plan);
      case "lock":
        return { version: await this.#lock(keys, plan, call) };
      case "list":
        return { found: await Array.fromAsync(keys.list({ prefix, after, waitMs }), sightingOf) };
      case "delete":
        return { isFound: await keys.delete(key, write) };
      case "increment":
        return { sum: await keys.increment(key, { ...write, by: value, ttlMs }) };
      case "set": {
        const version = await keys.set(key, bytes ? [value, "x".repeat(bytes)] : value, { ...write, ttlMs });
        if (version !== undefined) this.#seen.set(key, version);
        return { version };
      }
      default: {
        const state = await keys.get(key, { waitMs });
        this.#seen.set(key, state.version);
        return { found: state.value === undefined ? [] : [sightingOf({ ...state, key, value: state.value })] };
      }
    }
  }

  /** @returns the token */
  async #lock(keys: Keys, plan: KeyCall, call: string): Promise<number> {
    const { key = "", waitMs: holdMs = 0, callTimeoutMs: waitMs, abortsAfterMs } = plan;
    const impatience = new AbortController();
    if (abortsAfterMs !== undefined) void this.#host.sleep(abortsAfterMs).then(() => impatience.abort());
    const signal = AbortSignal.any([impatience.signal, this.#shutdown.signal]);
    const lock = await keys.lock(key, { waitMs, signal, ttlMs: lockTtlsMs[key] });
    void this.#hold(lock, call, holdMs);
    return lock.token;
  }

  async #hold(lock: Lock, call: string, forMs: number): Promise<void> {
    const { signal } = lock;
    this.#held.set(call, lock);
    signal.addEventListener("abort", () =>
      this.#host.record({ event: "lock", call, step: "aborted", code: rejectionOf(signal.reason).code }),
    );
    for (let leftMs = forMs; this.#look(call) && leftMs > 0 && !lock.closingSignal.aborted; leftMs -= lookMs)
      await this.#host.sleep(Math.min(leftMs, lookMs));
    this.#held.delete(call);
    await lock.release();
  }

  /** @returns whether the signal says that the lock is still held */
  #look(call: string): boolean {
    const isHeld = !this.#held.get(call)!.signal.aborted;
    if (isHeld) this.#host.record({ event: "lock", call, step: "held" });
    return isHeld;
  }

  async #shutDown(how: "drain" | "close"): Promise<void> {
    await this.#started;
    this.#shutdown.abort();
    const outcome = await this.#peer[how]().then(() => ({ code: "resolved" }), rejectionOf);
    const isCutOff = ({ signal }: Lock): boolean => signal.reason?.code === "closed";
    if (how === "drain" && outcome.code === "resolved" && this.#held.values().some(isCutOff))
      this.#host.record({ event: "failure", text: "a drain has resolved, and has freed a lock that was still in use" });
    this.#host.record({ event: "closed", ...outcome });
    this.#host.exit();
  }

  /** Reads only local state, because a request could wake a store that has stalled, and so hide the bug. */
  #report(): void {
    const unused = { members: [], owner: undefined, latest: {}, presence: [], presenceByChanges: [], inUse: {} };
    this.#host.record({ event: "state", ...unused, queue: localStoreOf(this.#peer) });
  }
}
