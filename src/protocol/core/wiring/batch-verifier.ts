import type { Batch } from "../model/batch.ts";
import type { Neighbor, PeerId } from "../model/identity.ts";
import type { NativeGossip, News, Repair } from "../model/message.ts";
import type { Components } from "./components.ts";
import type { EventRouter } from "./event-router.ts";

/** Limit for batches that wait for their publisher's record. Beyond it all are dropped, and repaired later. */
const earlyMaxBytes = 4_194_304;

type Sources = Pick<
  Components,
  "classic" | "config" | "directory" | "history" | "overlay" | "own" | "plumtree" | "self"
>;

/**
 * Checks the batches that neighbors forward, before the broadcast trees see them.
 *
 * A new batch passes if its signature is valid and its publisher is in the member list. One that overtakes its
 * publisher's record waits here. Until a batch passes, none of its sequence numbers count as seen, so a forgery cannot
 * suppress the real message.
 *
 * Specification: docs/internals/protocol/security.md, "Signatures".
 */
export class BatchVerifier {
  readonly #components: Sources;
  readonly #router: EventRouter;
  /** Messages that wait for their publisher's record. */
  readonly #early = new Map<PeerId, { readonly neighbor: Neighbor; readonly message: NativeGossip | Repair }[]>();
  #earlyBytes = 0;

  constructor(components: Sources, router: EventRouter) {
    this.#components = components;
    this.#router = router;
  }

  /** Passes a batch on, holds it or discards it. A neighbor that forwards a forgery is dropped. */
  receive(now: number, neighbor: Neighbor, message: NativeGossip | Repair): void {
    const { history, classic, own, self, directory, config } = this.#components;
    const { batch } = message;
    if (!history.has(batch) && !classic.isText(batch)) {
      const verdict = self.signatures.verify(batch);
      if (verdict === "forged") this.#router.drop(now, neighbor, "misbehaved");
      if (verdict !== "believed" || own.isImpersonated(now, batch)) return;
      if (config.directory.directory === "full" && directory.table.get(batch.origin) === undefined) {
        this.#postpone(neighbor, message);
        return;
      }
    }
    this.#components.plumtree.receive(now, neighbor, message);
  }

  /** Releases the messages of peers whose records have arrived. */
  onRecords(now: number, { records, ended }: News): void {
    if (this.#early.size === 0) return;
    const { directory, overlay, plumtree } = this.#components;
    this.#router.drain(now);
    for (const { id } of [...records, ...ended.map(({ record }) => record)]) {
      const early = this.#early.get(id);
      if (early === undefined || directory.table.get(id) === undefined) continue;
      this.#early.delete(id);
      for (const { neighbor, message } of early) {
        this.#earlyBytes -= weightOf(message.batch);
        if (overlay.neighbors.includes(neighbor)) plumtree.receive(now, neighbor, message);
        // The sequencer must get each batch before the history takes the next one.
        this.#router.drain(now);
      }
    }
  }

  #postpone(neighbor: Neighbor, message: NativeGossip | Repair): void {
    const { origin } = message.batch;
    this.#earlyBytes += weightOf(message.batch);
    if (this.#earlyBytes > earlyMaxBytes) {
      this.#early.clear();
      this.#earlyBytes = 0;
      return;
    }
    this.#early.getOrInsertComputed(origin, () => []).push({ neighbor, message });
  }
}

/** Upper limit for the memory that a batch takes, in bytes. */
function weightOf({ payloadBytes, topics }: Batch): number {
  return payloadBytes + 512 * topics.length + 1_000;
}
