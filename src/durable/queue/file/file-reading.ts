/** Takes a replica's file, checks that it may be used, and restores its state. */
import { latestFormat } from "../model/records.ts";
import type { Store } from "../model/store.ts";
import { asFileBytes, type FileBytes } from "./file-bytes.ts";
import { type Loaded, load } from "./load.ts";
import { asLocked, type OwnStorage } from "./locked-storage.ts";
import { type FileHead, readHead } from "./read-head.ts";
import { inTurn, type Reader } from "./read-turns.ts";
import { type FileOwner, mustFit, mustOwn, validate } from "./validate.ts";

/** Reading counts as hung if no piece of the file has arrived for this long. */
const stallMs = 10_000;

/** What {@link FileReading.restore} has found. */
export interface Restored extends Loaded {
  readonly head: FileHead;
  /** Whether this release could have written the file just as it is. */
  readonly isReusable: boolean;
}

/** The reads of one file: at the start, and whenever its lock is regained. */
export class FileReading {
  readonly #storage: OwnStorage;
  readonly #owner: FileOwner & Reader;
  #hangsAt = Number.NEGATIVE_INFINITY;

  constructor(storage: OwnStorage, owner: FileOwner & Reader) {
    this.#storage = storage;
    this.#owner = owner;
  }

  /** Whether the file waits for its turn, or is being read and does not hang. */
  get isUnderWay(): boolean {
    return this.#owner.schedule.now < this.#hangsAt;
  }

  /**
   * Opens the file when it is its turn. Taking its lock stops the process that has it, so an unusable file is refused
   * before the lock is taken.
   */
  async take(use: (file: FileBytes) => Promise<void>): Promise<void> {
    const storage = this.#storage;
    this.#hangsAt = Number.POSITIVE_INFINITY;
    try {
      await inTurn(this.#owner, async () => {
        this.#progressed();
        const preview = await asLocked(storage)?.peek();
        if (preview !== undefined) await this.#using(preview, (file) => validate(file, this.#owner));
        await this.#using(await (storage.openInPieces?.() ?? storage.open()), use);
      });
    } finally {
      this.#hangsAt = Number.NEGATIVE_INFINITY;
    }
  }

  /** Fills an empty store. @throws Error if the file is refused */
  async restore(file: FileBytes, store: Store): Promise<Restored> {
    const head = await readHead(file);
    mustOwn(head, this.#owner);
    const loaded = await load(file, head, store, () => this.#pause());
    if (loaded.largestPageBytes > this.#owner.jobMaxBytes) mustFit(store, this.#owner);
    if (loaded.condition === "damaged") {
      store.markIncomplete();
      // A damaged copy may have lost changes that it has acknowledged, so it must give up its ID as a voter.
      store.apply({ ...store.vote, copyId: "" });
    }
    // Only writes follow, which have their own timeouts.
    this.#hangsAt = Number.POSITIVE_INFINITY;
    const isCurrent = head.isIntact && head.format === latestFormat && head.network === this.#owner.network;
    return { ...loaded, head, isReusable: isCurrent && loaded.condition === "intact" && !loaded.isCoarse };
  }

  async #using(content: Uint8Array | FileBytes, use: (file: FileBytes) => Promise<void>): Promise<void> {
    const file = asFileBytes(content);
    const read: FileBytes["read"] = (start, minBytes) =>
      this.#pause()?.then(() => file.read(start, minBytes)) ?? file.read(start, minBytes);
    try {
      await use({ size: file.size, read, chunks: () => file.chunks(), close: () => file.close() });
    } finally {
      await file.close();
    }
  }

  #pause(): Promise<void> | undefined {
    this.#progressed();
    return this.#owner.schedule.slices.turnIfOver();
  }

  #progressed(): void {
    const { schedule } = this.#owner;
    if (!schedule.isEnded) this.#hangsAt = schedule.now + stallMs;
  }
}
