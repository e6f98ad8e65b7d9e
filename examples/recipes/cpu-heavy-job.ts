/** Runs a computation in a worker thread, so that it does not stall the peer. Ends by itself. */
import { once } from "node:events";
import { availableParallelism, homedir } from "node:os";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { createPeer } from "hearsay";
import { openQueue } from "hearsay/queue";

if (isMainThread) {
  process.env.HEARSAY_DATA_DIR ??= `${homedir()}/demo-data`; // only for this example
  const peer = await createPeer();
  const primes = await openQueue(peer, "primes");
  primes.work(
    async (job) => {
      const thread = new Worker(new URL(import.meta.url), { workerData: job.data });
      try {
        const [count] = await once(thread, "message", { signal: job.signal }); // rejects if the thread throws
        console.log(count, "primes below", job.data);
      } finally {
        await thread.terminate();
      }
    },
    { concurrency: availableParallelism() },
  );

  await primes.listen((event) => event.type === "completed" && peer.drain()); // ends this example
  await primes.addJson(1_000_000, { timeoutMs: 60_000 });
} else {
  let count = 0;
  for (let number = 2; number < workerData; number++) {
    let divisor = 2;
    while (divisor ** 2 <= number && number % divisor !== 0) divisor++;
    if (divisor ** 2 > number) count++;
  }
  parentPort?.postMessage(count);
}
