/** Code that compiled with release 0.6, and the types that it declared. Don't change it to suit new types. */
import type * as h from "hearsay";
import { type BackendOptions, createBackendFactory } from "hearsay/bullmq";
import { HearsayRunCoordinator } from "hearsay/node-cron";
import type * as q from "hearsay/queue";
import { openQueue } from "hearsay/queue";

/** Any value of a type. */
declare function of<Type>(): Type;
/** Like `let variable: Declared = call`, and `let variable = call; variable = declared`. */
declare function returns<Declared>(): <Result extends Declared>(
  result: Result,
  ...isNarrower: [Declared] extends [Result] ? [] : [never]
) => void;
declare const peer: h.Peer;

// Shutdown.
const task: h.DrainTask = { name: "a" };
const tasks: h.DrainTasks = { tasks: () => [task], backlog: () => 0, onAwait() {} };
returns<() => void>()(peer.onDrain(tasks));
peer.onDrain({ tasks: () => new Set([task]) });
peer.listen("t", () => {}, { awaitOnDrain: false });
returns<() => void>()(peer.answer("t", () => "", { awaitOnDrain: false } satisfies h.AnswerOptions));
export class FakePeer implements Pick<h.Peer, "onDrain"> {
  onDrain(_hook: h.DrainHook | { backlog(): number } | h.DrainTasks): () => void {
    return () => {};
  }
}
export class LoggingCoordinator extends HearsayRunCoordinator {
  override shouldRun(key: string, leaseMs?: number): Promise<boolean> {
    return super.shouldRun(key, leaseMs);
  }
}

// Events.
peer.on("attempt-failed", (event: h.AttemptFailedEvent) => [event.jobId, event.attempt.toFixed(), event.isLast]);
peer.on("queue-trouble", (event: h.QueueTroubleEvent) => [event.queue, event.isResolved, event.message.length]);
peer.on("storage", ({ unsaved }) => unsaved?.jobIds.map((id) => `${unsaved.queue} ${id}`));
export const causes: h.QueueTroubleCause[] = ["missing-copies", "nearly-full", "no-worker", "paused"];

// Queues.
type Mail = { to: string };
const defaults: q.JobDefaults = { attempts: 1, maxCrashes: 1, delayMs: 1, priority: 1, timeoutMs: 1, headers: {} };
const queue = await openQueue<Mail>(peer, "mail", { adoptFrom: "staging", defaults });
const call: q.QueueCallOptions = { waitMs: 1, signal: AbortSignal.abort() };
const state = of<"waiting" | "delayed" | "running" | "completed" | "failed" | "doubtful">();
declare const payload: Parameters<q.Queue<Mail>["add"]>[0];

returns<string>()(await queue.add(payload, { key: "k", replace: true, maxCrashes: 1 }));
returns<q.JobInfo<Mail> | undefined>()(await queue.get("k", call));
returns<boolean>()(await queue.update("k", { payload, delayMs: 1, priority: 1 } satisfies q.JobChanges<Mail>, call));
returns<string[]>()(await queue.logs("k", call));
returns<AsyncGenerator<q.JobInfo<Mail>, void, void>>()(queue.list(state, call));
returns<AsyncGenerator<q.FailedJob<Mail>, void, void>>()(queue.failed({ doubtful: true } satisfies q.FailedOptions));
returns<number>()(await queue.count(state, call));
returns<number>()(await queue.purge(state, { olderThanMs: 1, limit: 1 } satisfies q.PurgeOptions));
returns<q.QueueSettings>()(await queue.settings(call));
returns<boolean>()(await queue.unschedule("s", call));
returns<q.ScheduleInfo[]>()(await queue.schedules(call));
returns<number | undefined>()((await queue.status()).doubtfulJobs);
returns<number | undefined>()((await queue.status()).completedJobs);

const [rateLimit, keepCompleted]: [q.RateLimit, q.Retention] = [
  { max: 1, perMs: 1 },
  { count: 1, ageMs: 1 },
];
await queue.configure({ concurrency: 1, rateLimit, keepCompleted, keepFailed: null } satisfies q.QueueSettingsChanges);
await queue.schedule("s", payload, { cron: "* * * * *", timeZone: "UTC", attempts: 1 } satisfies q.ScheduleOptions);
await queue.schedule("s", payload, { everyMs: 1, ...call });

queue.work(async (job) => {
  returns<string | undefined>()(job.key);
  await Promise.all([job.progress({ percent: 1 }), job.log(job.json().to)]);
  job.postpone(1);
});
returns<() => void>()(
  await queue.listen((event: q.QueueEvent) => {
    if (event.type === "delayed") event.dueAt.toFixed();
    if (event.type === "failed") `${event.id} ${event.key} ${event.error}`.trim();
    if (event.type === "completed") String(event.result);
    if (event.type === "progress") String(event.progress);
  }, call),
);

// Test doubles have only the members of this release.
type QueueMembers =
  | "name"
  | "add"
  | "work"
  | "failed"
  | "retry"
  | "remove"
  | "pause"
  | "resume"
  | "counts"
  | "status"
  | "close"
  | "get"
  | "update"
  | "logs"
  | "list"
  | "count"
  | "purge"
  | "configure"
  | "settings"
  | "schedule"
  | "unschedule"
  | "schedules"
  | "listen";
export const queueDouble: q.Queue<Mail> = of<Pick<q.Queue<Mail>, QueueMembers> & AsyncDisposable>();
export const schedule: q.ScheduleInfo = { name: "s", nextAt: 0 };
export const info: q.JobInfo<Mail> = {
  ...of<Pick<q.JobInfo<Mail>, "payload" | "text" | "json">>(),
  id: "1",
  key: undefined,
  state,
  headers: {},
  priority: 0,
  attempts: 0,
  addedAt: 0,
  dueAt: undefined,
  finishedAt: undefined,
  error: undefined,
  progress: undefined,
  result: undefined,
};

// BullMQ.
const backend: BackendOptions = { store: true, copies: 1, dataDir: "data", maxJobs: 1, maxBytes: 1, adoptFrom: "a" };
returns<import("bullmq").BackendFactory>()(createBackendFactory(peer, backend));
createBackendFactory(peer);
