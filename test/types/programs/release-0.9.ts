// Calls and test doubles that compiled with release 0.9.
import * as bullmq from "bullmq";
import { createPeer, createTestNetwork, type PeerOptions, type StorageCode } from "hearsay";
import { createBackendFactory, type DeduplicatedJob, type MoveOptions, moveQueue } from "hearsay/bullmq";
import { configurePeer } from "hearsay/bullmq/register";
import {
  type AddDefaults,
  type DeletionResult,
  deleteQueue,
  type JobHandler,
  type JobInfo,
  openQueue,
  type Queue,
  type QueueEvent,
  type QueueJob,
  type ReplicaStatus,
  type ScheduleDefinition,
  type VoterStatus,
} from "hearsay/queue";

const options: PeerOptions = { dataDir: "data", service: "billing" };
const peer = await createPeer(options);
export const service: string | undefined = peer.service;
configurePeer({ service: "billing" });
createTestNetwork({ service: "billing" });
export const codes: StorageCode[] = ["jobs-left-behind", "majority-lost"];

type Invoice = { cents: number };
type Receipt = { charged: number };

// A table of all defaults.
const defaults: Required<AddDefaults> = {
  attempts: 3,
  backoff: {},
  delayMs: 0,
  headers: {},
  keepResultMs: 60_000,
  maxCrashes: 2,
  priority: 0,
  timeoutMs: 1_000,
};
const invoices = await openQueue<Invoice, Receipt>(peer, "invoices", { defaults });
const id: string = await invoices.addJson({ cents: 250 }, { key: "first", keepResultMs: 1_000 });
export const receipt: Receipt = await invoices.waitFor(id, { waitMs: 1_000, signal: AbortSignal.timeout(2_000) });
// @ts-expect-error
await invoices.addJson({ cents: "250" });

const charge = async (job: QueueJob<Invoice>): Promise<Receipt> => ({ charged: job.data.cents });
const handler: JobHandler<Invoice, Receipt> = (job) => ({ charged: job.json().cents });
invoices.work(charge, { concurrency: 2 });
invoices.work(handler);
invoices.work(({ data }) => ({ charged: data.cents }));
// @ts-expect-error
invoices.work(() => "charged");

const info: JobInfo<Invoice, Receipt> | undefined = await invoices.get("first");
export const amounts: (number | undefined)[] = [info?.result?.charged, (await invoices.get("first"))?.data.cents];
for await (const job of invoices.list("waiting")) amounts.push(job.data.cents);
for await (const job of invoices.failed()) amounts.push(job.data.cents);
await invoices.listen((event: QueueEvent<Receipt>) => {
  if (event.type === "completed") amounts.push(event.result?.charged);
});

const rent: ScheduleDefinition<Invoice> = { cron: "0 3 1 * *", timeZone: "UTC", data: { cents: 900 }, keepResultMs: 1 };
await invoices.setSchedule("rent", rent);
await (await openQueue(peer, "cleanup")).setSchedule("hourly", { everyMs: 3_600_000 });
// @ts-expect-error
await invoices.setSchedule("rent", { everyMs: 3_600_000 });

// Test doubles build these results, so a new member must be optional.
export const invoicesDouble: Queue<Invoice, Receipt> = {
  ...invoices,
  addJson: async ({ cents }) => String(cents),
  waitFor: async () => ({ charged: 0 }),
  setSchedule: async (_name, { data }) => void amounts.push(data.cents),
};
export const deleted: DeletionResult = await deleteQueue(peer, "trial", { waitMs: 1_000 });
export const deleteDouble: typeof deleteQueue = async () => ({ isGone: true });
const [replica] = (await invoices.status()).replicas;
export const seated: ReplicaStatus = { ...replica!, services: ["billing"], awaitsSeat: false };
export const voter: VoterStatus = { id: "1", address: "127.0.0.1:7946", isPresent: true, services: ["billing"] };

const source = new bullmq.Queue("mail", { connection: {} }, bullmq.createRedisBackend);
const target = new bullmq.Queue("mail", { connection: {} }, createBackendFactory(peer));
const moving: MoveOptions = { maxStalledCount: 2 };
const report = await moveQueue(source, target, moving);
export const retryAfterMs: number | undefined = report.isComplete ? undefined : report.retryAfterMs;
export const duplicates: readonly DeduplicatedJob[] = [
  { queue: "source", id: "2", deduplicationId: "reminder", keptId: "1" },
  ...(report.deduplicated ?? []),
];
export const sides: Record<DeduplicatedJob["queue"], unknown> = { source, target };
