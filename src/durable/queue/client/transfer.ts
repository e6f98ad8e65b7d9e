/** Reads and writes the items of an export from any process. Their times are on this machine's clock, not on the queue's. */

import { HearsayError } from "../../../peer/api/errors.ts";
import type { Peer } from "../../../peer/api/peer.ts";
import type { Group } from "../group/group.ts";
import { registryOf } from "../local-queues.ts";
import { type Item, shifted } from "../model/export-items.ts";
import type { MissingJobs } from "../model/missing-jobs.ts";
import type { QueueRecord } from "../model/records.ts";
import { type ExportCursor, emptyImportCounts, type ImportCounts } from "../protocol/commands.ts";
import type { LocalQueue, QueueStatus } from "../types.ts";
import type { Client } from "./client.ts";
import { ExportAssembler } from "./export-assembler.ts";
import { importPages } from "./import-pages.ts";
import type { Send } from "./paging.ts";

/** A smaller difference between the clocks is mostly latency, and would only blur the times of the jobs. */
const skewMinMs = 1_000;

/** Reads or writes the pages of one export or import, and converts their times between the two clocks. */
export class Transfer {
  /** The status when the transfer began. */
  readonly status: QueueStatus;
  /** What the leader has confirmed so far. */
  readonly imported: ImportCounts = emptyImportCounts();
  readonly #group: Group;
  readonly #send: Send;
  /** Uses the lane that a leader answers without a quorum. */
  readonly #sendUnconfirmed: Send;
  readonly #skewMs: number;

  /**
   * @param name - a queue that the peer has open
   * @throws HearsayError as a rejection: `timeout`, `closed`
   */
  static async begin(peer: Peer, name: string, waitMs: number): Promise<Transfer> {
    type Endpoint = { client: Client; group: Group; snapshot(): LocalQueue };
    const { client, group } = registryOf<Endpoint>(peer).byName.get(name)!;
    const send: Send = (command, args, records) => client.command(group, command, args, { waitMs, records });
    const sendUnconfirmed: Send = (command, args) => client.command(group, command, args, { waitMs, lane: "status" });
    return new Transfer(group, send, sendUnconfirmed, (await send("status", {})).value!);
  }

  private constructor(
    group: Group,
    send: Send,
    sendUnconfirmed: Send,
    { status, now }: { status: QueueStatus; now: number },
  ) {
    const skewMs = Math.round(now - group.schedule.clockMs());
    this.status = status;
    this.#group = group;
    this.#send = send;
    this.#sendUnconfirmed = sendUnconfirmed;
    this.#skewMs = Math.abs(skewMs) < skewMinMs ? 0 : skewMs;
  }

  /** The largest job that all members of the queue can receive. */
  get jobMaxBytes(): number {
    return this.#group.jobMaxBytes;
  }

  /** Asks the leader whether an export could lack jobs now. */
  async gap(): Promise<MissingJobs | undefined> {
    return (await this.#send("status", { withGap: true })).value!.gap;
  }

  /**
   * All entries and jobs, a page at a time. Each has the state that it had when its page was read.
   *
   * @param onGap - is called before each page whose leader may lack jobs, and may throw to end the export
   * @param isUnconfirmed - reads what the leader has, without waiting for a quorum
   */
  async *read(onGap?: (gap: MissingJobs) => void, isUnconfirmed = false): AsyncGenerator<Item[], void, void> {
    const send = isUnconfirmed ? this.#sendUnconfirmed : this.#send;
    const assembler = new ExportAssembler();
    let after: ExportCursor | undefined;
    do {
      const { value, records = [] } = await send("export", { after });
      const { cursor, gap } = value!;
      if (gap !== undefined) onGap?.(gap);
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
    for await (const records of importPages(this.#onQueueClock(items), this.#group)) await this.#writePage(records);
  }

  async *#onQueueClock(items: AsyncIterable<Item> | Iterable<Item>): AsyncIterable<Item> {
    for await (const item of items) yield shifted(item, this.#skewMs);
  }

  async #writePage(records: readonly QueueRecord[]): Promise<void> {
    const { imported, whyFull } = (await this.#send("import", {}, records)).value!;
    for (const name of Object.keys(this.imported) as (keyof ImportCounts)[]) this.imported[name] += imported[name];
    if (whyFull !== undefined)
      throw new HearsayError("busy", `the queue ${JSON.stringify(this.status.name)} is full: ${whyFull}`);
  }
}
