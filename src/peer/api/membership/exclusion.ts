/**
 * Decides what keeps an elected task, a shard or a cron run to one process, if the application gives no `atLeast`.
 *
 * During a partition, gossip picks one process on each side. Only a stored list of voters, or the user, knows which side
 * is the majority, so this never guesses it:
 *
 * | The processes run | Rule |
 * |---|---|
 * | On one machine | Gossip is enough, because there is no partition |
 * | On several, with data directories | The process that gossip has picked also needs the consent of a store |
 * | On several, without any | The call is refused |
 *
 * A named service must not depend on the disks of another, so it has a store of its own. But locks of two stores don't
 * exclude each other. So processes that compete for the same work with different stores all move to the common one.
 *
 * Specification: docs/internals/protocol/topics.md, "Locks".
 */
import type { Topics } from "../../../protocol/core/topics/topics.ts";
import { loadStorage } from "../../load-storage.ts";
import { type DataDirectory, keyStores, type LeaderStore, queueStorage } from "../data-directory.ts";
import { HearsayError } from "../errors.ts";
import type { Schedule } from "../scheduling/schedule.ts";
import type { Candidates } from "./candidates.ts";
import { commonStore, type StoreChoice, storeOfService } from "./leader-stores.ts";
import type { NativePeerState } from "./peer-filter.ts";

/** The mark of a process that uses a store. Its value says which. */
const storeMark = "\u0001hearsay/locks";
/** The key in a service's store that sends its processes to the common one, and how long they try to write it. */
const movedKey = "moved";
const moveWaitMs = 60_000;
/** The store counts as unreachable if a call takes this long. A change of its leader takes less. */
export const storeWaitMs = 5_000;
/** The pause after a call of the store that has failed. */
export const retryMs = 1_000;
/** A store that is unusable for this long is reported, and again after each {@link warnAgainMs}. */
const warnAfterMs = 15_000;
const warnAgainMs = 600_000;

const missingCodeText = 'this bundle lacks the code of stores: add import "hearsay/keys" to the program';

/** Where a peer runs. */
export interface Surroundings {
  /** Whether the peer's options let no other machine take part: it is on loopback, or on a lone data directory. */
  readonly isOnOneMachine?: boolean | undefined;
  /** Whether the network has a data directory. Default: whether the member list shows one. */
  readonly knowsDirectories?: (() => boolean) | undefined;
  readonly dataDirectory?: DataDirectory | undefined;
  /** The option `service`. Default: none. */
  readonly service?: string | undefined;
}

/** Whether another peer runs the same election or shards as this one. */
export type CompetitorTest = (peer: NativePeerState) => boolean;

/** What {@link Exclusion} needs from its peer. */
export interface ExclusionSources {
  readonly peer: object;
  readonly surroundings: Surroundings;
  readonly schedule: Schedule;
  readonly table: Topics;
  readonly candidates: Candidates;
  warn(message: string): void;
}

/** The rule of one peer, and its connection to the store. It does nothing before {@link require}. */
export class Exclusion {
  readonly #sources: ExclusionSources;
  readonly #listeners = new Set<() => void>();
  readonly #reviewSoon: () => void;
  readonly #leaving = new AbortController();
  /** It never goes back from `store`, because other machines that have vanished may only be cut off. */
  #rule: "unused" | "gossip" | "store" = "unused";
  readonly #competitorTests = new Set<CompetitorTest>();
  #choice: StoreChoice = commonStore;
  #replacement = new AbortController();
  #store: Promise<LeaderStore> | undefined;
  #isReachable = false;
  #hasBeenReachable = false;
  #isProbing = false;
  /** When the next failure is reported. Undefined while the store works. */
  #warnAt: number | undefined;

  constructor(sources: ExclusionSources) {
    this.#sources = sources;
    this.#reviewSoon = sources.schedule.once(() => this.#review());
  }

  /** Whether a process needs the store's consent to act. */
  get usesStore(): boolean {
    return this.#rule === "store";
  }

  /** Whether the store has taken the last probe. A process that can't get a lock must leave the work to others. */
  get isReachable(): boolean {
    return this.#isReachable;
  }

  get hasBeenReachable(): boolean {
    return this.#hasBeenReachable;
  }

  /** Aborts when the peer begins to drain or close. That waits for calls of the store, so those for new work end then. */
  get leaving(): AbortSignal {
    return this.#leaving.signal;
  }

  /** Aborts when the store that {@link store} now opens is replaced by the common one. */
  get replaced(): AbortSignal {
    return this.#replacement.signal;
  }

  /**
   * Registers a test for whether another peer runs the same election or shards. Call {@link invalidate} when its result
   * may have changed.
   *
   * @returns a function that removes the test
   */
  watchCompetitors(competes: CompetitorTest): () => void {
    this.#competitorTests.add(competes);
    this.invalidate();
    return () => void this.#competitorTests.delete(competes);
  }

  /**
   * Call it when the application asks for exclusive work without `atLeast`.
   *
   * @param what - would run twice, such as `the task "backup"`
   * @param where - takes the option `atLeast`, such as `elect`
   * @throws HearsayError `bad-option` if nothing can keep it to one process
   */
  require(what: string, where: string): void {
    const { isOnOneMachine, dataDirectory } = this.#sources.surroundings;
    if (!isOnOneMachine && !this.usesStore && !this.#knowsDirectories()) {
      throw new HearsayError(
        "bad-option",
        `${what} would run on both sides of a partition, because this peer may have others on several machines, and knows of no data directory. Pass atLeast to ${where}: a majority of the processes, such as 2 of 3, or 1 to accept two runs. Or give three machines a data directory, and start them before the processes that have none`,
      );
    }
    if (this.#rule === "unused") {
      this.#rule = "gossip";
      if (isOnOneMachine) dataDirectory?.onCheck(this.#reviewSoon);
      this.#review();
    }
    if (this.usesStore && keyStores.open === undefined && keyStores.isMissing)
      throw new HearsayError("bad-option", `${what} needs a lock on several machines, but ${missingCodeText}`);
  }

  /** Calls the listener when {@link usesStore} or {@link isReachable} changes. @returns a function that removes it */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** The topic table, or the competitors for some work, have changed. Safe to call during a core input. */
  invalidate(): void {
    if (this.#rule !== "unused") this.#reviewSoon();
  }

  /** Opens the store once. After a rejection, the next call tries again. */
  store(): Promise<LeaderStore> {
    const { replaced } = this;
    this.#store ??= this.#open().catch((error) => {
      if (!replaced.aborted) this.#store = undefined;
      throw error;
    });
    return this.#store;
  }

  /** Finds out whether the store takes a write, and goes on trying until it does. */
  probe(): void {
    if (this.#isProbing) return;
    this.#isProbing = true;
    this.#sources.schedule.runner.isolated(() => void this.#probe());
  }

  /** Nothing runs until a probe succeeds, so the operator must learn of a lasting failure. */
  #report(error: unknown): void {
    const { schedule, warn } = this.#sources;
    if (schedule.isEnded) return;
    this.#warnAt ??= schedule.now + warnAfterMs;
    if (schedule.now < this.#warnAt) return;
    this.#warnAt = schedule.now + warnAgainMs;
    warn(
      `this process runs no elected task, shard or cron job until it can use the store "${this.#choice.name}", which needs a majority of the data directories: ${(error as Error).message}. If the others will never come, run hearsay queue recover, with --copies 1 if only one directory stays`,
    );
  }

  #knowsDirectories(): boolean {
    const { schedule, surroundings } = this.#sources;
    if (surroundings.dataDirectory !== undefined) return true;
    return surroundings.knowsDirectories?.() ?? schedule.runner.call(({ inspection }) => inspection.listsDataDirectory);
  }

  /**
   * One machine can grow without a restart, and a directory that has been one of several may have lost its `peers` by
   * mistake. A lock excludes only those who take it, so then this process takes it too.
   */
  #review(): void {
    const { peer, surroundings, schedule, table, candidates } = this.#sources;
    if (table.own.isWithdrawn) this.#leaving.abort();
    if (schedule.isEnded) return;
    if (this.#rule === "store") this.#reviewChoice();
    if (this.#rule !== "gossip") return;
    const isAlone =
      surroundings.isOnOneMachine &&
      !queueStorage.isOneOfSeveral?.(peer) &&
      !candidates.all.some(({ id, epoch }) => table.of(id, epoch)?.match("works", storeMark));
    if (isAlone) return;
    this.#rule = "store";
    this.#use(storeOfService(surroundings.service ?? surroundings.dataDirectory?.profile.services[0]));
    for (const listener of this.#listeners) listener();
  }

  #reviewChoice(): void {
    const { table, candidates } = this.#sources;
    if (this.#choice === commonStore) return;
    const strangers = candidates.all.filter(({ id, epoch, isSelf }) => {
      const mark = isSelf ? 0 : (table.of(id, epoch)?.match("works", storeMark) ?? 0);
      return mark !== 0 && mark !== this.#choice.mark;
    });
    if (!strangers.some((peer) => this.#competitorTests.values().some((competes) => competes(peer)))) return;
    // A competitor that has vanished may only be cut off, so the service's later processes must not go back either.
    this.#store?.then((store) => store.set(movedKey, "", { waitMs: moveWaitMs, signal: this.leaving })).catch(() => {});
    this.#moveToCommonStore();
  }

  #moveToCommonStore(): void {
    const replacement = this.#replacement;
    this.#replacement = new AbortController();
    this.#use(commonStore);
    replacement.abort();
  }

  #use(choice: StoreChoice): void {
    const { schedule, table } = this.#sources;
    this.#choice = choice;
    this.#store = undefined;
    table.own.setMark(storeMark, choice.mark);
    schedule.runner.call((_core, now) => table.announce(now));
    this.probe();
  }

  async #open(): Promise<LeaderStore> {
    const choice = this.#choice;
    await loadStorage();
    if (keyStores.open === undefined) throw new HearsayError("bad-option", missingCodeText);
    const store = await keyStores.open(this.#sources.peer, choice.name);
    if (choice === commonStore) return store;
    const { version } = await store.get(movedKey, { waitMs: storeWaitMs, signal: this.leaving });
    if (version === 0) return store;
    if (this.#choice === choice) this.#moveToCommonStore();
    return this.store();
  }

  async #probe(): Promise<void> {
    const { schedule } = this.#sources;
    const signal = this.leaving;
    while (!schedule.isEnded && !signal.aborted) {
      try {
        const { replaced } = this;
        await (await this.store()).set("probe", "", { waitMs: storeWaitMs, ttlMs: storeWaitMs, signal });
        if (replaced.aborted) continue;
        this.#isProbing = false;
        this.#warnAt = undefined;
        return this.#setReachable(true);
      } catch (error) {
        if (signal.aborted) return;
        this.#setReachable(false);
        this.#report(error);
        await new Promise<void>((resolve) => schedule.isEnded || schedule.after(retryMs, resolve));
      }
    }
  }

  #setReachable(isReachable: boolean): void {
    if (isReachable === this.#isReachable || this.#sources.schedule.isEnded) return;
    this.#isReachable = isReachable;
    this.#hasBeenReachable ||= isReachable;
    for (const listener of this.#listeners) listener();
  }
}
