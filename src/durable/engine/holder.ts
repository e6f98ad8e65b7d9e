/**
 * Several processes can share a data directory, but only one of them, the *holder*, may open its log and its database. This file
 * decides which one. A process is the holder exactly while the directory's lock names it. Gossip can be outdated, so it
 * only tells a process whether to let another try for the lock first, and whether to ask the holder for it.
 *
 * If the directory is deleted while it is in use, its lock goes too. A process that starts then takes a new lock, and
 * serves empty queues until the earlier holder's next check takes the lock back. As in a partition, no job is lost
 * meanwhile, but one may run twice, and a read or a `remove` may miss it.
 *
 * Specification: docs/internals/protocol/formats.md, "The directory's lock".
 */
import { type DataDirectory, type DirectoryLock, processName } from "../../peer/api/data-directory.ts";
import type { ExtensionHooks } from "../../peer/api/extension.ts";
import type { Peer } from "../../peer/api/peer.ts";
import { fileTrouble } from "../../peer/storage/file-trouble.ts";
import type { Writable } from "../../protocol/core/writable.ts";
import { Condition, repeatDelayMs } from "../queue/group/condition.ts";
import type { ProcessTraits, Published, Requests } from "../queue/group/storage-requests.ts";
import { LateCalls } from "./late-calls.ts";
import { Patience } from "./patience.ts";

/**
 * How long a process waits for a more suitable process to take a free lock. The wait is short, because that process may
 * be stalled.
 */
const precedenceMs = 250;
/**
 * A silent holder loses the lock after its `maxPauseMs` at the latest, or after this time if that is shorter. Usually,
 * {@link Patience} ends the wait much sooner.
 */
const pauseMinMs = 5_000;
/** A holder's silence is counted in steps, so that a stall of this process uses up only one. */
const silenceStepMs = 250;
/** How many former holders are remembered. One matters only until the failure detector has noticed that it stalls. */
const formerHoldersMax = 8;

/**
 * - `starting`: the process has not read the lock yet, or is about to take it.
 * - `waiting`: another process holds the files, or this one has opted out.
 * - `holding`: this process holds the files.
 * - `failing`: the lock can't be used.
 */
export type HolderState = "starting" | "waiting" | "holding" | "failing";

/**
 * How suitable a process is as the holder. From best (0) to worst: a long-running process without workers, a
 * long-running process with workers, a new process that may be a script, and a process that is leaving.
 */
function rankOf({ hasWorked, isSettled, isLeaving }: ProcessTraits): number {
  if (isLeaving) return 3;
  return isSettled ? Number(hasWorked) : 2;
}

/** What a {@link Holder} needs of its process. */
export interface HolderParts {
  readonly peer: Peer;
  readonly hooks: ExtensionHooks;
  readonly requests: Requests;
  readonly directory: DataDirectory;
  readonly queues: {
    start(): void;
    stop(): Promise<void>;
    close(): Promise<void>;
    handOver(): Promise<void>;
    checkFiles(): void;
    openNewFiles(): void;
  };
  traits(): ProcessTraits;
  /** Whether this process would take a free lock. */
  isWilling(): boolean;
  /** Whether gossip shows that a process runs a replica that has data. */
  hasData(process: string): boolean;
  /** The other processes of the directory. */
  siblings(): Published<ProcessTraits>[];
}

/** One process's part in holding a directory. */
export class Holder {
  readonly #writable: Writable<Holder> = this;
  readonly state: HolderState = "starting";
  /** Why the state is `failing`. */
  readonly failure: string | undefined;
  /** See `ProcessTraits.replaced`. */
  readonly replaced: string | undefined;
  /** Notified when the state or the requests change, and at each check of the directory. It ends with the peer. */
  readonly changes: Condition;
  readonly #parts: HolderParts;
  readonly #patience: Patience;
  /** See {@link hasHeld}. The latest is last. */
  #formerHolders: string[] = [];
  /** The lock as this process has taken it. Set until its files are closed. */
  #held: DirectoryLock | undefined;
  /**
   * The last lock that this process has read. The new lock of a deleted directory does not count while the earlier
   * holder may still take it back.
   */
  #known: DirectoryLock | undefined;
  #checks = 0;
  /** The value of `DataDirectory.restores` when this process last checked its lock. */
  #restores = 0;
  /** That value, and the number of the check, when this process last noticed a deletion. */
  #deletion = { restores: 0, checks: Number.NEGATIVE_INFINITY };

  constructor(parts: HolderParts) {
    const { hooks, requests, directory } = parts;
    this.#parts = parts;
    this.#patience = new Patience(
      hooks.schedule,
      (process) => process === directory.self || this.#siblingNamed(process)?.isLeaving === false,
    );
    this.changes = new Condition(hooks.schedule);
    requests.onChange(() => this.changes.notify());
    directory.onCheck(() => this.checkNow());
    directory.onAsk(() => this.changes.notify());
    hooks.onClose(() => this.#close());
    hooks.schedule.whenEnded(() => this.changes.end());
    // The start waits for one turn, because the code that has awaited `createPeer` may be about to opt out, or to open
    // a queue with options.
    void hooks.schedule.runner.nextTurn().then(() => hooks.schedule.runner.isolated(() => void this.#run()));
  }

  /** Reads the lock again, as at each check of the directory. */
  checkNow(): void {
    this.#checks++;
    // A deletion that was first seen at a takeover would delay that, however long ago it was.
    if (this.#parts.directory.restores !== this.#deletion.restores) this.#noteDeletion();
    this.changes.notify();
  }

  /** Whether the lock names this process now. `state` follows it only at the next check. */
  get hasLock(): boolean {
    const { directory } = this.#parts;
    try {
      return directory.readLock().holder === directory.self;
    } catch {
      // A failing disk says nothing about the lock.
      return true;
    }
  }

  /** Whether a listed process has the lock. It may be this one. */
  get isTaken(): boolean {
    const { directory } = this.#parts;
    try {
      const { holder } = directory.readLock();
      return holder !== undefined && directory.maxPauseMsOf(holder) !== undefined;
    } catch {
      // Nobody can take a lock that can't be read.
      return false;
    }
  }

  /**
   * Whether a process has certainly been a holder of this very directory. The lock can't show that, because a copy of a
   * running directory has the same one. But the sockets in a copy lead nowhere.
   */
  hasHeld(process: string): boolean {
    return this.#formerHolders.includes(process);
  }

  #siblingNamed(name: string): Published<ProcessTraits> | undefined {
    return this.#parts.siblings().find(({ process }) => process === name);
  }

  async #run(): Promise<void> {
    const { directory, hooks } = this.#parts;
    let before: string | undefined;
    for (let repeats = 0; !this.changes.isEnded;) {
      try {
        const lock = directory.readLock();
        // A connection to a live holder can fail too, if this process has too many open files. So back off when the
        // lock names the same holder twice in a row.
        repeats = lock.holder === before ? repeats + 1 : 0;
        if (before !== undefined && lock.holder !== before) this.#patience.noteMove(before);
        before = lock.holder;
        if (!this.#awaitsRestore(lock)) this.#known = lock;
        if (lock.holder === directory.self) await this.#hold(lock);
        else if (!this.#parts.isWilling()) await this.#abstain(lock);
        else if (this.#awaitsRestore(lock)) await this.#waitForRestore(lock);
        else if (lock.holder === undefined || (await this.#outlasts(lock.holder))) await this.#take(lock);
        else if (repeats > 0 && directory.readLock().holder === before) await this.#pause(repeatDelayMs(repeats - 1));
      } catch (error) {
        const message = `cannot use the data directory ${directory.path}: ${fileTrouble(error as Error)}`;
        if (message !== this.failure)
          hooks.emit({ type: "storage", code: "directory-unusable", path: directory.path, message });
        this.#enter("failing", message);
        await this.#pause(repeatDelayMs(++repeats));
      }
    }
  }

  #enter(state: HolderState, failure?: string): void {
    this.#writable.state = state;
    this.#writable.failure = failure;
    this.changes.notify();
  }

  #pause(forMs: number): Promise<boolean> {
    return this.changes.until(() => false, forMs);
  }

  async #abstain(lock: DirectoryLock): Promise<void> {
    const checks = this.#checks;
    this.#enter("waiting");
    // This process may have asked for the lock earlier, and may still get it. The next check finds that.
    await this.changes.until(() => this.#parts.isWilling() || (lock.holder !== undefined && checks !== this.#checks));
  }

  /**
   * Whether a lock must be left to the earlier holder. A deleted directory has a free lock and no files, so whoever
   * took it would serve empty queues. The earlier holder still has the deleted files open. So the lock is left to that
   * holder for as long as gossip shows its replicas.
   */
  #awaitsRestore(lock: DirectoryLock): boolean {
    const { directory } = this.#parts;
    const { generation, holder } = this.#known ?? lock;
    if (holder === directory.self) return false;
    const hasData = holder !== undefined && this.#parts.hasData(holder);
    // A deletion may also take the holder's socket and leave its lock, which looks like the end of the holder.
    if (hasData && holder === lock.holder) return this.#hasJustBeenDeleted;
    return hasData && generation !== lock.generation;
  }

  /** Whether this process has lost its own listing within the last two checks. A deletion takes time, and may be repeated. */
  get #hasJustBeenDeleted(): boolean {
    const { isListed, restores } = this.#parts.directory;
    if (!isListed || restores !== this.#deletion.restores) this.#noteDeletion();
    return this.#checks <= this.#deletion.checks + 2;
  }

  #noteDeletion(): void {
    this.#deletion = { restores: this.#parts.directory.restores, checks: this.#checks };
  }

  async #waitForRestore(lock: DirectoryLock): Promise<void> {
    const checks = this.#checks;
    this.#enter("waiting");
    await this.changes.until(() => checks !== this.#checks || !this.#awaitsRestore(lock));
  }

  async #take(lock: DirectoryLock): Promise<void> {
    const { directory, requests, traits, siblings, isWilling } = this.#parts;
    const own = traits();
    const hasBetter = siblings().some((other) => other.process !== lock.holder && rankOf(other) < rankOf(own));
    // A draining process waits too. It has usually finished after the wait, and then need not read the files at all.
    if (hasBetter || own.isLeaving) await this.#pause(precedenceMs);
    // In a rolling restart that changes the secret, the old processes can't connect to this one. They get the first
    // chance at the lock, because they have no other access to their queues.
    for (let waitedMs = 0; directory.hasUnreachableElders && waitedMs < pauseMinMs; waitedMs += precedenceMs)
      await this.#pause(precedenceMs);
    if (this.changes.isEnded || !isWilling() || this.#awaitsRestore(lock)) return;
    if (!directory.passLock(lock, directory.self)) return;
    this.#writable.replaced = lock.holder ?? this.replaced;
    requests.setTraits(traits());
  }

  /**
   * Waits while another process holds the lock.
   *
   * @returns true if that process has ended or stalls, false if the lock may have changed
   */
  async #outlasts(holder: string): Promise<boolean> {
    const { directory, hooks, peer } = this.#parts;
    const maxPauseMs = directory.maxPauseMsOf(holder);
    if (maxPauseMs !== undefined) this.#enter("waiting");
    let outcome: boolean | undefined;
    const finish = (isOver: boolean): void => {
      outcome ??= isOver;
      this.changes.notify();
    };
    const remember = (): void => {
      if (!this.hasHeld(holder)) this.#formerHolders = [...this.#formerHolders, holder].slice(-formerHoldersMax);
    };
    const disconnect = directory.connect(holder, { onAnswer: remember, onClose: finish });
    let stopProbe: (() => void) | undefined;
    let withdraw: (() => void) | undefined;
    const probe = (): void => {
      stopProbe ??= this.#probe(holder, Math.max(pauseMinMs, maxPauseMs ?? 0), (hasAnswered) => {
        stopProbe = undefined;
        if (hasAnswered) return;
        remember();
        finish(true);
      });
    };
    const lateCalls = LateCalls.of(hooks);
    lateCalls.onLate = probe;
    const stopWatching = peer.on("suspect", (event) => {
      if (processName(event.peer) === holder && !hooks.schedule.isEnded) probe();
    });
    const holderNow = (): Published<ProcessTraits> | undefined => this.#siblingNamed(holder);
    const shouldAsk = (): boolean =>
      rankOf(this.#parts.traits()) === 0 && holderNow()?.hasWorked === true && !this.#patience.isUnsteady;
    // A stalled holder keeps its connections when it loses the lock. So the first sign of a successor is its replica.
    const replicas = (): string =>
      this.#parts
        .siblings()
        .flatMap(({ process }) => (this.#parts.hasData(process) ? process : []))
        .join();
    try {
      for (let checks = this.#checks; ; checks = this.#checks) {
        const known = replicas();
        if (!shouldAsk()) withdraw?.();
        withdraw = shouldAsk() ? (withdraw ?? directory.askForLock(holder)) : undefined;
        const isOpen = await this.changes.until(
          () =>
            outcome !== undefined ||
            checks !== this.#checks ||
            shouldAsk() !== (withdraw !== undefined) ||
            replicas() !== known,
        );
        if (!isOpen || outcome !== undefined) return isOpen && outcome!;
        if (directory.readLock().holder !== holder) return false;
        this.#enter("waiting");
        const other = holderNow();
        if (other === undefined || hooks.peer(other.id)?.status !== "alive") probe();
      }
    } finally {
      lateCalls.onLate = undefined;
      stopWatching();
      stopProbe?.();
      withdraw?.();
      disconnect();
    }
  }

  /**
   * Checks whether the holder answers. Neither a late call nor gossip can tell a stalled holder from one that this process
   * merely can't reach, and two such processes would take the lock from each other for ever. So the holder must also
   * fail to answer through the directory.
   */
  #probe(holder: string, timeoutMs: number, onEnd: (hasAnswered: boolean) => void): () => void {
    const { directory, hooks } = this.#parts;
    const end = (hasAnswered: boolean): void => {
      stop();
      onEnd(hasAnswered);
    };
    const disconnect = directory.connect(holder, { onAnswer: () => end(true), onClose: () => end(true) });
    const cancel = hooks.schedule.after(timeoutMs, () => end(false));
    const since = hooks.schedule.now;
    const stepTo = (silentMs: number): (() => void) =>
      hooks.schedule.after(silenceStepMs, () => {
        if (this.#mayHurry(holder) && this.#patience.isOver(since, silentMs)) end(false);
        else cancelStep = stepTo(silentMs + silenceStepMs);
      });
    let cancelStep = stepTo(silenceStepMs);
    const stop = (): void => {
      disconnect();
      cancel();
      cancelStep();
    };
    return stop;
  }

  /**
   * Whether this process may replace a holder within that holder's `maxPauseMs`. A tool that only looks must not. Neither
   * must a process that the holder's peer has not met, because the holder could not call it afterwards.
   */
  #mayHurry(holder: string): boolean {
    const { directory, hooks, peer } = this.#parts;
    const isObserver = hooks.peer(peer.id)?.isObserver === true;
    return !isObserver && directory.hasStored?.() === true && this.#siblingNamed(holder) !== undefined;
  }

  async #hold(lock: DirectoryLock): Promise<void> {
    const { directory, queues, isWilling } = this.#parts;
    this.#held = lock;
    this.#restores = this.#parts.directory.restores;
    // The lock that this process asked for may arrive when it is already leaving.
    if (!isWilling()) return this.#unlock(undefined);
    queues.start();
    this.#enter("holding");
    for (let checks = this.#checks; ; checks = this.#checks) {
      const hasOptedOut = (): boolean => !isWilling() && !this.#parts.peer.isDraining;
      const isAsked = (): boolean => directory.askers.length > 0;
      const isDue = (): boolean => checks !== this.#checks || isAsked() || hasOptedOut();
      if (!(await this.changes.until(isDue))) return;
      if (!this.#keepsLock()) return this.#release(undefined);
      queues.checkFiles();
      queues.openNewFiles();
      if (isAsked()) return this.#release(directory.askers[0]);
      if (!hasOptedOut()) continue;
      await queues.handOver();
      return this.#release(undefined);
    }
  }

  /**
   * Whether this process is still the holder. If another process has taken the lock, the files are the truth, and
   * this replica is outdated. If the directory was deleted, its open files are the only ones. So the lock is then taken
   * back, even from a process that has started since.
   */
  #keepsLock(): boolean {
    const { directory } = this.#parts;
    try {
      const lock = directory.readLock();
      // If the sockets and the stored files were deleted but the lock was not, its generation is unchanged. Another
      // process may then have taken the lock because this one seemed to have exited.
      const wasListed = directory.isListed && directory.restores === this.#restores;
      this.#restores = directory.restores;
      if (lock.generation === this.#held!.generation && wasListed) return lock.holder === directory.self;
      // A holder without a socket counts as ended, and would lose the lock again before it has written its jobs.
      void directory.restore();
      if (lock.holder === directory.self || directory.passLock(lock, directory.self))
        this.#held = { ...lock, holder: directory.self };
    } catch {
      // A failing disk says nothing about the lock, and the files report it.
    }
    return true;
  }

  async #release(to: string | undefined): Promise<void> {
    this.#enter("waiting");
    await this.#parts.queues.stop();
    this.#unlock(to);
  }

  #unlock(to: string | undefined): void {
    const { directory } = this.#parts;
    const held = this.#held;
    this.#held = undefined;
    try {
      if (held !== undefined) directory.passLock(held, to);
    } finally {
      directory.disconnectAll();
    }
  }

  /**
   * Closes the files and frees the lock. That does not wait for the rest of the peer's close, which a stalled peer may
   * delay.
   */
  async #close(): Promise<void> {
    this.changes.end();
    if (this.#held === undefined) return;
    this.#keepsLock();
    await Promise.all([this.#parts.directory.restore(), this.#parts.queues.close()]);
    try {
      this.#unlock(undefined);
    } catch {
      // The others take the lock when this peer has ended.
    }
  }
}
