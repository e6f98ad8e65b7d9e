// Test doubles and assignments that compiled with release 0.8, whose queues had no types for results.
import type { FailedJob, Job, JobHandler, JobInfo, openQueue, Queue, QueueEvent } from "hearsay/queue";

type Mail = { to: string };
type Released = Omit<Queue<Mail>, "addJson" | "waitFor" | "setSchedule">;

declare const released: Released;
declare const store: (payload: Uint8Array, everyMs?: number) => void;
declare const job: Job<Mail>;
declare const failed: FailedJob<Mail>;
declare const info: Omit<JobInfo<Mail>, "result">;
declare const anything: unknown;

export const handlers: JobHandler<Mail>[] = [() => anything, () => {}, async (one) => one.json().to];
export const mail: Queue<Mail> = {
  ...released,
  add: async (payload) => String(store(payload)),
  schedule: async (_name, payload, options) => store(payload, options.everyMs),
  work(handler) {
    handler(job);
    return () => {};
  },
  get: async () => ({ ...info, result: anything }),
  async *failed() {
    yield failed;
  },
  async listen(listener: (event: QueueEvent) => void) {
    listener({ type: "completed", id: "1", key: undefined, result: anything });
    return () => {};
  },
};
declare const untyped: Queue;
untyped.work((one: Job<Mail>) => one.json().to);
mail.work((one: Job<Mail & { cc: string }>) => one.json().cc);
export const narrowed: JobInfo<Mail> | undefined = await untyped.get("1");
export const openDouble: typeof openQueue = async <Value>() => ({}) as Queue<Value>;
export const wrap = <Value>(queue: Queue<Value>, handler: (job: Job<Value>) => unknown): Queue<Value> => {
  queue.work(handler);
  return queue;
};
