/** Adds jobs that have parents or children. They travel as one bulk, whose queue's leader adds each to its own queue. */
import type { JobJson } from "bullmq";
import { childrenMax, type FlowPlace, type FlowRefusal, type Group } from "../../durable/queue/internal.ts";
import { HearsayError } from "../../peer/api/errors.ts";
import type { Connection } from "./connection.ts";
import { linkOf } from "./flow-keys.ts";
import { recordOf } from "./translate.ts";

/** A new job, which may belong to any queue. */
export interface FlowJob {
  readonly job: JobJson;
  readonly jobId: string | undefined;
  /** BullMQ's prefix, a colon, and its name for the queue. */
  readonly plainName: string;
  readonly hasChildren?: boolean | undefined;
}

/** The ID of a job or of its duplicate, or why its parent has refused it. */
export type FlowResult = string | { readonly refusal: FlowRefusal };

/** The queues that are known to exist, by the connections that keep them open. */
const existing = new WeakMap<Connection, Group>();

/** A queue is created when it is first opened. Without a reply from it, the flow might arrive before that. */
async function awaitQueue(connection: Connection): Promise<void> {
  const group = await connection.change("add", async ({ endpoint }, owner) => {
    await endpoint.client.command(owner, "count", { selections: [] }, { callName: "add" });
    return endpoint.group;
  });
  existing.set(connection, group);
}

/** Adds flows through one queue. */
export class FlowAdder {
  readonly #connection: Connection;
  readonly #connectionOf: (plainName: string) => Connection;

  constructor(connection: Connection, connectionOf: (plainName: string) => Connection) {
    this.#connection = connection;
    this.#connectionOf = connectionOf;
  }

  /** Whether {@link add} would send these jobs at once, and so keep its place among other calls. */
  isReadyFor(jobs: readonly FlowJob[]): boolean {
    return this.#othersOf(jobs).every((one) => existing.has(one));
  }

  /**
   * @param isWhole - whether the jobs are a whole flow, whose parents must not start before they have all their children
   * @throws HearsayError as a rejection: `bad-option` if the queues are not in one deployment; `too-large`, `busy`
   */
  add(jobs: readonly FlowJob[], isWhole: boolean): Promise<FlowResult[]> {
    const connection = this.#connection;
    return connection.change("add", async ({ endpoint: { client, group } }, owner) => {
      const lastChildren = lastChildrenOf(jobs);
      if (!this.isReadyFor(jobs)) await Promise.all(this.#othersOf(jobs).map(awaitQueue));
      const groupOf = (plainName: string): Group =>
        plainName === connection.plainName ? group : existing.get(this.#connectionOf(plainName))!;
      const nameOf = (plainName: string, seenFrom: string): string =>
        plainName === seenFrom ? "" : groupOf(plainName).queue;
      const now = connection.clock.now();
      const records = jobs.map(({ job, jobId, plainName, hasChildren }, index) => {
        const { parent } = job;
        const flow: FlowPlace = {
          queue: nameOf(plainName, connection.plainName),
          parent: parent && linkOf(parent, nameOf(parent.queueKey, plainName)),
          hasChildren: hasChildren || undefined,
          hasLaterSibling: (isWhole && parent && !lastChildren.has(index)) || undefined,
        };
        const jobMaxBytes = Math.min(group.jobMaxBytes, groupOf(plainName).jobMaxBytes);
        return recordOf(job, jobId, { self: group.self, jobMaxBytes }, now, flow);
      });
      return client.addBulk(owner, records, () => connection.deadline.progressed());
    });
  }

  #othersOf(jobs: readonly FlowJob[]): Connection[] {
    const names = new Set(jobs.flatMap(({ job, plainName }) => [plainName, job.parent?.queueKey ?? plainName]));
    names.delete(this.#connection.plainName);
    // Opening any other name would claim a native queue for BullMQ.
    const stray = jobs.find(({ job: { parent } }) => parent && !String(parent.queueKey).includes(":"));
    if (stray !== undefined) {
      const remedy = "parent.queue must be the qualifiedName of a queue, such as bull:mail";
      throw new HearsayError("bad-option", `Missing key for parent job ${stray.job.parentKey}: ${remedy}`);
    }
    return Array.from(names, this.#connectionOf);
  }
}

/** The index of each parent's last child. @throws HearsayError `too-large` if a parent has too many */
function lastChildrenOf(jobs: readonly FlowJob[]): Set<number> {
  const byParent = Map.groupBy(jobs.keys(), (index) => jobs[index]!.job.parentKey || undefined);
  byParent.delete(undefined);
  for (const [parentKey, { length }] of byParent) if (length > childrenMax) throw tooManyChildrenError(parentKey!);
  return new Set(byParent.values().map((indexes) => indexes.at(-1)!));
}

/** The error for a child beyond the limit. */
export function tooManyChildrenError(parentKey: string): HearsayError {
  const remedy = "spread them over several parents, with a common parent above those";
  return new HearsayError("too-large", `the job ${parentKey} can have at most ${childrenMax} children: ${remedy}`);
}
