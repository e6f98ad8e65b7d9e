/** The part of the application that adds, runs and reads flows. It records what BullMQ's own API shows. */
import type { BackendFactory, FlowJob, FlowProducer, Job, JobsOptions, Queue } from "bullmq";
import { type Host, rejectionOf } from "../common/host.ts";
import type { Entry } from "../common/lines.ts";
import { nodesOf } from "./flow-plan.ts";
import type { Answer, FlowView, Request } from "./operations.ts";
import type { FlowNode } from "./plan.ts";
import type { VirtualBullmq } from "./virtual-bullmq.ts";

/** The queues that flows span. */
export const flowQueues = ["jobs", "parts"] as const;

const readsMax = 20;

type Data = { readonly node: FlowNode; readonly padding: string };

const idOf = (key: string): string => key.slice(key.lastIndexOf(":") + 1);

function optionsOf({ id, fails, removeOnComplete = false }: FlowNode): JobsOptions {
  const rule = fails && (fails === "fail" ? { failParentOnFailure: true } : { ignoreDependencyOnFailure: true });
  // A stack trace has the paths of this machine, and its size would change the run.
  return { jobId: id, removeOnComplete, stackTraceLimit: 0, ...rule };
}

const dataOf = (node: FlowNode): Data => ({ node, padding: "x".repeat(node.bytes ?? 0) });

function flowOf(node: FlowNode): FlowJob {
  const children = node.addsChildren ? [] : node.children.map(flowOf);
  return { name: node.id, queueName: node.queue, data: dataOf(node), opts: optionsOf(node), children } as FlowJob;
}

async function viewOf(job: Job): Promise<FlowView> {
  const { processed = {}, ignored = {}, failed = [], unprocessed = [] } = await job.getDependencies();
  return {
    results: Object.fromEntries(Object.entries(processed).map(([key, result]) => [idOf(key), result])),
    failures: [...Object.keys(ignored), ...failed].map(idOf),
    unprocessed: unprocessed.map(idOf),
  };
}

/** The flows of one process. */
export class FlowApp {
  /** They emit the errors of the backend. */
  readonly emitters: NodeJS.EventEmitter[];
  readonly #host: Host;
  readonly #bullmq: VirtualBullmq;
  readonly #producer: FlowProducer;
  readonly #queues: Readonly<Record<FlowNode["queue"], Queue>>;
  #count = 0;

  constructor(host: Host, bullmq: VirtualBullmq, factory: BackendFactory) {
    const [jobs, parts] = flowQueues.map(
      (name) => new bullmq.Queue(name, { connection: {} }, factory) as unknown as Queue,
    );
    this.#host = host;
    this.#bullmq = bullmq;
    this.#producer = new bullmq.FlowProducer({ connection: {} }, factory) as FlowProducer;
    this.#queues = { jobs: jobs!, parts: parts! };
    this.emitters = [jobs!, parts!, this.#producer];
  }

  add(flow: FlowNode): Promise<Answer> {
    return this.#record({ kind: "addFlow", key: flow.id, flow }, () =>
      this.#producer.add(flowOf(flow)).then(() => ({})),
    );
  }

  /** Reads all jobs of a flow, once they have finished or have had ample time for that. */
  read(flow: FlowNode): Promise<Answer> {
    return this.#record({ kind: "readFlow", key: flow.id }, async () => {
      for (let [reads, wasAtRest] = [1, false]; ; reads++) {
        const jobs: Record<string, FlowView> = {};
        for (const { id, queue } of nodesOf(flow)) {
          const job = await this.#queues[queue].getJob(id);
          if (job) jobs[id] = { ...(await viewOf(job)), state: await job.getState(), result: job.returnvalue };
        }
        // A job may finish between the calls that read it, so only the following read counts.
        const isAtRest = Object.values(jobs).every(({ state }) => state === "completed" || state === "failed");
        if ((wasAtRest && isAtRest) || reads === readsMax) return { jobs };
        wasAtRest = isAtRest;
        await this.#host.sleep(1_000);
      }
    });
  }

  async process(job: Job<Data>): Promise<string> {
    const { id, children, addsChildren, fails, waitMs } = job.data.node;
    if (addsChildren) await this.#addChildren(job);
    if (children.length > 0)
      await this.#record({ kind: "runParent", key: id }, async () => ({ jobs: { [id]: await viewOf(job) } }));
    if (waitMs > 0) await this.#host.sleep(waitMs);
    if (fails !== undefined) throw new Error("scripted error");
    return `${this.#host.number}/${++this.#count}`;
  }

  /** An earlier attempt may have added some of the children, and an `add` that times out may still take effect. */
  async #addChildren(job: Job<Data>): Promise<void> {
    const parent = { id: job.id!, queue: job.queueQualifiedName };
    const { results, failures, unprocessed } = await viewOf(job);
    const known = [...Object.keys(results), ...failures, ...unprocessed];
    for (const child of job.data.node.children) {
      const options = { ...optionsOf(child), removeOnComplete: false, parent };
      for (let isAdded = known.includes(child.id); !isAdded;)
        isAdded = await this.#queues[child.queue].add(child.id, dataOf(child), options).then(
          () => true,
          (error) => (error.code === "timeout" ? false : this.#host.sleep(3_600_000).then(() => false)),
        );
    }
    if (await job.moveToWaitingChildren(job.token!)) throw new this.#bullmq.WaitingChildrenError();
  }

  async #record(request: Request, call: () => Promise<Answer>): Promise<Answer> {
    const id = `${this.#host.number}.f${++this.#count}`;
    const settle = (outcome: object): void => this.#host.record({ event: "settled", call: id, ...outcome } as Entry);
    this.#host.record({ event: "called", call: id, plan: request } as Entry);
    try {
      const answer = await call();
      settle({ code: "resolved", answer });
      return answer;
    } catch (error) {
      settle(rejectionOf(error));
      throw error;
    }
  }
}
