/**
 * Keeps the tombstones of all folders equal, because a deployment may replace every folder that has seen one. Each folder
 * publishes the digest of its list, and fetches the list behind each digest that is new to it.
 *
 * Specification: docs/internals/protocol/formats.md, "Tombstones".
 */
import { json, readJson } from "../../../peer/api/messages/payload.ts";
import { Condition } from "../group/condition.ts";
import { reservedBytes } from "../group/members.ts";
import type { Published, PublishedTombstones } from "../group/storage-requests.ts";
import type { StorageContext } from "./stored-queue.ts";
import type { Tombstones } from "./tombstones.ts";

/** The timeout of a fetch of another folder's list, and the pause before the next attempt. */
const fetchTimeoutMs = 10_000;

/** A publisher that is frozen must not hold up the start of a replica for longer. */
const currentWaitMs = 1_000;

const topicOf = (number: number): string => `\u0001hearsay/endings/${number}`;

/** One folder's side of the exchange. */
export class TombstoneExchange {
  readonly #context: StorageContext;
  readonly #number: number;
  #tombstones: Tombstones | undefined;
  #digest: number | undefined;
  /** The published digests whose lists have been merged. */
  readonly #merged = new Set<number>();
  /** The processes that have just failed to answer. */
  readonly #silent = new Set<string>();
  readonly #fetched: Condition;
  #isFetching = false;
  #isAnswering = false;

  constructor(context: StorageContext) {
    this.#context = context;
    this.#fetched = new Condition(context.hooks.schedule);
    this.#number = context.requests.takeFolderNumber();
    context.requests.onChange(() => void this.#fetch());
  }

  /** Publishes a folder's tombstones, and keeps them up to date. Undefined ends that. Call it again after each change. */
  share(tombstones: Tombstones | undefined): void {
    const { hooks, requests } = this.#context;
    if (tombstones !== this.#tombstones) this.#merged.clear();
    this.#tombstones = tombstones;
    this.#digest = tombstones?.digest;
    requests.setTombstones(this.#number, this.#digest);
    if (this.#digest !== undefined && !this.#isAnswering) {
      this.#isAnswering = true;
      hooks.answer(topicOf(this.#number), () => this.#reply());
    }
    void this.#fetch();
  }

  /** Waits a moment for the lists that other folders have published. Undefined if this folder has them all. */
  whenCurrent(): Promise<unknown> | undefined {
    void this.#fetch();
    return this.#isFetching ? this.#fetched.until(() => !this.#isFetching, currentWaitMs) : undefined;
  }

  /** The latest tombstones that fit into a message, or null if this process no longer has the folder. */
  #reply(): Uint8Array {
    const maxBytes = this.#context.hooks.maxPayloadBytes - reservedBytes;
    for (let all = this.#tombstones?.all; ; all = all!.slice(Math.ceil(all!.length / 4))) {
      const reply = json(all ?? null);
      if (reply.length <= maxBytes || !all?.length) return reply;
    }
  }

  /** Fetches one list at a time, because the first usually makes the others unnecessary. */
  async #fetch(): Promise<void> {
    const { hooks, requests, peer } = this.#context;
    const tombstones = this.#tombstones;
    if (tombstones === undefined || this.#isFetching || hooks.schedule.isEnded) return;
    const others = requests.tombstones.filter(({ id }) => id !== peer.id);
    for (const digest of this.#merged) if (!others.some((one) => one.digest === digest)) this.#merged.delete(digest);
    const source = others.find(
      ({ digest, process }) => digest !== this.#digest && !this.#merged.has(digest) && !this.#silent.has(process),
    );
    if (source === undefined) return;
    this.#isFetching = true;
    const list = await this.#listOf(source);
    this.#isFetching = false;
    if (list === undefined) this.#askLater(source.process);
    else if (tombstones === this.#tombstones) {
      this.#merged.add(source.digest);
      tombstones.merge(list);
    }
    void this.#fetch();
    this.#fetched.notify();
  }

  async #listOf({ id, number }: Published<PublishedTombstones>): Promise<unknown[] | undefined> {
    const answer = await this.#context.hooks.ask(id, topicOf(number), new Uint8Array(0), fetchTimeoutMs);
    try {
      const list = answer && readJson(answer);
      return Array.isArray(list) ? list : undefined;
    } catch {
      return undefined;
    }
  }

  #askLater(process: string): void {
    this.#silent.add(process);
    this.#context.hooks.schedule.after(fetchTimeoutMs, () => {
      this.#silent.delete(process);
      void this.#fetch();
    });
  }
}
