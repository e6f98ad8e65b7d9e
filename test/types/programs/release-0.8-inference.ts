// Generic helpers that inferred the type of a job's payload with release 0.8.
import type { FailedJob, Job, JobHandler, JobInfo, Queue } from "hearsay/queue";

export interface Mail {
  to: string;
}
declare const mail: Queue<Mail>;

const stored = <Value>(job: JobInfo<Value>) => job.json();
const failed = <Value>(job: FailedJob<Value>) => job.json();
const running = <Value>(job: Job<Value>) => job.json();
declare function all<Value>(jobs: AsyncIterable<JobInfo<Value>>): Value[];
declare function either<Value>(job: JobInfo<Value> | FailedJob<Value> | undefined): Value;
declare function logged<Value>(handler: JobHandler<Value>): JobHandler<Value>;
declare function payloadOf<Value>(queue: Queue<Value>): Value;

const found = (await mail.get("1"))!;
stored(found).to.length;
// @ts-expect-error
stored(found).from;
[found].map(stored)[0]?.to.length;
either(await mail.get("1")).to.length;
all(mail.list("waiting"))[0]?.to.length;
payloadOf(mail).to.length;
for await (const job of mail.failed()) failed(job).to.length + either(job).to.length;
mail.work((job) => running(job).to.length);
mail.work(logged((job) => job.json().to.length));

export const generic = async <Value>(queue: Queue<Value>): Promise<Value> => {
  const value = stored((await queue.get("1"))!);
  return value;
};
type ValueOf<Some> = Some extends JobInfo<infer Value> ? Value : never;
(null as unknown as ValueOf<typeof found>).to.length;
type RunningValueOf<Some> = Some extends Job<infer Value> ? Value : never;
mail.work((job) => (null as unknown as RunningValueOf<typeof job>).to.length);

// `text` is still an ordinary method.
const { text } = found;
export const texts: (() => string)[] = [text, found.text.bind(found), () => text(), () => text.call(undefined)];
export const mock: Pick<JobInfo<Mail>, "text"> = { text: () => "" };
mock.text();

// A test double reads its own members.
export const doubles: [Pick<Job, "id" | "text">, Pick<JobInfo<Mail>, "id" | "text">] = [
  {
    id: "1",
    text() {
      return this.id;
    },
  },
  {
    id: "2",
    text() {
      return this.id;
    },
  },
];
