// The queue benchmark's calls to BullMQ, which are the same for each backend.

export function clientOf({ Queue, Worker }, { connection, retainedJobs }) {
  // `hearsay/queue` keeps no completed jobs either. Nothing listens to `QueueEvents`, which would cost BullMQ extra.
  const removeOnComplete = retainedJobs === undefined ? true : { count: retainedJobs };
  const queue = new Queue("bench", { connection, defaultJobOptions: { removeOnComplete } });
  return {
    open: () => queue.waitUntilReady(),
    add: (data) => queue.add("job", data),
    addBulk: (list) => queue.addBulk(list.map((data) => ({ name: "job", data }))),
    work: (handle, concurrency) =>
      new Worker("bench", async (job) => handle(job.data), { connection, concurrency }).waitUntilReady(),
    stored: () => queue.getJobCountByTypes("waiting", "delayed", "active", "failed"),
  };
}
