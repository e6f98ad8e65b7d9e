/**
 * Decides when a folder may delete the file of an obliterated queue, and tells the other folders that it has.
 *
 * Specification: docs/internals/protocol/formats.md, "Deleting files".
 */
import { type Deletion, deletionOf, markedAtOf } from "../model/deletion.ts";
import { settleMs } from "./departure.ts";
import { Obliterations } from "./obliterations.ts";
import { needsReplicas, type QueueFacts } from "./storage-policy.ts";
import type { KnownDeletions, StorageContext, StoredQueue } from "./stored-queue.ts";
import { TombstoneExchange } from "./tombstone-exchange.ts";

/** The deletions of one folder. It runs from {@link start} to {@link stop}, and may then be started again. */
export class FileDeletions implements KnownDeletions {
  readonly #context: StorageContext;
  readonly #exchange: TombstoneExchange;
  readonly #onTombstones: (queues: ReadonlySet<string>) => void;
  readonly #beforeFiles = new Map<string, readonly Deletion[]>();
  #obliterations = new Obliterations();
  #isRunning = false;

  /** @param onTombstones - gets the queues that have new tombstones */
  constructor(context: StorageContext, onTombstones: (queues: ReadonlySet<string>) => void) {
    this.#context = context;
    this.#exchange = new TombstoneExchange(context);
    this.#onTombstones = onTombstones;
  }

  get obliterations(): Obliterations {
    return this.#obliterations;
  }

  beforeFileOf(queue: string): readonly Deletion[] | undefined {
    return this.#beforeFiles.get(queue);
  }

  /** Notes that the folder has found a queue's file. If one of its tombstones covers that file, it is a backup. */
  found(queue: string): void {
    const deletions = this.#obliterations.tombstones.deletionsOf(queue);
    if (deletions.length > 0) this.#beforeFiles.set(queue, deletions);
  }

  whenCurrent(): Promise<unknown> | undefined {
    return this.#exchange.whenCurrent();
  }

  /** Reads what the folder remembers, and shares its tombstones. */
  start(): void {
    this.#isRunning = true;
    this.#obliterations = new Obliterations(this.#context.folder?.obliterated, (queues) => {
      if (this.#isRunning) this.#exchange.share(this.#obliterations.tombstones);
      this.#onTombstones(queues);
    });
    this.#exchange.share(this.#obliterations.tombstones);
  }

  stop(): void {
    this.#isRunning = false;
    this.#exchange.share(undefined);
  }

  /**
   * Publishes that this folder has deleted an obliterated queue, if another replica is still waiting to hear that. The
   * queue's name is forgotten once it is in use again.
   *
   * @param isStored - whether the folder has a file of the queue, or is about to create one
   */
  review({ name, requests }: QueueFacts, queue: StoredQueue | undefined, isStored: boolean): void {
    const isAbsent = queue?.replica === undefined && !isStored;
    const isReused = isAbsent
      ? requests.some(({ stored }) => stored === "serving")
      : queue?.replica !== undefined && !queue.isErased && !queue.isPristine;
    if (isReused) this.#obliterations.delete(name);
    const isDeleted = isAbsent && this.#obliterations.has(name) && requests.some(({ stored }) => stored === "erased");
    this.#context.requests.set(name, this, isDeleted ? { isDeleted } : undefined);
  }

  /** Withdraws what {@link review} has published. */
  withdraw(name: string): void {
    this.#context.requests.set(name, this, undefined);
  }

  /**
   * Whether the file of an obliterated queue may go. It records that the jobs are gone, and a replica that has missed
   * that would bring them back. So the files stay until the replicas have published that they know.
   *
   * @param others - the number of other replicas that must know
   */
  mayDelete(others: number, requests: QueueFacts["requests"]): boolean {
    const informed = requests.filter(({ stored, isDeleted }) => stored === "erased" || isDeleted);
    if (others > 0 && informed.length <= others) return false;
    // The request of another process would start the replica again at once.
    return !requests.some((one) => needsReplicas(one) && one.id !== this.#context.peer.id);
  }

  /** Notes and announces that a queue's file is about to be deleted. */
  record({ name, replica, mayHaveOtherFiles }: StoredQueue, hasOtherReplicas: boolean): void {
    const { requests, hooks, isBullmq } = this.#context;
    this.#beforeFiles.delete(name);
    // A factory that has always been the only replica need not remember the deletion: no other replica will ask about
    // it, and no successor sees its requests.
    if (hasOtherReplicas || mayHaveOtherFiles || !isBullmq) {
      const deletion = replica && deletionOf(replica.store);
      this.#obliterations.add(name);
      const at = replica && markedAtOf(replica.store);
      if (deletion !== undefined)
        this.#obliterations.tombstones.addDeleted(hooks.schedule.clockMs(), name, { ...deletion, at });
    }
    // A lone replica ends before its `erased` is published, so factories would remember its queue forever.
    const owner = {};
    requests.set(name, owner, { isDeleted: true });
    hooks.schedule.after(settleMs, () => requests.set(name, owner, undefined));
  }
}
