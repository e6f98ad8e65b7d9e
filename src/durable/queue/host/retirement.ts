/**
 * Retires a data directory. The only state is a marker file in the directory, which each holder reads and announces.
 * The leaders then move the seats by their usual rules, and any process of the directory can wait for that.
 */

import type { DataDirectory } from "../../../peer/api/data-directory.ts";
import { closedError, HearsayError } from "../../../peer/api/errors.ts";
import type { ExtensionHooks } from "../../../peer/api/extension.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import { abortable } from "../../../peer/api/scheduling/waiting.ts";
import { fileTrouble } from "../../../peer/storage/file-trouble.ts";
import { type Condition, repeatDelayMs } from "../group/condition.ts";
import { memberOf, queuePrefix } from "../group/members.ts";
import { isCatalog } from "../model/catalog-entry.ts";
import { isStore, storeOfQueue } from "../model/store-name.ts";
import type { VoterStatus } from "../types.ts";
import { type LeavingDirectory, SeatMove } from "./seat-move.ts";

/** How long an undo waits for the holder to announce it. A busy holder notices the change later by itself. */
const undoMaxMs = 5_000;

/** What `retireDirectory` has done. */
export interface RetirementResult {
  /** The directory's queues, sorted by name, each with the voters that continue it. */
  readonly queues: readonly { readonly name: string; readonly voters: readonly VoterStatus[] }[];
  /** Likewise its key-value stores, including those of shards and elections. */
  readonly stores: RetirementResult["queues"];
}

/** What a {@link Retirement} needs of its directory's storage. */
export interface RetiringStorage extends LeavingDirectory {
  /** A condition that ends with the peer. */
  changes(): Condition;
  /** The queues that have a file. */
  queues(): string[];
  /** Called when this process finds that the mark has changed. */
  markChanged(): void;
}

/** One process's view of its directory's retirement. */
export class Retirement {
  readonly #peer: Peer;
  readonly #hooks: ExtensionHooks;
  readonly #directory: DataDirectory;
  readonly #storage: RetiringStorage;
  /** The queues that the calls of {@link retire} are waiting for. */
  readonly #moves = new Set<SeatMove>();
  #wasMarked: boolean;

  constructor(peer: Peer, hooks: ExtensionHooks, storage: RetiringStorage) {
    this.#peer = peer;
    this.#hooks = hooks;
    this.#directory = hooks.dataDirectory!;
    this.#storage = storage;
    this.#wasMarked = this.#directory.readRetiring();
    if (this.#wasMarked && !hooks.peer(peer.id)!.isObserver)
      hooks.warn(
        `the data directory ${this.#directory.path} is retiring, so it takes no seat in any queue. If this machine stays, run: hearsay queue retire --undo`,
      );
  }

  /** Reads the mark. A cached value would let a new holder take the seats back after another process has retired it. */
  check(): boolean {
    const isMarked = this.#directory.readRetiring();
    if (isMarked === this.#wasMarked) return isMarked;
    this.#wasMarked = isMarked;
    this.#storage.markChanged();
    return isMarked;
  }

  /** What {@link retire} is waiting for, as text. Undefined if it waits for no queue. */
  get progress(): string | undefined {
    const [first, ...others] = this.#moves;
    const more = others.length === 0 ? "" : ` (and ${others.length} more ${others.length === 1 ? "queue" : "queues"})`;
    return first && `${first.hindrance}${more}`;
  }

  /** See `retireDirectory`. */
  async retire({ waitMs, signal }: { waitMs: number; signal: AbortSignal | undefined }): Promise<RetirementResult> {
    const { path } = this.#directory;
    const wasMarked = this.check();
    let isOver = false;
    try {
      return await abortable<RetirementResult>(signal, ({ resolve, reject }) => {
        this.#moveSeats(() => isOver).then(resolve, reject);
        return this.#hooks.schedule.after(waitMs, () => {
          const message = `the data directory ${path} can't be stopped yet after ${waitMs} ms: ${this.progress ?? "its queues are not known"}. It stays retiring, so wait again, or undo that`;
          reject(new HearsayError("timeout", message));
        });
      });
    } catch (error) {
      isOver = true;
      if (!(error instanceof HearsayError) || error.code !== "failed") throw error;
      if (!wasMarked) await this.undo();
      throw new HearsayError("failed", `the data directory ${path} can't retire: ${error.message}`);
    }
  }

  /** See `reinstateDirectory`. */
  async undo(): Promise<boolean> {
    const wasMarked = this.check();
    await this.#mark(false);
    const { schedule } = this.#hooks;
    const deadline = schedule.now + undoMaxMs;
    for (let round = 0; !this.#storage.changes().isEnded && schedule.now < deadline && this.#isAnnounced(); round++)
      await this.#storage.changes().until(() => false, repeatDelayMs(round));
    return wasMarked;
  }

  async #moveSeats(isOver: () => boolean): Promise<RetirementResult> {
    // The initial sync tells which processes the directory has.
    await this.#peer.presence(`${queuePrefix}*`).ready();
    if (!isOver()) await this.#mark(true);
    const moved = new Map<string, readonly VoterStatus[] | undefined>();
    const move = async (queue: string): Promise<void> => {
      const one = new SeatMove(this.#peer, this.#hooks, queue, this.#storage);
      this.#moves.add(one);
      const voters = await one.run(() => !isOver() && this.#mayContinue()).finally(() => this.#moves.delete(one));
      moved.set(queue, voters);
    };
    const queues = (): string[] => this.#storage.queues().filter((queue) => !isCatalog(queue));
    // The application may have created further queues during the first pass, but it may also never stop doing so.
    for (let pass = 0; pass < 2 && !isOver() && this.#mayContinue(); pass++)
      await Promise.all(queues().flatMap((queue) => (moved.has(queue) ? [] : move(queue))));
    const names = [...moved.keys()].filter((name) => moved.get(name) !== undefined).sort();
    // A catalog that keeps its seat here puts no job at risk, so it must not keep the directory from retiring.
    await Promise.allSettled(this.#storage.queues().filter(isCatalog).map(move));
    if (!isOver()) this.#mayContinue();
    const resultOf = (queue: string) => ({ name: storeOfQueue(queue) ?? queue, voters: moved.get(queue)! });
    return {
      queues: names.filter((name) => !isStore(name)).map(resultOf),
      stores: names.filter(isStore).map(resultOf),
    };
  }

  /** @throws HearsayError `closed`, or `failed` if the retirement was undone */
  #mayContinue(): true {
    if (this.#storage.changes().isEnded) throw closedError();
    if (!this.check()) throw new HearsayError("failed", "another call has undone its retirement");
    return true;
  }

  async #mark(isRetiring: boolean): Promise<void> {
    await this.#directory.writeRetiring(isRetiring).catch((cause: Error) => {
      const message = `cannot record in ${this.#directory.path} whether it is retiring: ${fileTrouble(cause)}`;
      throw new HearsayError("storage", message, { cause });
    });
    this.check();
  }

  #isAnnounced(): boolean {
    const entries = this.#peer.presence(`${queuePrefix}*`).list();
    return entries.some((entry) => memberOf(entry)?.replica?.isRetiring && this.#storage.hasPeer(entry.peer.id!));
  }
}
