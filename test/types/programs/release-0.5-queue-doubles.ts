// Test doubles and assignments that compiled with release 0.5, whose queues had fewer methods.
import type { Job, Queue } from "hearsay/queue";

type Mail = { to: string };
type Released =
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
  | "close";

declare const queueDouble: Pick<Queue<Mail>, Released> & AsyncDisposable;
declare const jobDouble: Omit<Job<Mail>, "key" | "progress" | "log" | "postpone">;

export const mail: Queue<Mail> = queueDouble;
export const job: Job<Mail> = jobDouble;
export const anyJob: Job = job;
