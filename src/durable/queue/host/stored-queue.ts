/** A replica that no handle owns: this process runs it for a data directory, or for a factory of BullMQ. */

import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { backoffMs } from "../../../protocol/core/timing/backoff.ts";
import { isBinding, majorityOf } from "../consensus/voter-list.ts";
import { Endpoint } from "../endpoint/endpoint.ts";
import type { QueueFolder, StoredFile } from "../file/queue-folder.ts";
import type { Group } from "../group/group.ts";
import type { Standing } from "../group/members.ts";
import type { ReplicaOptions, Requests } from "../group/storage-requests.ts";
import type { Deletion } from "../model/deletion.ts";
import { HeapShare } from "../model/heap-share.ts";
import { titleOf } from "../model/store-name.ts";
import { checkName, type ReplicaSettings, replicaSettingsOf, sharedLimitsOf } from "../options.ts";
import type { HostedReplica, ReplicaHold } from "../replica/replica-slot.ts";
import type { Obliterations } from "./obliterations.ts";

/**
 * The backoff after a file could not be opened. The file may be large, and stays unusable until an operator repairs it.
 */
const retryFirstMs = 1_000;
const retryMaxMs = 10_000;

/** What the stored queues of one directory or factory share. */
export interface StorageContext extends Pick<ReplicaSettings, "directory" | "deployment" | "isInspected"> {
  readonly peer: Peer;
  readonly hooks: ExtensionHooks;
  readonly requests: Requests;
  /** Undefined if the jobs are kept only in memory. */
  readonly folder: QueueFolder | undefined;
  readonly isBullmq: boolean;
  /** See `ReplicaSettings.needsHandover`. */
  readonly needsHandover?: () => boolean;
  /** See `ReplicaSettings.isRetiring`. */
  readonly isRetiring?: () => boolean;
}

/** What a folder knows of deleted queues. */
export interface KnownDeletions {
  readonly obliterations: Obliterations;
  /** The deletions of a queue that the folder already knew of when it found the queue's file. */
  beforeFileOf(queue: string): readonly Deletion[] | undefined;
  /** Waits a moment for the tombstones that other folders have. Undefined if this folder lacks none. */
  whenCurrent(): Promise<unknown> | undefined;
}

/**
 * Starts and stops the replica of one queue. Its steps run one after the other, so a file is never opened while it is
 * being closed.
 */
export class StoredQueue {
  readonly name: string;
  /** Takes effect with the next {@link start}. */
  standing: Standing = "volunteer";
  /** Whether another process has stored the queue while this one did. */
  hasMetOthers = false;
  readonly #context: StorageContext;
  readonly #deletions: KnownDeletions;
  #running: (ReplicaHold & { readonly endpoint: Endpoint; readonly file: StoredFile | undefined }) | undefined;
  #options: ReplicaOptions = {};
  #isAskedFor = false;
  /** Set as soon as the application asks, because an earlier step may still wait for its turn to read the file. */
  #isAwaited = false;
  #unopened: StoredFile | undefined;
  #steps: Promise<unknown> = Promise.resolve();
  #pendingSteps = 0;
  #failure: { readonly message: string; readonly count: number; readonly retryAt: number } | undefined;

  constructor(name: string, context: StorageContext, deletions: KnownDeletions) {
    this.name = name;
    this.#context = context;
    this.#deletions = deletions;
  }

  get replica(): HostedReplica | undefined {
    return this.#running?.replica;
  }

  get group(): Group | undefined {
    return this.#running?.endpoint.group;
  }

  get options(): ReplicaOptions {
    return this.#options;
  }

  /**
   * Whether the application has used the queue through this factory. Like a replica from `openQueue`, it then can't be
   * replaced. Any other replica gives way to a handle or factory that wants the queue.
   */
  get isAskedFor(): boolean {
    return this.#isAskedFor;
  }

  get isBusy(): boolean {
    return this.#pendingSteps > 0;
  }

  /** After a failed start: when to try again, by `schedule.now`. */
  get retryAt(): number | undefined {
    return this.#failure?.retryAt;
  }

  /** Whether the queue was obliterated, and has got no job, setting or schedule since. */
  get isErased(): boolean {
    if (this.replica?.store.isErased) return true;
    // An outdated storage request can make a folder create the file again, without the mark of the `erase`. That file
    // counts as erased while it is empty and unused. A folder that is newer than the deletion knows it only by its
    // tombstone.
    if (!this.isPristine || this.isOpen) return false;
    const { obliterations } = this.#deletions;
    return obliterations.has(this.name) || obliterations.tombstones.deletionsOf(this.name).length > 0;
  }

  /** Whether the replica has never known a job, and has no setting or schedule. */
  get isPristine(): boolean {
    const store = this.replica?.copy.store;
    return store?.isEmpty === true && store.isBlank && !store.isCleared && store.horizon < 0;
  }

  /** Whether any process has the queue open. */
  get isOpen(): boolean {
    const { requests } = this.#context;
    return [requests.own(this.name), ...(requests.byQueue.get(this.name) ?? [])].some(({ use }) => use);
  }

  /** The other replicas of the queue. */
  get otherReplicas(): number {
    const group = this.#running?.endpoint.group;
    return group?.replicas.filter(({ name }) => name !== group.self).length ?? 0;
  }

  /** The other replicas of the queue, including those that are down. */
  get otherCopies(): number {
    return Math.max(this.otherReplicas, (this.replica?.store.replicaCount ?? 0) - 1);
  }

  /**
   * How many other replicas must know of an obliteration before the file may be deleted, which writes the tombstone.
   *
   * Under a binding list, the running replicas are enough if they are a majority. If they waited for one that is down,
   * they might be replaced before any tombstone is written. Under an open list, all must know, because an absent replica
   * could run its jobs again before it has heard of the tombstone.
   */
  get otherWitnesses(): number {
    const list = this.replica?.store.voters;
    if (list === undefined || !isBinding(list)) return this.otherCopies;
    return Math.min(this.otherCopies, Math.max(this.otherReplicas, majorityOf(list) - 1));
  }

  /** Whether another replica may still have a file. After more than one term, this process may not have met them all. */
  get mayHaveOtherFiles(): boolean {
    return this.hasMetOthers || (this.replica?.store.history.length ?? 0) > 1;
  }

  /**
   * Starts the replica, or gives it other options. It does nothing if a handle of this peer has a replica of its own.
   *
   * @param isAsked - whether the application waits for it. The caller then gets the error, which is otherwise reported
   * @throws HearsayError as a rejection, if `isAsked`: see `openQueue`
   */
  start(options: ReplicaOptions, isAsked: boolean): Promise<void> {
    this.#options = options;
    this.#isAwaited ||= isAsked;
    return this.#step(async () => {
      try {
        await this.#start(isAsked);
        this.#failure = undefined;
      } catch (error) {
        this.#fail(error as Error, isAsked);
      } finally {
        this.publish();
      }
    });
  }

  /**
   * Ends the replica at once, and closes its file.
   *
   * @param deletesFile - is asked at the moment when the replica ends
   */
  stop(deletesFile: () => boolean = () => false): Promise<void> {
    return this.#step(() => this.#stop(deletesFile()));
  }

  /** Resolves when the end of the peer has closed the file. */
  whenClosed(): Promise<void> {
    return this.#step(async () => await this.replica?.closed);
  }

  /** Waits for a state of the running replica, which is checked after each write. @returns false if it ends first */
  async until(isMet: (replica: HostedReplica) => boolean): Promise<boolean> {
    const running = this.#running;
    const isOver = (): boolean => this.#running !== running || running!.replica.state === "ended";
    return (
      (await running?.endpoint.group.changes.until(() => isOver() || isMet(running.replica))) === true && !isOver()
    );
  }

  /** Tells the other processes whether this one stores the queue, or why it can't. */
  publish(): void {
    const { requests, isBullmq } = this.#context;
    const stored = this.#running && (this.isErased ? "erased" : "serving");
    const error = this.#failure?.message;
    // A factory's replica has no handle whose request would carry its options, so they are published here.
    const ofFactory = isBullmq && { ...this.#options, isBullmq };
    requests.set(this.name, this, stored || error ? { ...ofFactory, stored, error } : undefined);
  }

  #step(run: () => Promise<void>): Promise<void> {
    this.#pendingSteps++;
    const step = this.#steps.then(run).finally(() => this.#pendingSteps--);
    this.#steps = step.catch(() => {});
    return step;
  }

  async #start(isAsked: boolean): Promise<void> {
    const { peer, hooks, folder } = this.#context;
    const isForApplication = isAsked && this.#context.isBullmq;
    this.#isAskedFor ||= isForApplication;
    if (this.#running !== undefined) {
      this.#running.replica.configure(this.#settings(this.#running.file));
      if (isForApplication) this.#running.endpoint.slot.keep();
      return;
    }
    checkName(this.name);
    const endpoint = Endpoint.acquire(peer, hooks, this.name);
    try {
      const mayTake = this.#isAskedFor && endpoint.slot.givesWay;
      if (endpoint.slot.replica !== undefined && !mayTake) return await endpoint.release();
      // The file object is kept between tries, because only repeated checks show that a lock of another host was
      // abandoned.
      const file = this.#unopened ?? folder?.fileOf(this.name);
      this.#unopened = file;
      const onTaken = (): void => void this.#giveWay();
      const hold = await endpoint.slot.hold(this.#settings(file), this.#isAskedFor ? undefined : onTaken);
      this.#unopened = undefined;
      this.#running = { ...hold, endpoint, file: hold.replica.settings.storage as StoredFile | undefined };
    } catch (error) {
      await endpoint.release();
      throw error;
    }
  }

  async #stop(deletesFile = false): Promise<void> {
    const running = this.#running;
    if (deletesFile && !running?.replica.copy.journal?.mustKeepFile) running?.file?.deleteOnClose();
    this.#running = this.#failure = undefined;
    this.publish();
    // No caller could take an error. Both calls emit `storage` for unsaved jobs or results before they throw.
    await running?.release().catch(() => {});
    await running?.endpoint.release().catch(() => {});
  }

  #giveWay(): Promise<void> {
    return this.#step(async () => {
      const running = this.#running;
      this.#running = undefined;
      this.publish();
      await running?.endpoint.release().catch(() => {});
    });
  }

  #settings(file: StoredFile | undefined): ReplicaSettings {
    const { asksForCopies, openedBy, isDedicated, ...options } = this.#options;
    const settings = replicaSettingsOf({ ...options, store: true }, file)!;
    const limits = sharedLimitsOf(this.#options, HeapShare.of(this.#context.hooks.schedule).ownBytes);
    const { requests, needsHandover, isRetiring, directory, deployment, isInspected } = this.#context;
    const isAwaited = (): boolean => this.#isAwaited || (requests.byQueue.get(this.name) ?? []).some(({ use }) => use);
    const isReused = (leaderId: string | undefined): boolean =>
      this.isOpen ||
      (requests.byQueue.get(this.name) ?? []).some(({ id, stored }) => id === leaderId && stored === "serving");
    return {
      ...settings,
      ...limits,
      asksForCopies,
      openedBy,
      isDedicated,
      standing: this.standing,
      deletions: () => this.#deletions.obliterations.tombstones.deletionsOf(this.name),
      deletionsBeforeFile: this.#deletions.beforeFileOf(this.name),
      fetchDeletions: () => this.#deletions.whenCurrent(),
      isReused,
      needsHandover,
      isRetiring,
      isAwaited,
      hasDormantCopy: () => (requests.byQueue.get(this.name) ?? []).some(({ dormantIn }) => dormantIn),
      directory,
      deployment,
      isInspected,
    };
  }

  #fail(error: Error, isAsked: boolean): void {
    const { hooks, peer } = this.#context;
    const { message } = error;
    const before = this.#failure;
    if (!hooks.schedule.isEnded) {
      const count = (before?.count ?? 0) + 1;
      this.#failure = { message, count, retryAt: hooks.schedule.now + backoffMs(count - 1, retryFirstMs, retryMaxMs) };
    }
    if (isAsked) throw error;
    if (message === before?.message || peer.isDraining) return;
    hooks.emit({
      type: "storage",
      code: "queue-not-stored",
      path: "",
      message: `${titleOf(this.name)} is not stored: ${message}`,
    });
  }
}
