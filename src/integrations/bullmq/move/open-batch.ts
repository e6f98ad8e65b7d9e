/**
 * Records in the source which jobs are being copied. If the move ends before it has removed them, only these can be in
 * both queues. So the source can resume once they are settled, without a look at its whole backlog.
 */
import type { JobJson } from "bullmq";
import { placeOf } from "./copies.ts";
import type { Side } from "./side.ts";

/** A field of the source's metadata, about the latest batch. */
export const batchField = "hearsay-move-batch";

type Pair = readonly [id: string, copyId: string];

/** Called before the target gets the copies. */
export async function saveBatch({ backend }: Side, batch: readonly { job: JobJson; copy: JobJson }[]): Promise<void> {
  const pairs = batch.map(({ job, copy }): Pair => [job.id, copy.id]);
  await backend.setQueueMeta({ [batchField]: JSON.stringify(pairs) });
}

async function savedBatchOf({ backend }: Side): Promise<Pair[]> {
  return JSON.parse((await backend.getQueueMetaField(batchField)) ?? "[]");
}

async function readAll(side: Side, ids: Iterable<string>): Promise<JobJson[]> {
  return (await Promise.all([...ids].map((id) => side.read(id)))).filter((job) => job !== undefined);
}

/** The jobs of the latest batch that the source still has. */
export async function restOfBatch(source: Side): Promise<JobJson[]> {
  const ids = (await savedBatchOf(source)).map(([id]) => id);
  return readAll(source, ids);
}

/** The source's jobs that the target has too, because a move in either direction has ended in the middle of a batch. */
export async function jobsInBoth(source: Side, target: Side): Promise<JobJson[]> {
  const [own, opposite] = await Promise.all([savedBatchOf(source), savedBatchOf(target)]);
  const jobs = await readAll(source, new Set([...own.map(([id]) => id), ...opposite.map(([, copyId]) => copyId)]));
  const places = await Promise.all(jobs.map((job) => placeOf(job, source, target)));
  return jobs.filter((_, index) => "isStored" in places[index]! && places[index].isStored);
}
