/** Fills queue files, and reads their bytes as a replica would. */

import type { Endpoint } from "../../../../src/durable/queue/endpoint/endpoint.ts";
import { asFileBytes, type FileBytes } from "../../../../src/durable/queue/file/file-bytes.ts";
import { recordsInPage } from "../../../../src/durable/queue/file/load.ts";
import { readHead } from "../../../../src/durable/queue/file/read-head.ts";
import { readPages } from "../../../../src/durable/queue/file/read-pages.ts";
import { registryOf } from "../../../../src/durable/queue/local-queues.ts";
import type { JobRecord, QueueRecord } from "../../../../src/durable/queue/model/records.ts";
import { jobOf } from "../../../../src/durable/queue/options.ts";
import type { Peer } from "../../../../src/index.ts";

export async function readContent(content: Uint8Array | FileBytes) {
  const file = asFileBytes(content);
  const head = await readHead(file);
  const records: QueueRecord[] = [];
  const condition = await readPages(file, head.marker, (page) => records.push(...recordsInPage(page, head)));
  await file.close();
  const payloads = records.flatMap((record) => (record.type === "job" ? record.payload : []));
  return { head, records, payloads, condition };
}

/** Adds jobs as one group, as BullMQ's `addBulk` does. */
export function addBulk(peer: Peer, payloads: string[]) {
  const { client, group } = registryOf<Endpoint>(peer).byName.get("mail")!;
  const jobs = payloads.map((payload) => jobOf(group.self, payload, {}, group.jobMaxBytes));
  return client.addBulk({}, jobs, () => {});
}

export function jobRecord(seq: number, payload: string): JobRecord {
  return {
    type: "job",
    producer: "p-1-1",
    seq,
    addedAt: 1,
    dueAt: 1,
    priority: 0,
    dedupeKey: "",
    settings: "",
    payload,
  };
}
