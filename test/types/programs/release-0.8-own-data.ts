// Programs that compiled with release 0.8, whose jobs had no `data`.
import { createPeer } from "hearsay";
import { type FailedJob, type Job, type JobHandler, type JobInfo, openQueue, type Queue } from "hearsay/queue";

type Mail = { to: string };
type Parsed = { at: Date };

declare const job: Job<Mail>;
declare const info: JobInfo<Mail>;
declare const failed: FailedJob<Mail>;
const mail = await openQueue<Mail>(await createPeer(), "mail");
const untyped = await openQueue(await createPeer(), "untyped");

// Types with their own data.
interface ParsedJob extends Job<Mail> {
  data: Parsed;
}
interface LazyJob extends Job<Mail> {
  data?: Parsed;
}
export interface ParsedInfo extends JobInfo<Mail> {
  data: Parsed;
}
export interface GenericJob<Data> extends Job {
  data: Data;
}
export class Failure implements Pick<FailedJob<Mail>, keyof FailedJob & ("id" | "data")> {
  id = "1";
  protected data = new Date();
}
export const weak: { id: string; data?: string }[] = [job, info, failed];
export const either = (one: Job<Mail> | { data: Parsed }) => ("data" in one ? one.data.at : one.json().to);

// Jobs that the queue hands out, used as those types.
mail.work((one: LazyJob) => (one.data ??= { at: new Date() }));
mail.work((one) => {
  (one as ParsedJob).data = { at: new Date() };
  (one as LazyJob).data ??= { at: new Date() };
  (one as Job & { data: string }).data.length;
  Object.assign(one, { data: 5 }).data.toFixed();
  return { ...one, data: one.text() }.data.length;
});
untyped.work((one) => {
  const own: Job & { data?: Uint8Array } = one;
  own.data ??= one.payload;
});
((await mail.get("1")) as ParsedInfo).data.at;
for await (const one of mail.list("waiting")) (one as ParsedInfo).data.at;
for await (const one of mail.failed()) (one as FailedJob & { data: string }).data.length;

// Unrelated payload types.
export const others: [Job<Parsed>, JobInfo<Parsed>, FailedJob<Parsed>] = [job, info, failed];
export const other = job as Job<Parsed>;
export const handlers: Record<string, JobHandler> = {
  mail: (one: Job<Mail>) => one.json().to,
  parsed: (one: Job<Parsed>) => one.json().at,
};
mail.work((one: Job<Parsed>) => one.json().at);
mail.work((one): Job<Parsed> => one);
export const otherInfo: JobInfo<Parsed> | undefined = await mail.get("1");
export const work = <Value>(queue: Queue, handler: JobHandler<Value>) => queue.work(handler);

// Mapped types and mocks.
type HasData<Type> = "data" extends keyof Type ? true : false;
export const noKeys: HasData<Job> | HasData<JobInfo> | HasData<FailedJob> = false satisfies HasData<
  Job & JobInfo & FailedJob
>;
export const partial: Partial<Job<Mail>> = {} as Job;
export const omitted: Omit<Job<Parsed>, "signal"> = job;
export const mock = { id: "1", data: "raw", json: job.json } as Pick<Job<Mail>, "id" | "json"> as Job<Mail>;
export const literal = { id: "1", json: () => ({ to: "ann" }) } as Job<Mail>;
declare const parsedJob: ParsedJob;
declare const registered: JobHandler<Mail>[];
registered[0]?.(parsedJob);
(undefined as unknown as Parameters<typeof mail.work>[0])(parsedJob);
export const double: Pick<Queue<Mail>, "work"> = {
  work(handler, options) {
    registered.push(handler);
    handler(job);
    mail.work(handler, options);
    return () => {};
  },
};
export const wrapped: Queue<Mail>["work"] = (...args) => mail.work(...args);
