// Calls and test doubles that compiled with release 0.7.
import { createPeer, type StorageEvent } from "hearsay";
import { type EvictedJobs, type JobInfo, type JobName, openQueue, type Queue } from "hearsay/queue";

const queue = await openQueue(await createPeer({ dataDir: "data" }), "mail");
const names: JobName[] = ["welcome", { id: "1" }, { key: "welcome" }];
export const promoted: boolean[] = await Promise.all(names.map((name) => queue.promote(name)));
export const run: string | undefined = await queue.runSchedule("nightly");
export const evicted: EvictedJobs | undefined = (await queue.status()).evicted;

// An untyped parameter was a string in 0.6. Only `any` would be both that and a `JobName`, and it breaks these doubles.
const jobs = new Map<string, JobInfo>();
export const double: Partial<Queue> = {
  async get(job) {
    if (typeof job === "string") return jobs.get(job);
    if ("id" in job) return jobs.get(job.id);
    if ("key" in job) return jobs.get(job.key);
    return job satisfies never;
  },
  remove: async (job) => typeof job !== "string" && "key" in job && job.key.split(",").some((key) => jobs.delete(key)),
};

// The doubles of 0.6 that declare their parameter compile in both releases.
export const declared: Partial<Queue> = {
  get: async (id: string) => jobs.get(id),
  remove: async (id: string) => jobs.delete(id),
};

export const storageEvent: StorageEvent = { type: "storage", path: "", message: "the disk is full" };
