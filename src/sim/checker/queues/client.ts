/** The calling side of the queue's application. It records each call and its outcome. */
import { doubtfulError } from "../../../queue/records.js";
import type { Queue } from "../../../queue/types.js";
import { type Host, labelOf, rejectionOf } from "../host.js";
import type { FailedEntry, Result } from "../lines.js";
import { encode } from "../payloads.js";
import type { Call, Stages } from "../plan.js";

/** The options of `add` that decide on retries. The defaults keep runs short. */
export function retriesOf({ attempts = 5, backoffMs = 200 }: Call): {
  attempts: number;
  backoff: { initialMs: number; maxMs: number };
} {
  return { attempts, backoff: { initialMs: backoffMs, maxMs: 4 * backoffMs } };
}

/** Makes the calls of one process. */
export class QueueClient {
  readonly #queue: Queue;
  readonly #host: Host;
  readonly #replaceWorker: () => void;
  readonly #added: string[] = [];
  #count = 0;
  #isStopped = false;

  constructor(queue: Queue, host: Host, replaceWorker: () => void) {
    this.#queue = queue;
    this.#host = host;
    this.#replaceWorker = replaceWorker;
  }

  /** An application stops its own sources of work before it shuts down. */
  stop(): void {
    this.#isStopped = true;
  }

  async run(stages: Stages): Promise<void> {
    for (const stage of stages)
      await Promise.all(stage.flatMap((plan) => Array.from({ length: plan.times ?? 1 }, () => this.#address(plan))));
  }

  async #address(plan: Call): Promise<unknown> {
    if (plan.kind === "remove") return this.#added.length > 0 && this.#call(plan, this.#added.pop());
    if (plan.kind !== "retry") return this.#call(plan);
    const { failed = [] } = await this.#call({ kind: "failed" });
    return Promise.all(failed.filter(({ isDoubtful }) => !isDoubtful).map(({ job }) => this.#call(plan, job)));
  }

  async #call(plan: Call, job?: string): Promise<Result> {
    if (this.#isStopped) return {};
    const call = `${this.#host.number}.${++this.#count}`;
    this.#host.record({ event: "called", call, plan, job });
    try {
      const result = await this.#invoke(call, plan, job);
      this.#host.record({ event: "settled", call, code: "resolved", ...result });
      return result;
    } catch (error) {
      this.#host.record({ event: "settled", call, ...rejectionOf(error) });
      return {};
    }
  }

  /** Release 0.5 has one list, in which only the error marks a doubtful job. */
  async #listFailed(): Promise<FailedEntry[]> {
    const isOlder = this.#host.release !== undefined;
    const failed: FailedEntry[] = [];
    for (const options of isOlder ? [{}] : [{}, { doubtful: true }]) {
      for await (const job of this.#queue.failed(options)) {
        const { id, attempts, error } = job;
        const isDoubtful = isOlder ? error === doubtfulError : "doubtful" in options;
        failed.push({ job: id, call: labelOf(this.#host, job).id, attempts, error, ...(isDoubtful && { isDoubtful }) });
      }
    }
    return failed;
  }

  async #invoke(id: string, plan: Call, target: string | undefined): Promise<Result> {
    const queue = this.#queue;
    const { kind, bytes, delayMs, priority, dedupeKey, timeoutMs, ...script } = plan;
    switch (kind) {
      case "add": {
        const { payload, headers } = encode({ ...script, id }, bytes);
        const job = await queue.add(payload, { ...retriesOf(plan), headers, delayMs, priority, dedupeKey, timeoutMs });
        this.#added.push(job);
        return { job };
      }
      case "retry":
      case "remove":
        return { isFound: await queue[kind](target!) };
      case "pause":
      case "resume":
        await queue[kind]();
        return {};
      case "failed":
        return { failed: await this.#listFailed() };
      case "reload":
        this.#replaceWorker();
        return {};
      default:
        throw new Error(`a plan with a queue can't call ${kind}`);
    }
  }
}
