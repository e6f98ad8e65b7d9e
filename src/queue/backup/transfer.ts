/** Reads and writes whole jobs from any process. Their times are on this machine's clock, not on the queue's. */
import { HearsayError } from "../../api/errors.js";
import type { Peer } from "../../api/peer.js";
import type { Endpoint } from "../endpoint.js";
import { registryOf } from "../local-queues.js";
import type { ImportCounts, LeaderRequest, Reply, WithRecords } from "../messages.js";
import { type JobKey, type QueueRecord, recordBytes } from "../records.js";
import type { QueueStatus } from "../types.js";
import { jobsOf, shifted, type WholeJob } from "./whole-job.js";

/** A smaller difference between the clocks is mostly latency, and would only blur the times of the jobs. */
const skewMinMs = 1_000;

/** One export or import. */
export class Transfer {
  /** The status when the transfer began. */
  readonly status: QueueStatus;
  /** What the leader has confirmed so far. */
  readonly imported: ImportCounts = { added: 0, present: 0, finished: 0 };
  readonly #endpoint: Endpoint;
  readonly #waitMs: number;
  readonly #skewMs: number;

  /**
   * @param name - a queue that the peer has open
   * @throws HearsayError as a rejection: `failed` if the leader is too old; `timeout`, `closed`
   */
  static async begin(peer: Peer, name: string, waitMs: number): Promise<Transfer> {
    const endpoint = registryOf<Endpoint>(peer).byName.get(name)!;
    return new Transfer(endpoint, await capableStatus(endpoint, waitMs), waitMs);
  }

  private constructor(endpoint: Endpoint, { status, now }: Reply, waitMs: number) {
    const skewMs = Math.round(now! - endpoint.group.schedule.clockMs());
    this.status = status!;
    this.#endpoint = endpoint;
    this.#waitMs = waitMs;
    this.#skewMs = Math.abs(skewMs) < skewMinMs ? 0 : skewMs;
  }

  /** The largest job that all members of the queue can receive. */
  get jobMaxBytes(): number {
    return this.#endpoint.group.jobMaxBytes;
  }

  /** All jobs, a page at a time. Each has the state that it had when its page was read. */
  async *read(): AsyncGenerator<WholeJob[], void, void> {
    for (let after: JobKey | undefined; ; ) {
      const { records = [], hasMore } = await this.#call({ op: "export", after });
      const jobs = jobsOf(records);
      yield jobs.map((job) => shifted(job, -this.#skewMs));
      if (!hasMore) return;
      const { producer, seq } = jobs.at(-1)!.record;
      after = { producer, seq };
    }
  }

  /** Adds jobs in order. @throws HearsayError as a rejection: `busy` if the queue is full; `timeout`, `closed` */
  async write(jobs: AsyncIterable<WholeJob> | Iterable<WholeJob>): Promise<void> {
    let page: QueueRecord[] = [];
    let pageBytes = 0;
    for await (const job of jobs) {
      const { record, state } = shifted(job, this.#skewMs);
      const bytes = recordBytes(record) + (state === undefined ? 0 : recordBytes(state));
      if (page.length > 0 && pageBytes + bytes > this.#endpoint.group.pageBytes) {
        await this.#writePage({ records: page });
        page = [];
        pageBytes = 0;
      }
      page.push(record);
      if (state !== undefined) page.push(state);
      pageBytes += bytes;
    }
    if (page.length > 0) await this.#writePage({ records: page });
  }

  async #writePage(page: WithRecords): Promise<void> {
    const { imported, reason } = await this.#call({ op: "import", ...page });
    for (const name of ["added", "present", "finished"] as const) this.imported[name] += imported![name];
    if (reason !== undefined)
      throw new HearsayError("busy", `the queue ${JSON.stringify(this.status.name)} is full: ${reason}`);
  }

  async #call(request: LeaderRequest): Promise<Reply> {
    try {
      return await this.#endpoint.client.call(this, request, { waitMs: this.#waitMs });
    } catch (error) {
      // An old replica that has taken over meanwhile refuses the request without a reason.
      const hasNewLeader = (this.#endpoint.group.leader?.id ?? this.status.leader) !== this.status.leader;
      if (hasNewLeader) await capableStatus(this.#endpoint, this.#waitMs);
      throw error;
    }
  }
}

async function capableStatus({ client, group }: Endpoint, waitMs: number): Promise<Reply> {
  const reply = await client.call(group, { op: "status" }, { waitMs });
  if (reply.canTransfer) return reply;
  throw new HearsayError(
    "failed",
    `the leader of the queue ${JSON.stringify(group.queue)} runs release 0.5, which cannot export or import: upgrade its replicas first`,
  );
}
