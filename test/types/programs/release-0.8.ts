// Calls and test doubles that compiled with release 0.8.
import * as bullmq from "bullmq";
import { createPeer, type StorageCode, type StorageEvent } from "hearsay";
import {
  createBackendFactory,
  type MovableQueue,
  type MoveOptions,
  type MoveProgress,
  type MoveReport,
  moveQueue,
  type SkippedItem,
} from "hearsay/bullmq";
import { registerBackend } from "hearsay/bullmq/register";
import {
  type JobDefaults,
  openQueue,
  type RecoveryOptions,
  type RecoveryResult,
  recoverQueue,
  type VoterStatus,
  type VotingStatus,
} from "hearsay/queue";

const peer = await createPeer({ dataDir: "data" });
const codes: (StorageCode | undefined)[] = ["file-damaged", "jobs-at-risk", "release-too-old"];
peer.on("storage", ({ code }) => codes.push(code));
export const storageEvent: StorageEvent = { type: "storage", code: "file-torn", path: "", message: "" };

const queue = await openQueue<{ to: string }>(peer, "mail");
const status = await queue.status();
export const limitedBy: "container" | "heap" | undefined = status.limitedBy;
export const ownUsage: number | undefined = status.ownUsage;
export const damaged: (readonly string[] | undefined)[] = status.replicas.map(({ damagedFiles }) => damagedFiles);
export const durationMs: number | undefined = (await queue.get("welcome"))?.durationMs;

// A table of all defaults.
const defaults: Required<JobDefaults> = {
  attempts: 3,
  backoff: {},
  delayMs: 0,
  headers: {},
  maxCrashes: 2,
  priority: 0,
  timeoutMs: 1_000,
};
export const defaultNames: Record<keyof JobDefaults, unknown> = { ...defaults } as Record<
  "attempts" | "backoff" | "delayMs" | "headers" | "maxCrashes" | "priority" | "timeoutMs",
  unknown
>;
await (await openQueue(peer, "news", { defaults })).add("hello", defaults);

const recovery: RecoveryOptions = { copies: 1, waitMs: 1_000, signal: AbortSignal.timeout(2_000) };
export const recovered: RecoveryResult[] = [await recoverQueue(queue), await recoverQueue(queue, recovery)];
// @ts-expect-error
await recoverQueue("mail");

// Test doubles build these results, so a new member must be optional.
const voter: VoterStatus = { id: "1", address: "127.0.0.1:7946", isPresent: false };
const voting: VotingStatus = { voters: [voter], needsMajority: true, hasMajority: false, failuresTolerated: 0 };
export const votings: (VotingStatus | undefined)[] = [voting, status.voting];
export const recoverDouble: typeof recoverQueue = async (_queue, options) => ({
  missing: [{ ...voter, error: "the disk is full" }],
  voters: [],
  copies: options?.copies ?? 2,
  missingReplicas: 0,
});

registerBackend();
registerBackend(bullmq);
const source: MovableQueue = new bullmq.Queue("mail", { connection: {} }, bullmq.createRedisBackend);
const target = new bullmq.Queue("mail", { connection: {} }, createBackendFactory(peer));
const progress: MoveProgress[] = [{ moved: 0, total: 1 }];
const moving: MoveOptions = { signal: AbortSignal.timeout(1_000), onProgress: (one) => progress.push(one) };
export const reports: MoveReport[] = [await moveQueue(source, target), await moveQueue(target, source, moving)];

const skipped: SkippedItem = { kind: "job", id: "1", code: "id-taken", message: "" };
export const needsAttention: Record<SkippedItem["code"], boolean> = {
  flow: true,
  "id-taken": true,
  refused: true,
  started: false,
  "no-next-run": false,
  scheduler: true,
};
export const moveDouble: typeof moveQueue = async () => ({
  moved: { jobs: 0, schedulers: 0 },
  left: {
    waiting: 0,
    prioritized: 0,
    delayed: 0,
    active: 0,
    "waiting-children": 0,
    completed: 0,
    failed: 0,
    schedulers: 0,
  },
  skipped: [skipped],
});
