/**
 * What a move of flows notes in the metadata of its queues, so that the next call can end it after a crash.
 *
 * All queues of the flows are paused in both backends. So while the record says `copying`, no copy has started, and the
 * copies are removed again. Once it says `removing`, the copies are complete, and the originals are removed.
 */
import type { IQueueBackend } from "bullmq";
import { parseNodeKey } from "../flow-keys.ts";
import { allEnded, pauseField, Side } from "./side.ts";

/** A field of each queue in both backends, from before it is paused until it has been resumed. It holds a {@link Scope}. */
export const scopeField = "hearsay-move-flows";
/** A field of the first queue of the source. It holds a {@link Batch}. */
const batchField = "hearsay-move-flow-batch";

/** A queue's prefix and name. */
export type QueueName = readonly [prefix: string, name: string];

/** The names of a queue in the source and in the target. */
export type Pairing = readonly [source: QueueName, target: QueueName];

/** The queues of a move, and whether the one that has this record is a source. */
interface Scope {
  readonly pairings: readonly Pairing[];
  readonly isSource: boolean;
}

/** The flows that are being moved, each with parents ahead of their children. */
export interface Batch {
  readonly phase: "copying" | "removing";
  readonly flows: readonly (readonly (readonly [pairing: number, id: string, copyId: string])[])[];
}

/** The prefix and the name of a side's queue. PostgreSQL has no prefixes. */
export function queueNameOf({ backend, queue }: Side): QueueName {
  return [
    backend.qualifiedName.slice(0, Math.max(0, backend.qualifiedName.length - queue.name.length - 1)),
    queue.name,
  ];
}

/** The queue and the ID in a job's key. */
export function splitKey(side: Side, key: string): [queue: QueueName, id: string] {
  const hasPrefix = queueNameOf(side)[0] !== "";
  const { prefix, queueName, id } = parseNodeKey(hasPrefix ? key : `:${key}`);
  return [[prefix, queueName], id];
}

/** Another queue in the same backend. */
export function sideOf(side: Side, [prefix, name]: QueueName): Side {
  if (String(queueNameOf(side)) === String([prefix, name])) return side;
  const backend: IQueueBackend = side.backend.forQueue(name, prefix || undefined);
  // Only the queue that the caller has passed is asked for its schedulers.
  return new Side({
    name,
    getBackend: () => backend,
    waitUntilReady: async () => {},
    getJobSchedulers: async () => [],
  });
}

/** The queues that some flows span, in both backends. */
export class FlowQueues {
  readonly sources: readonly Side[];
  readonly targets: readonly Side[];
  readonly pairings: readonly Pairing[];

  constructor(source: Side, target: Side, pairings: readonly Pairing[]) {
    this.pairings = pairings;
    this.sources = pairings.map(([name]) => sideOf(source, name));
    this.targets = pairings.map(([, name]) => sideOf(target, name));
  }

  /** The queues of a move in either direction that has not ended, if it involves one of these two. */
  static async unfinished(one: Side, other: Side): Promise<FlowQueues | undefined> {
    for (const [side, opposite] of [
      [one, other],
      [other, one],
    ] as const) {
      const scope: Scope | null = JSON.parse((await side.backend.getQueueMetaField(scopeField)) ?? "null");
      if (scope?.isSource) return new FlowQueues(side, opposite, scope.pairings);
      if (scope) return new FlowQueues(opposite, side, scope.pairings);
    }
    return undefined;
  }

  get all(): Side[] {
    return [...this.sources, ...this.targets];
  }

  /** Whether another move has left one of them in the middle of a step. */
  async areInterrupted(): Promise<boolean> {
    return (await Promise.all(this.all.map((side) => side.hasAny([scopeField, pauseField])))).includes(true);
  }

  async pause(): Promise<void> {
    await allEnded(this.all.map((side) => side.backend.setQueueMeta({ [scopeField]: this.#scopeOf(side) })));
    await allEnded(this.all.map((side) => side.pause()));
  }

  async save(batch: Batch): Promise<void> {
    await this.sources[0]!.backend.setQueueMeta({ [batchField]: JSON.stringify(batch) });
  }

  /** Leaves each job of the recorded batch in one backend. A parent goes first, or losing its children would release it. */
  async settle(): Promise<void> {
    const { backend } = this.sources[0]!;
    const batch: Batch | null = JSON.parse((await backend.getQueueMetaField(batchField)) ?? "null");
    if (batch === null) return;
    const isUndone = batch.phase === "copying";
    await allEnded(
      batch.flows.map(async (flow) => {
        for (const [pairing, id, copyId] of flow) {
          const side = (isUndone ? this.targets : this.sources)[pairing]!;
          const job = await side.read(isUndone ? copyId : id);
          if (job !== undefined) await side.remove(job);
        }
      }),
    );
    await backend.removeQueueMetaFields([batchField]);
  }

  async resume(): Promise<void> {
    await allEnded(this.all.map((side) => side.endPause()));
    await allEnded(this.all.map(({ backend }) => backend.removeQueueMetaFields([scopeField])));
  }

  #scopeOf(side: Side): string {
    return JSON.stringify({ pairings: this.pairings, isSource: this.sources.includes(side) } satisfies Scope);
  }
}
