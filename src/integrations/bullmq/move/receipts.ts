/**
 * Records in the target which jobs of a batch it has got. After a crash between copying and removing, the copies alone
 * can't tell, because a worker may have completed and deleted them.
 *
 * The receipt must be stored if and only if the batch is. The one write that BullMQ's backends combine with adding jobs
 * is adding another job. So the receipt is the last job of the batch. It is never due, and is removed with the originals.
 */
import { createHash, randomUUID } from "node:crypto";
import type { JobJson } from "bullmq";
import { allEnded, isPending, type Side } from "./side.ts";
import type { Copy } from "./storage/storage.ts";

/** A field of the source's metadata until a move has finished. Its value is the ID of the receipt in the target. */
export const receiptField = "hearsay-move-receipt";
const fiftyYearsMs = 50 * 365 * 86_400_000;

type Entry = readonly [id: string, copyId: string, digest: string, moved?: Copy["moved"] | null];

/** Tells a job from a changed one, and from a later one with its ID. */
function digestOf({ name, timestamp, data }: JobJson): string {
  return createHash("sha256").update(`${timestamp} ${name} ${data}`).digest("base64").slice(0, 16);
}

/** The receipts that one target holds for one source. There is at most one at a time. */
export class Receipts {
  readonly #target: Side;
  readonly #id: string;

  private constructor(target: Side, id: string) {
    this.#target = target;
    this.#id = id;
  }

  /** Finishes the batch of an interrupted move in either direction, and prepares for new ones. */
  static async open(source: Side, target: Side): Promise<Receipts> {
    await settle(target, source, true);
    const id = (await settle(source, target, false)) ?? `${receiptField}-${randomUUID()}`;
    await source.backend.setQueueMeta({ [receiptField]: id });
    return new Receipts(target, id);
  }

  /** The job to add after these copies. Undefined if the target's bulks would make it unreliable. */
  of(pairs: readonly { readonly job: JobJson; readonly copy: Copy }[]): Copy | undefined {
    if (!this.#target.storage.hasOrderedBulks) return undefined;
    const data = JSON.stringify(pairs.map(({ job, copy }): Entry => [job.id, copy.id, digestOf(job), copy.moved]));
    return { id: this.#id, name: receiptField, data, opts: { delay: fiftyYearsMs }, timestamp: Date.now() } as Copy;
  }

  async remove(): Promise<void> {
    await this.#target.backend.remove(this.#id, false);
  }
}

/**
 * Completes the copies that a receipt lists, and removes their originals, and then the receipt.
 *
 * @param keepsPairs - leave an original whose copy still waits. A move in the opposite direction removes that copy
 *   instead, so that the job keeps its ID and place
 * @returns the receipt's ID, if a move from `source` was interrupted
 */
async function settle(source: Side, target: Side, keepsPairs: boolean): Promise<string | undefined> {
  const id = await source.backend.getQueueMetaField(receiptField);
  const receipt = id ? await target.read(id) : undefined;
  if (receipt === undefined) return id ?? undefined;
  const entries: Entry[] = JSON.parse(receipt.data);
  await allEnded(
    entries.map(async ([originalId, copyId, digest, moved]) => {
      if (moved) await target.storage.completeCopy({ id: copyId, moved });
      const job = await source.read(originalId);
      if (job === undefined || job.finishedOn || digestOf(job) !== digest) return;
      const copy = keepsPairs ? await target.read(copyId) : undefined;
      if (copy?.attemptsStarted === 0 && isPending(await target.backend.getState(copyId))) return;
      await source.remove(job);
    }),
  );
  await target.backend.remove(receipt.id, false);
  return receipt.id;
}
