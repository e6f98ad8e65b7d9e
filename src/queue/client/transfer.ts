/** Reads and writes the items of an export from any process. Their times are on this machine's clock, not on the queue's. */
import { HearsayError } from "../../api/errors.js";
import type { Peer } from "../../api/peer.js";
import type { Endpoint } from "../endpoint.js";
import { emptyCounts } from "../leader/commands/importer.js";
import { registryOf } from "../local-queues.js";
import { type Item, shifted } from "../model/export-items.js";
import type { ExportCursor, ImportCounts, LeaderRequest, Reply, WithRecords } from "../protocol/messages.js";
import type { QueueStatus } from "../types.js";
import { errorOf } from "./client.js";
import { ExportAssembler } from "./export-assembler.js";
import { importPages } from "./import-pages.js";

/** A smaller difference between the clocks is mostly latency, and would only blur the times of the jobs. */
const skewMinMs = 1_000;

/** One export or import. */
export class Transfer {
  /** The status when the transfer began. */
  readonly status: QueueStatus;
  /** What the leader has confirmed so far. */
  readonly imported: ImportCounts = emptyCounts();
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

  /** All entries and jobs, a page at a time. Each has the state that it had when its page was read. */
  async *read(): AsyncGenerator<Item[], void, void> {
    const assembler = new ExportAssembler();
    let after: ExportCursor | undefined;
    do {
      const { records = [], cursor } = await this.#call({ op: "export", after });
      yield Array.from(assembler.take(records, cursor === undefined), (item) => shifted(item, -this.#skewMs));
      after = cursor;
    } while (after !== undefined);
  }

  /**
   * Adds items, which the caller must have validated. A schedule must come before its next run.
   *
   * @throws HearsayError as a rejection: `busy` if the queue is full; `failed` if a replica is too old; `timeout`, `closed`
   */
  async write(items: AsyncIterable<Item> | Iterable<Item>): Promise<void> {
    for await (const records of importPages(this.#onQueueClock(items), this.#endpoint.group))
      await this.#writePage({ records });
  }

  async *#onQueueClock(items: AsyncIterable<Item> | Iterable<Item>): AsyncIterable<Item> {
    for await (const item of items) yield shifted(item, this.#skewMs);
  }

  async #writePage(page: WithRecords): Promise<void> {
    const { imported, reason, outdated } = await this.#call({ op: "import", ...page });
    for (const name of Object.keys(this.imported) as (keyof ImportCounts)[]) this.imported[name] += imported![name];
    if (outdated !== undefined) throw errorOf(this.status.name, { refusal: "failed", reason: outdated });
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
