/**
 * Adapter for `node-cron`: each run of a task takes place in one process only, without Redis.
 *
 * For each run, one peer decides: the owner of the run's key (see `Peer.owner`). The first process that asks the owner
 * may run the task. The owner publishes its decision. So if another peer becomes the owner, it gives the same answer.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import * as cron from "node-cron";
import type { Peer, PeerId, Presence, Question } from "../../index.ts";
import { checkNames, type Known } from "../../peer/api/options/option-names.ts";
import { mayCountAsDead } from "../../peer/api/recent-stall.ts";
import { Messenger } from "./messenger.ts";
import { RunGuard } from "./node-cron/run-guard.ts";
import { plannedAt, RunHold, timeLength } from "./node-cron/run-hold.ts";

const topic = "node-cron";
/**
 * Another peer may have decided a run if its owner answers late, or if the deciding process has stalled until the
 * others declared it dead. Such a process asks the first other peer in line on this topic, and adopts its decision.
 * With `atLeast`, the process that has got a run asks all others on it.
 */
const lateTopic = "node-cron/late";
/** An owner counts as late this long after a run's planned time. That is half of the shortest timeout for an owner. */
const lateMs = 250;
/**
 * For this long after its start, a coordinator receives decisions but makes none. Peers that do not know it yet still
 * ask the previous owner of a run, and the new owner must learn of that decision before it answers.
 */
const listenMs = 1_000;
/** Number of runs that a peer remembers. It forgets the oldest first. */
const runsMax = 10_000;
/** Longest wait for a decision. A frozen owner counts as dead before that. */
const answerMaxMs = 60_000;
/** A task with at most this many seconds between its runs can't wait until a frozen owner counts as dead. */
const frequentS = 15;
/** The same default as node-cron's `distributedLease`. */
const defaultLeaseMs = 30_000;

/** Options of {@link HearsayRunCoordinator}. */
export interface RunCoordinatorOptions {
  /**
   * A run begins only once this many processes with a coordinator agree on who runs it, counting that one. With a
   * majority of them, only one side of a partition runs the task. With 1, each side does.
   *
   * Default: one machine needs none, and on several with data directories each run is claimed in a store instead. On
   * several machines without any, it is required.
   */
  readonly atLeast?: number | undefined;
}

/**
 * Decides whether this process runs a `distributed` task. A peer can have one coordinator, until the peer is closed.
 *
 * A draining process requests no new runs, but completes those that it has requested. Once the tasks are stopped, it
 * skips runs that are still in their `maxRandomDelay`. Those of background tasks delay the drain until its timeout. If
 * `onComplete` has never been called, a drain waits for a run with a custom key until its lease ends, 30 s by default.
 *
 * ```ts
 * cron.setRunCoordinator(new HearsayRunCoordinator(peer));
 * ```
 */
export class HearsayRunCoordinator implements cron.RunCoordinator {
  readonly #peer: Peer;
  readonly #messenger: Messenger;
  /** Lists the peers that have a coordinator. Only they can decide. */
  readonly #deciders: Presence;
  /** For each run, the id of the peer that may run it. */
  readonly #runners = new Map<string, string>();
  readonly #deciding = new Map<string, Promise<void>>();
  /** The unfinished runs that this process was given. */
  readonly #running = new Map<string, Set<RunHold>>();
  /** Whether {@link onComplete} has ever been called. A wrapper may forward only `shouldRun`. */
  #reportsCompletion = false;
  readonly #ready: Promise<unknown>;
  readonly #guard: RunGuard;

  /** @throws HearsayError `bad-option` if `atLeast` is required, or the peer already has a coordinator; `closed` */
  constructor(peer: Peer, options: RunCoordinatorOptions = {}) {
    // Older versions of node-cron ignore the `distributed` option, and would run each task in every process.
    if (!("setRunCoordinator" in cron)) throw new Error("hearsay/node-cron needs node-cron 4.4.1 or newer");
    checkNames(options, { atLeast: true } satisfies Known<RunCoordinatorOptions>);
    this.#peer = peer;
    this.#guard = new RunGuard({
      peer,
      atLeast: options.atLeast,
      deciders: () => [...new Set(this.#deciders.list().map(({ peer }) => peer.id!))],
      propose: (key, to, timeoutMs) => this.#propose(key, peer.id, to, timeoutMs),
    });
    this.#messenger = new Messenger(peer);
    peer.answer(topic, (question) => this.#decide(question));
    peer.answer(lateTopic, (question) => this.#remember(...question.json<[string, string]>()));
    this.#deciders = peer.presence(topic);
    this.#deciders.track(topic);
    this.#guard.follow(this.#deciders).catch(() => {});
    const read = (json: Buffer) => void this.#remember(...(JSON.parse(json.toString()) as [string, string]));
    this.#messenger.listen(topic, read, { history: "retained" });
    const listened = new Promise((resolve) => setTimeout(resolve, listenMs).unref());
    this.#ready = Promise.all([listened, this.#deciders.ready(), peer.caughtUp()]);
    // `shouldRun` passes the rejection on.
    this.#ready.catch(() => {});
  }

  /**
   * Whether this process may run the task. False if the peer begins to drain before the owner has been asked. A later
   * drain waits for the decision and then for the run, because no other process would repeat that run.
   *
   * @param key - names one run: the task and its planned time
   * @param leaseMs - how long a drain waits for a run, if neither the task nor `onComplete` seems to report its end
   * @throws HearsayError `closed`; an error if the deciding peer, the store or too many coordinators do not answer.
   *   `node-cron` then skips the run
   */
  async shouldRun(key: string, leaseMs: number = defaultLeaseMs): Promise<boolean> {
    if (this.#peer.isDraining) return this.#ready.then(() => false);
    // A task that is destroyed while this waits can no longer be looked up, but node-cron would still run it.
    const hold = new RunHold(this.#peer, key);
    let isElected = false;
    try {
      // A process that begins to drain during this wait will not ask, so there is nothing to wait for.
      await this.#ready.finally(this.#peer.onDrain(hold.release));
      const mayAsk = !this.#peer.isDraining && (await this.#guard.mayAsk(key)) && !this.#peer.isDraining;
      isElected = mayAsk && (await this.#isElected(key)) && (await this.#guard.confirm(key));
      return isElected;
    } finally {
      if (isElected) this.#track(key, hold, leaseMs);
      else hold.release();
    }
  }

  /** `node-cron` calls this when a run has finished or failed. */
  onComplete(key: string): void {
    this.#reportsCompletion = true;
    const [hold] = this.#running.get(key) ?? [];
    if (hold === undefined) return;
    this.#running.get(key)!.delete(hold);
    hold.release();
  }

  #track(key: string, hold: RunHold, leaseMs: number): void {
    const holds = this.#running.getOrInsertComputed(key, () => new Set()).add(hold);
    const expire = (): unknown => this.#reportsCompletion || hold.release();
    const lease = hold.isFollowed ? undefined : setTimeout(expire, leaseMs).unref();
    void hold.released.then(() => {
      clearTimeout(lease);
      holds.delete(hold);
      if (holds.size === 0) this.#running.delete(key);
    });
  }

  /** The election continues during a drain, because an owner that has not answered may have chosen this process. */
  async #isElected(key: string): Promise<boolean> {
    const passedOver = new Set<PeerId>();
    for (;;) {
      const to = this.#ownerOf(key, passedOver);
      const timeoutMs = (passedOver.size === 0 && to !== this.#peer.id && this.#shortWaitMs(key)) || answerMaxMs;
      const { answers, missing } = await this.#peer.ask(topic, key, { to, timeoutMs });
      if (answers[0] !== undefined) return answers[0].text() === this.#peer.id;
      const { reason, message } = missing[0]!;
      const isOver = reason === "dead" || reason === "left" || (reason === "timeout" && timeoutMs < answerMaxMs);
      if (!isOver || to === this.#peer.id) throw new Error(`the peer that decides who runs ${key} failed: ${message}`);
      passedOver.add(to);
      // If this process was blocked, the owner's decision is still unread, and this process may be the next in line.
      if (reason === "timeout") await nextTurn();
    }
  }

  /** Returns the id of the peer that may run the task: the first peer that has asked and is still waiting. */
  async #decide(question: Question): Promise<string> {
    const [key, asker] = [question.text(), question.origin];
    await this.#ready;
    if (question.signal.aborted) return "";
    if (!this.#runners.has(key)) {
      const deciding = this.#grant(key, asker).finally(() => this.#deciding.delete(key));
      this.#deciding.set(key, deciding);
    }
    await this.#deciding.get(key);
    return this.#runners.get(key)!;
  }

  /** The run begins only after the decision has gone out, because the task may block this process. */
  async #grant(key: string, asker: string): Promise<void> {
    this.#remember(key, asker);
    await this.#messenger.publish(topic, JSON.stringify([key, asker])).catch(this.#messenger.warn);
    const self = this.#peer.id;
    const isLateOwner = Date.now() - plannedAt(key) > lateMs && this.#ownerOf(key) === self;
    if (!isLateOwner && !mayCountAsDead(this.#peer)) return;
    const runner = await this.#propose(key, asker, this.#ownerOf(key, new Set([self])), answerMaxMs);
    if (runner !== undefined) this.#runners.set(key, runner);
  }

  /** @returns the first process that the other peer has heard of for this run, or undefined without an answer */
  async #propose(key: string, runner: string, to: PeerId, timeoutMs: number): Promise<string | undefined> {
    const { answers } = await this.#peer.ask(lateTopic, JSON.stringify([key, runner]), { to, timeoutMs });
    return answers[0]?.text();
  }

  #ownerOf(key: string, passedOver?: ReadonlySet<PeerId>): PeerId {
    const deciders = new Set(this.#deciders.list().map(({ peer }) => peer.id));
    return this.#peer.owner(key, { where: ({ id }) => deciders.has(id) && !passedOver?.has(id!) })?.id ?? this.#peer.id;
  }

  /**
   * The timeout for the owner of a frequent task, which is half of the task's period. Undefined for other tasks. With
   * `noOverlap`, node-cron would skip the next run if this run were still waiting.
   */
  #shortWaitMs(key: string): number | undefined {
    const at = plannedAt(key);
    for (let agoS = 1; agoS <= frequentS && !Number.isNaN(at); agoS++) {
      if (this.#runners.has(key.slice(0, -timeLength) + new Date(at - 1_000 * agoS).toISOString())) return 500 * agoS;
    }
    return undefined;
  }

  #remember(key: string, runner: string): string {
    const first = this.#runners.getOrInsert(key, runner);
    if (this.#runners.size > runsMax) this.#runners.delete(this.#runners.keys().next().value!);
    return first;
  }
}
