/** Typed queues. It is only compiled. Each line after `@ts-expect-error` is a mistake that the compiler must find. */
import { type BackoffOptions, createPeer, json } from "hearsay";
import {
  type AddDefaults,
  type FailedJob,
  type Job,
  type JobInfo,
  openQueue,
  type Queue,
  type QueueJob,
  recoverQueue,
} from "hearsay/queue";

interface Mail {
  to: string;
}

const backoff: BackoffOptions = { initialMs: 1_000 };
const mail = await openQueue<Mail>(await createPeer<{ news: string }>(), "mail");
(await mail.add(json({ to: "ann" }), { backoff })) satisfies string;
mail.work((job: Job<Mail>) => job.json().to);
for await (const job of mail.failed()) job.json().to satisfies string;
// @ts-expect-error
await mail.add(json({ to: 1 }));
// @ts-expect-error
await mail.add({ to: "ann" });
// @ts-expect-error
await mail.add("ann");
// @ts-expect-error
await mail.add(json({ to: "ann" }), { delay: 1 });
// @ts-expect-error
mail.work((job) => job.json().from);

const untyped = await openQueue(await createPeer(), "anything");
for (const payload of ["text", new Uint8Array(1), json([1])]) await untyped.add(payload);
untyped.work((job) => job.json<Mail>().to);
untyped.work((job: Job<Mail>) => job.json().to);
untyped.work((job: QueueJob<Mail>) => job.data.to);
(await untyped.get("a")) satisfies JobInfo<Mail> | undefined;
for await (const job of untyped.list("waiting")) job satisfies JobInfo<Mail>;
for await (const job of untyped.failed()) job satisfies FailedJob<Mail>;
// @ts-expect-error
mail.work((job: Job<{ path: string }>) => job.data.path);
export const runAll = <Data>(queue: Queue<Data>, handler: (job: Job<Data>) => void) => queue.work(handler);
export const find = <Data>(queue: Queue<Data>): Promise<JobInfo<Data> | undefined> => queue.get("a");

const resize = await openQueue<{ path: string }, { width: number }>(await createPeer(), "resize");
resize.work(async (job: QueueJob<{ path: string }>) => ({ width: job.data.path.length }));
resize.work((job) => json({ width: job.data.path.length }));
const id = await resize.addJson({ path: "a.png" }, { keepResultMs: 60_000 });
(await resize.waitFor(id, { signal: AbortSignal.timeout(1) })).width satisfies number;
const defaults: AddDefaults = { attempts: 3, keepResultMs: 60_000 };
await openQueue(await createPeer(), "kept", { defaults });
await openQueue(await createPeer(), "kept", { defaults: { keepResultMs: 60_000 } });
(await resize.get(id))?.result?.width satisfies number | undefined;
(await resize.get(id))?.data.path satisfies string | undefined;
for await (const job of resize.list("completed")) [job.data.path, job.result?.width];
for await (const job of resize.failed()) job.data.path satisfies string;
await resize.listen((event) => event.type === "completed" && event.result?.width);
await resize.setSchedule("logo", { cron: "@daily", data: { path: "logo.png" } });
await untyped.setSchedule("nightly", { cron: "@daily" });
await (await openQueue<void>(await createPeer(), "clean")).setSchedule("nightly", { cron: "@daily" });
await untyped.addJson({ any: "thing" });
mail.work((job) => job.data.to);
(await openQueue<Mail | null, void>(await createPeer(), "void")).work(async (job) => {
  // @ts-expect-error
  job.data.to;
});
export const dataOf = <Data>(job: QueueJob<Data>): Data => job.data;
export const withoutResult: Queue<{ path: string }> = resize;
await recoverQueue(resize);
// @ts-expect-error
resize.work(() => ({ width: "wide" }));
// @ts-expect-error
resize.work(async () => {});
// @ts-expect-error
resize.work(() => json({ width: "wide" }));
// @ts-expect-error
await resize.addJson({ path: 1 });
// @ts-expect-error
(await resize.waitFor(id)).height;
// @ts-expect-error
await resize.setSchedule("logo", { cron: "@daily" });
// @ts-expect-error
await resize.setSchedule("logo", { cron: "@daily", data: { path: 1 } });
untyped.work((job) => job.data.to);
// @ts-expect-error
mail.work((job) => job.data.from);
// @ts-expect-error
(await resize.get(id))?.data.width;
mail.work((job) => dataOf(job).to);
export const sizeOf = (job: JobInfo<Mail>): number => job.data.to.length;
export const run = <Data>(queue: Queue<Data>, use: (data: Data) => void) => queue.work((job) => use(job.data));
