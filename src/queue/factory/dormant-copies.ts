/**
 * The *dormant* copies of a factory: files of foreign queues, which stay closed while the queue has no replica of its
 * own. They let a draining factory leave its jobs with a process that may be its successor, or may be unrelated.
 *
 * A dormant copy ages while the queue continues elsewhere. A merge would set its finished jobs aside as doubtful once
 * their completion records have expired, and would restore those of an obliterated queue. So before such a file is
 * opened, its history is compared with those of the other factories, and it is deleted or replaced if it is outdated.
 *
 * A copy without jobs says only that those of earlier copies are finished. That becomes a tombstone, so the file need not
 * outlast its folder, and holds up no client.
 *
 * These rules keep dormant copies current:
 *
 * - Before a factory becomes a queue's first replica, it waits for a draining factory that is passing the queue on, and
 *   then asks each factory with a copy to `send` it.
 * - When a queue gets a replica of its own, each factory checks its copy. A copy that is not obsolete joins as a
 *   volunteer, and is merged. That also covers diverged copies, and owners in memory.
 * - A factory that knows a `finished` tombstone of a queue asks each factory that it sees with a copy to check it. One
 *   that was down would otherwise restore the jobs.
 * - With `copies: 1`, a copy with jobs is obsolete only by the owner's horizon or by a tombstone, because the owner may
 *   crash and never return with its disk.
 *
 * Specification: docs/internals/protocol/formats.md, "Factories".
 */
import {
  type CopySummary,
  type FileSummary,
  isNeeded,
  storeOf,
  summaryOf,
  withClosedFile,
} from "../file/closed-file.js";
import { isDispensable, keptFileMessage, unkeptFileMessage } from "../file/deleted-files.js";
import { asFileBytes } from "../file/file-bytes.js";
import type { OwnStorage } from "../file/locked-storage.js";
import { type FactoryFiles, inUseMessage } from "../file/queue-folder.js";
import { Condition } from "../group/condition.js";
import type { ReplicaMember } from "../group/members.js";
import { isBullmqName, type PublishedFactory } from "../group/storage-requests.js";
import type { ClosedFiles } from "../host/storage-policy.js";
import type { StorageContext, StoredQueue } from "../host/stored-queue.js";
import type { StoredQueues } from "../host/stored-queues.js";
import { lastErasedAt } from "../model/deletion.js";
import { containsAll, type History } from "../model/history.js";
import { checkName } from "../options.js";
import { answerFactories, askFactory, type CopyReply, type CopyRequest, copyStepMs } from "./copy-messages.js";
import { IncomingFile, type Offer, sendFile } from "./copy-transfer.js";
import { StaleCopies } from "./stale-copies.js";

/** How long a closed file waits for the requests of others, or for their opinion. A merge makes up for a late answer. */
const checkMs = 2_000;
/** How long an opening waits for a copy to arrive. This is the default timeout of the sender's drain. */
const fetchMs = 25_000;

type OfferRequest = Extract<CopyRequest, { op: "offer" }>;

const kept: CopyReply = { outcome: "kept" };
const busy: CopyReply = { outcome: "busy" };
const refused = (why: string): CopyReply => ({ outcome: "refused", why });

/** Receives, checks, fetches and offers the closed files of one factory's folder. */
export class DormantCopies implements ClosedFiles {
  readonly #context: StorageContext;
  readonly #files: FactoryFiles;
  readonly #number: number;
  /** When this factory was created, by the machine's clock. */
  readonly #startedAt: number;
  readonly #queues: () => StoredQueues;
  readonly #replicasOf: (queue: string) => readonly ReplicaMember[];
  /** Notified when the requests change, or a file has arrived. */
  readonly #changes: Condition;
  readonly #dormant = new Set<string>();
  readonly #stale: StaleCopies;
  /** The queues that run here, and get a tombstone as soon as they have no jobs. */
  readonly #watched = new Set<string>();
  /** The dormant copies that have been read, or wait for that. */
  readonly #examined = new Set<string>();
  /** Files are examined one at a time, because a folder may have thousands. */
  #examining: Promise<void> = Promise.resolve();
  /** By queue, the processes that were asked to check a copy that may be older than a tombstone. */
  readonly #notified = new Map<string, readonly string[]>();
  /** By queue, the last of the operations on its closed file, which run one after the other. */
  readonly #operations = new Map<string, Promise<unknown>>();
  readonly #incoming = new Map<string, IncomingFile>();
  /** The queues that are about to be opened. */
  readonly #preparing = new Map<string, Promise<void>>();
  /** The queue whose preparation has just ended, for the one review that follows. */
  #prepared: string | undefined;

  /**
   * @param number - tells this factory from the others of its peer
   * @param replicasOf - the announced replicas of a queue
   */
  constructor(
    context: StorageContext,
    files: FactoryFiles,
    number: number,
    queues: () => StoredQueues,
    replicasOf: (queue: string) => readonly ReplicaMember[],
  ) {
    const { hooks, requests } = context;
    this.#context = context;
    this.#files = files;
    this.#number = number;
    this.#startedAt = hooks.schedule.clockMs();
    this.#queues = queues;
    this.#replicasOf = replicasOf;
    this.#stale = new StaleCopies(hooks);
    this.#changes = new Condition(hooks.schedule);
    for (const queue of files.folder.queues()) if (files.marks.has(queue)) this.#dormant.add(queue);
    for (const queue of this.#dormant) this.#stale.set(queue, true);
    answerFactories(hooks, number, (request, from, bytes) => this.#respond(request, from, bytes));
    requests.onChange((names) => {
      this.#changes.notify();
      for (const name of names) {
        this.#notifyHolders(name);
        void this.#endWhenFinished(name);
      }
    });
    hooks.schedule.whenEnded(() => void this.stopReceiving());
  }

  has(queue: string): boolean {
    return this.#dormant.has(queue);
  }

  suspended(queue: string): void {
    if (this.#replicasOf(queue).some(({ id, replica }) => id !== this.#context.peer.id && !replica.isDraining))
      this.#stale.set(queue, true);
    if (this.#examined.has(queue)) return;
    this.#dormant.add(queue);
    this.#examined.add(queue);
    this.#context.requests.set(queue, this, { dormantIn: this.#number });
    this.#examining = this.#examining.then(() => this.#examine(queue));
  }

  /** Notes that a copy is no longer dormant. */
  wake(queue: string): void {
    this.#dormant.delete(queue);
    this.#examined.delete(queue);
    this.#context.requests.set(queue, this, undefined);
  }

  mayOpen(queue: string): boolean {
    if (this.#operations.has(queue) || this.#preparing.has(queue)) return false;
    const preparing = queue === this.#prepared ? undefined : this.prepare(queue);
    void preparing?.then(() => {
      this.#prepared = queue;
      this.#review(queue);
      this.#prepared = undefined;
    });
    return preparing === undefined;
  }

  prepare(queue: string): Promise<void> | undefined {
    const mayFetch = this.#holdersOf(queue).length > 0 ? !this.#hasReplicas(queue) : this.#isOnItsWay(queue);
    const isSettled = this.#context.requests.isReady && !mayFetch && !this.#dormant.has(queue);
    if (isSettled && !this.#operations.has(queue)) return this.#preparing.get(queue);
    if (!this.#preparing.has(queue))
      this.#preparing.set(
        queue,
        this.#prepare(queue).finally(() => this.#preparing.delete(queue)),
      );
    return this.#preparing.get(queue);
  }

  started(queue: StoredQueue): void {
    void this.#stale.opened(queue);
  }

  /** Adds tombstones for every position, because an obliteration also deletes the jobs that this replica never got. */
  obliterated(queue: string, history: History): void {
    this.#addFinished(
      queue,
      history.map((span) => ({ ...span, position: Number.MAX_SAFE_INTEGER })),
    );
  }

  gotTombstone(queue: string): void {
    this.#notified.delete(queue);
    this.#notifyHolders(queue);
  }

  /**
   * Offers a closed file to other factories. A dormant one is deleted if it turns out to be obsolete.
   *
   * @returns their replies, or undefined if there is no file that is worth sending
   * @throws Error as a rejection, if the file can't be read
   */
  offer(offer: Offer): Promise<CopyReply[] | undefined> {
    const { hooks } = this.#context;
    const { queue } = offer;
    return this.#inTurn(queue, async () => {
      if (offer.reason !== "drain" && !this.#dormant.has(queue)) return undefined;
      const file = this.#files.folder.fileOf(queue);
      return withClosedFile(file, async (content) => {
        const summary = await summaryOf(content, hooks.schedule);
        const isSpent = offer.reason === "drain" && this.#dormant.has(queue) && !summary.isNeeded;
        const origin = { isDormant: this.#dormant.has(queue), mayBeStale: this.#stale.has(queue) };
        const replies =
          summary.hasContent && !isSpent ? await sendFile(hooks, offer, content, summary, origin) : undefined;
        const verdicts = replies?.flatMap((reply) => (reply.outcome === "obsolete" ? [reply.erasedAt] : [])) ?? [];
        if (this.#dormant.has(queue) && verdicts.length > 0) {
          await this.#keepIfErased(queue, file, summary, lastErasedAt(...verdicts, this.#erasedAtOf(queue)));
          file.deleteOnClose();
          this.wake(queue);
          this.#stale.set(queue, false);
          this.#queues().fileChanged(queue, false);
        }
        return replies;
      });
    });
  }

  /** Gives up the files that are still arriving, and resolves when no file is open. */
  async stopReceiving(): Promise<void> {
    this.#changes.end();
    for (const incoming of this.#incoming.values()) incoming.abort();
    await Promise.all(this.#operations.values());
  }

  /** When a queue was last obliterated, as far as this factory's replica and tombstones know. */
  #erasedAtOf(queue: string): number | undefined {
    const queues = this.#queues();
    const deletions = queues.tombstones.deletionsOf(queue);
    return lastErasedAt(queues.get(queue)?.replica?.copy.erasedAt, ...deletions.map(({ at }) => at));
  }

  /**
   * Sets a closed file aside before it is deleted or replaced, if it has the jobs of a queue that was obliterated before
   * this factory started. The file may then be a backup. A later obliteration makes a copy obsolete in the ordinary way.
   */
  async #keepIfErased(queue: string, file: OwnStorage, own: FileSummary, erasedAt: number | undefined): Promise<void> {
    if (erasedAt === undefined || erasedAt >= this.#startedAt || file.isReadOnly) return;
    if (own.uncompleted === 0 || own.firstAddedAt > erasedAt || (own.markedAt ?? -1) >= erasedAt) return;
    const known = this.#queues().deletionsBeforeFileOf(queue);
    const kind = known.some(({ at = -1 }) => at >= own.firstAddedAt) ? "restored" : "stale";
    const deleted = { kind, jobs: own.uncompleted, needsNewIds: true } as const;
    const message = await (file.keepDeleted?.(kind) ?? file.setAside()).then(
      (kept) => keptFileMessage(queue, kept, deleted),
      (error) => (isDispensable(deleted) ? unkeptFileMessage(queue, file.path, error) : Promise.reject(error)),
    );
    this.#context.hooks.emit({ type: "storage", code: "file-set-aside", path: file.path, message });
  }

  #hasReplicas(queue: string): boolean {
    return this.#replicasOf(queue).length > 0;
  }

  /**
   * Has the copies of a running queue deleted once it has finished their jobs. With `copies: 1` they would stay for a
   * day, and restore those jobs if this process were killed and got a new disk.
   */
  async #endWhenFinished(queue: string): Promise<void> {
    const stored = this.#queues().get(queue);
    if (stored?.replica?.settings.copies !== 1 || this.#watched.has(queue)) return;
    const isHeld = this.#context.requests.byQueue.get(queue)?.some((one) => one.dormantIn && one.wasSelfSufficient);
    if (!isHeld) return;
    this.#watched.add(queue);
    let history: History = [];
    await stored.until(({ store }) => {
      if (!isNeeded(store)) history = store.history;
      return history.length > 0;
    });
    this.#watched.delete(queue);
    const { schedule } = this.#context.hooks;
    if (!this.#changes.isEnded) this.#queues().tombstones.addFinished(schedule.clockMs(), queue, history);
  }

  /** Adds tombstones for all terms but the last. A dormant copy is left only when its replica ends, so none is from that term. */
  #addFinished(queue: string, history: History): void {
    this.#queues().tombstones.addFinished(this.#context.hooks.schedule.clockMs(), queue, history.slice(0, -1));
  }

  /** Reads a dormant file to learn whether it has jobs. One that can't be read is taken to have some. */
  async #examine(queue: string): Promise<void> {
    if (this.#changes.isEnded || !this.#dormant.has(queue)) return;
    await this.#inTurn(queue, async () => {
      if (!this.#dormant.has(queue)) return;
      const { schedule } = this.#context.hooks;
      const file = this.#files.folder.fileOf(queue);
      const summary = await withClosedFile(file, (content) => summaryOf(content, schedule)).catch(() => undefined);
      if (this.#dormant.has(queue)) this.#publish(queue, summary ?? { isNeeded: true, history: [] });
    });
    this.#review(queue);
  }

  /** `wasSelfSufficient` stops the volunteers that can't fetch the copy: those in memory, and those of release 0.8. */
  #publish(queue: string, { isNeeded, history }: Pick<CopySummary, "isNeeded" | "history">): void {
    this.#dormant.add(queue);
    this.#examined.add(queue);
    this.#context.requests.set(queue, this, { dormantIn: this.#number, wasSelfSufficient: isNeeded || undefined });
    if (!isNeeded) this.#addFinished(queue, history);
  }

  /**
   * Checks a dormant copy, and gets the latest one before the first replica starts. The holders would also join that
   * replica, but until they were merged, it would answer from an empty or outdated file.
   */
  async #prepare(queue: string): Promise<void> {
    const { hooks, requests } = this.#context;
    await this.#changes.until(() => requests.isReady, checkMs);
    const hasArrived = (): boolean => this.#dormant.has(queue) || this.#hasReplicas(queue) || !this.#isOnItsWay(queue);
    await this.#changes.until(hasArrived, fetchMs);
    if (this.#dormant.has(queue)) await this.#check(queue);
    const request = { op: "send", queue, reason: "fetch", to: this.#number } as const;
    for (const holder of this.#holdersOf(queue))
      if (!this.#changes.isEnded && !this.#hasReplicas(queue) && hooks.peer(holder.id)?.status === "alive")
        await askFactory(hooks, holder, request, copyStepMs);
    while (this.#operations.has(queue)) await this.#operations.get(queue);
    if (!this.#context.peer.isDraining) this.wake(queue);
  }

  /** An unreadable file is reported by the replica that opens it next. */
  async #check(queue: string): Promise<void> {
    if (this.#changes.isEnded) return;
    const to = this.#otherFactories.filter(({ hasFiles, isLeaving }) => hasFiles && !isLeaving);
    const deadline = this.#context.hooks.schedule.now + checkMs;
    if (to.length > 0) await this.offer({ queue, reason: "check", to, deadline }).catch(() => {});
  }

  #review(queue: string): void {
    if (!this.#context.hooks.schedule.isEnded) this.#queues().changed([queue]);
  }

  get #otherFactories(): PublishedFactory[] {
    const { requests, peer } = this.#context;
    return requests.factories.filter(({ id }) => id !== peer.id);
  }

  #holdersOf(queue: string): PublishedFactory[] {
    const requests = (this.#context.requests.byQueue.get(queue) ?? []).filter(({ dormantIn }) => dormantIn);
    if (requests.length === 0) return [];
    return this.#otherFactories.filter(({ process, number }) =>
      requests.some((one) => one.process === process && one.dormantIn === number),
    );
  }

  /** Whether a draining factory has ended its replica of the queue, and so is passing its file on. */
  #isOnItsWay(queue: string): boolean {
    const requests = (this.#context.requests.byQueue.get(queue) ?? []).filter(({ stored }) => stored === "serving");
    const isSender = ({ process, hasFiles, isLeaving }: PublishedFactory): boolean =>
      hasFiles && isLeaving && requests.some((one) => one.process === process);
    return requests.length > 0 && this.#otherFactories.some(isSender) && !this.#hasReplicas(queue);
  }

  /**
   * Makes the holders of an ended queue's copies check them, because this folder may be gone when they are opened. A
   * draining factory judges no copy and soon stops answering, so it would only keep their files busy.
   */
  #notifyHolders(queue: string): void {
    if (this.#context.peer.isDraining) return;
    const holders = this.#holdersOf(queue);
    const before = this.#notified.get(queue) ?? [];
    this.#notified.delete(queue);
    if (holders.length === 0 || !this.#queues().tombstones.hasFinished(queue)) return;
    this.#notified.set(
      queue,
      holders.map(({ process }) => process),
    );
    const request = { op: "send", queue, reason: "check", to: this.#number } as const;
    for (const holder of holders)
      if (!before.includes(holder.process)) void askFactory(this.#context.hooks, holder, request, copyStepMs);
  }

  async #respond(request: CopyRequest, from: string, bytes: Buffer): Promise<CopyReply> {
    const { queue } = request;
    if (request.op === "part") {
      const incoming = this.#incoming.get(queue);
      return incoming?.from === from ? incoming.take(request.offset, bytes) : refused("has given up on the copy");
    }
    if (request.op === "offer") return this.#consider(request, from);
    if (request.op !== "send") return refused("does not know the request");
    const to = [{ id: from, number: request.to }];
    const deadline = this.#context.hooks.schedule.now + (request.reason === "check" ? checkMs : fetchMs);
    return (await this.offer({ queue, reason: request.reason, to, deadline }))?.[0] ?? kept;
  }

  async #consider(offer: OfferRequest, from: string): Promise<CopyReply> {
    const { queue, reason } = offer;
    checkName(queue);
    if (!isBullmqName(queue)) return refused("stores only the queues of BullMQ");
    if (this.#context.peer.isDraining) return { outcome: "leaving" };
    const obsolete: CopyReply = { outcome: "obsolete", erasedAt: this.#erasedAtOf(queue) };
    if (this.#queues().tombstones.isFinished(queue, offer.history)) return obsolete;
    const stored = this.#queues().get(queue);
    if (stored?.replica?.copy.isOnDisk && containsAll(stored.replica.store.history, offer.history))
      return this.#makesObsolete(stored, offer) ? obsolete : kept;
    if (reason === "check") return refused("lacks some of its changes");
    if (stored?.isBusy || this.#operations.has(queue)) return busy;
    if (stored?.replica !== undefined && (reason !== "drain" || stored.replica.state !== "serving")) return busy;
    const incoming = new IncomingFile(this.#context.hooks, from, offer.size);
    this.#incoming.set(queue, incoming);
    return incoming.begin((chunks) =>
      this.#inTurn(queue, () => (stored?.replica ? this.#merge(stored, chunks) : this.#store(offer, chunks))).finally(
        () => {
          this.#incoming.delete(queue);
          this.#changes.notify();
          this.#review(queue);
        },
      ),
    );
  }

  /**
   * Whether a running replica, which contains the offered copy, has no use for it. A queue that is short of replicas
   * needs it as one, and with `copies: 1` its jobs must outlast this disk. Neither applies if a merge could make its jobs
   * doubtful.
   */
  #makesObsolete({ replica, otherReplicas }: StoredQueue, { horizon, isNeeded }: CopySummary): boolean {
    const { state, settings, store } = replica!;
    const isReplaced = settings.copies === 1 ? !isNeeded : otherReplicas + 1 >= settings.copies;
    return state === "serving" && (isReplaced || store.horizon > horizon);
  }

  /** Takes the file of a draining factory into a replica that has started too late to meet that factory's replica. */
  async #merge(stored: StoredQueue, chunks: AsyncIterable<Uint8Array>): Promise<CopyReply> {
    const parts: Uint8Array[] = [];
    for await (const chunk of chunks) parts.push(chunk);
    const other = await storeOf(asFileBytes(Buffer.concat(parts.splice(0))), this.#context.hooks.schedule);
    const { replica } = stored;
    if (replica?.state !== "serving") return busy;
    await replica.merge(other);
    return replica.copy.isOnDisk ? kept : refused("cannot write its file");
  }

  async #store(offer: OfferRequest, chunks: AsyncIterable<Uint8Array>): Promise<CopyReply> {
    const { queue, reason, history } = offer;
    const { folder, marks } = this.#files;
    const file = folder.fileOf(queue);
    try {
      return await withClosedFile(file, async (content) => {
        const own = await summaryOf(content, this.#context.hooks.schedule);
        const isFurther = containsAll(history, own.history);
        if (isFurther && !offer.mayBeStale) this.#stale.set(queue, false);
        // A leader that has lost its quorum still takes results, so of two equal histories the last replica's is better.
        if (own.hasContent && containsAll(own.history, history) && !(isFurther && reason === "drain")) return kept;
        if (own.hasContent && !isFurther)
          return refused("has another copy of the queue, with changes that this one lacks");
        // A dormant copy that is passed on stays foreign. The mark comes first, or a restart would take the file for one
        // of its own. In all other cases the policy has met the queue and decided, and a mark would keep a factory from
        // serving clients for which it could as well have created the queue.
        const isForeign = content.size === 0 && reason === "drain" && offer.isDormant;
        if (isForeign) marks.add(queue);
        if (isForeign && !marks.has(queue)) return refused("cannot write to its folder");
        await content.close();
        await this.#keepIfErased(queue, file, own, lastErasedAt(offer.erasedAt, this.#erasedAtOf(queue)));
        await file.replace(chunks).catch((error) => {
          if (content.size === 0) file.deleteOnClose();
          throw error;
        });
        if (!own.hasContent) this.#stale.set(queue, offer.mayBeStale);
        if (marks.has(queue)) this.#publish(queue, offer);
        this.#queues().fileChanged(queue, true);
        return kept;
      });
    } catch (error) {
      // The sender has its file open, so the two share a folder.
      if ((error as Error).message === inUseMessage) return kept;
      throw error;
    }
  }

  #inTurn<Result>(queue: string, run: () => Promise<Result>): Promise<Result> {
    const result = (this.#operations.get(queue) ?? Promise.resolve()).then(run).finally(() => {
      if (this.#operations.get(queue) === last) this.#operations.delete(queue);
    });
    const last: Promise<unknown> = result.catch(() => {});
    this.#operations.set(queue, last);
    return result;
  }
}
