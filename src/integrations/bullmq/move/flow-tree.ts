/** Reads the unfinished jobs of a flow, which may span several queues of the source. */
import type { JobJson } from "bullmq";
import { type QueueName, queueNameOf, sideOf, splitKey } from "./flow-record.ts";
import { type Outcome, whyActive } from "./jobs.ts";
import type { Side } from "./side.ts";

/** A move records all jobs of a flow in one field of the source's metadata, which must fit into a message of Hearsay. */
const jobsMax = 10_000;

/** A job of the source, and its queue. */
export interface Member {
  readonly side: Side;
  readonly job: JobJson;
  readonly state: string;
}

/** What a parent knows of a child for which it no longer waits. */
export interface Ended {
  readonly queue: QueueName;
  readonly id: string;
  readonly state: "processed" | "ignored" | "failed";
  /** The result as JSON, or the error. */
  readonly value: string;
}

/** An unfinished job of a flow. */
export interface Node extends Member {
  readonly parent: Node | undefined;
  readonly ended: readonly Ended[];
}

/** The unfinished jobs of a flow, with parents ahead of their children. */
export interface Flow {
  readonly nodes: Node[];
  /** Set if the flow can't move now. */
  whyStays?: Outcome | undefined;
}

const hasFinished = ({ state }: Member): boolean => ["completed", "failed", "unknown"].includes(state);
const stays = (reason: string): Outcome => ({ code: "flow", message: `its flow stays, because ${reason}` });

/** Tells the jobs of all queues apart. */
export const keyOfMember = ({ side, job }: Pick<Member, "side" | "job">): string => side.backend.toKey(job.id);

/** Reads flows. It keeps one `Side` for each queue. */
export class FlowReader {
  readonly #source: Side;
  readonly #sides = new Map<string, Side>();

  constructor(source: Side) {
    this.#source = source;
  }

  /** Undefined if the job is gone. */
  async read(queue: QueueName, id: string): Promise<Member | undefined> {
    const side = this.#sides.getOrInsertComputed(String(queue), () => sideOf(this.#source, queue));
    const [job, state] = await Promise.all([side.read(id), side.backend.getState(id)]);
    return job && { side, job, state };
  }

  /** The highest unfinished job above a job of the source. */
  async rootOf(id: string): Promise<Member | undefined> {
    const seen = new Set<string>();
    let member = await this.read(queueNameOf(this.#source), id);
    while (member?.job.parentKey && !seen.has(member.job.parentKey)) {
      seen.add(member.job.parentKey);
      const parent = await this.read(...splitKey(this.#source, member.job.parentKey));
      if (parent === undefined || hasFinished(parent)) break;
      member = parent;
    }
    return member && !hasFinished(member) ? member : undefined;
  }

  async flowOf(root: Member): Promise<Flow> {
    const flow: Flow = { nodes: [] };
    const seen = new Set([keyOfMember(root)]);
    for (let level: [Member, Node?][] = [[root]]; level.length > 0 && flow.nodes.length <= jobsMax;) {
      const below = await Promise.all(level.map(([member, parent]) => this.#visit(flow, member, parent, seen)));
      flow.nodes.push(...below.map(({ node }) => node));
      level = below.flatMap(({ node, children }) => children.map((child): [Member, Node] => [child, node]));
    }
    if (flow.nodes.length > jobsMax) flow.whyStays = stays(`it has more than ${jobsMax} unfinished jobs`);
    return flow;
  }

  async #visit(flow: Flow, member: Member, parent: Node | undefined, seen: Set<string>) {
    const { side, job, state } = member;
    const {
      processed = {},
      ignored = {},
      failed = [],
      unprocessed = [],
    } = await side.backend.getDependencies(job.id, {});
    const endedAs = (state: Ended["state"], key: string, value = ""): Ended => {
      const [queue, id] = splitKey(side, key);
      return { queue, id, state, value };
    };
    const ended = [
      ...Object.entries(processed).map(([key, result]) => endedAs("processed", key, JSON.stringify(result))),
      ...Object.entries(ignored).map(([key, error]) => endedAs("ignored", key, String(error))),
      ...failed.map((key) => endedAs("failed", key)),
    ];
    const keys = unprocessed.slice(0, Math.max(0, jobsMax + 1 - seen.size));
    const read = await Promise.all(keys.map((key) => this.read(...splitKey(side, key))));
    const children = read.filter((child, index): child is Member => {
      const isMovable = child !== undefined && !hasFinished(child) && !seen.has(keys[index]!);
      seen.add(keys[index]!);
      if (!isMovable) flow.whyStays ??= stays(`it waits for ${keys[index]}, which has failed or is missing`);
      return isMovable;
    });
    if (keys.length < unprocessed.length) flow.whyStays ??= stays(`it has more than ${jobsMax} unfinished jobs`);
    const whyStays = state === "active" ? await whyActive(side, job) : undefined;
    const hasFollower = job.deduplicationId && (await side.storage.followerOf(job.deduplicationId));
    if (hasFollower || (await side.isNextRun(job)))
      flow.whyStays ??= stays(`a scheduler or a duplicate depends on ${keyOfMember(member)}`);
    flow.whyStays ??= whyStays;
    return { node: { ...member, parent, ended }, children };
  }
}
