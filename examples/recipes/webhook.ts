/** Delivers a webhook with retries, to a server that fails at first. Ends by itself. */
import { once } from "node:events";
import { createServer } from "node:http";
import { homedir } from "node:os";
import { AnswerError, createPeer } from "hearsay";
import { openQueue } from "hearsay/queue";

// The customer's server fails, then limits the rate, and then accepts.
const statuses = [503, 429, 200];
const customer = createServer((_, response) => {
  response.writeHead(statuses.shift() ?? 200, { "retry-after": "1" }).end();
});
await once(customer.listen(0, "127.0.0.1"), "listening");
const url = `http://127.0.0.1:${Object(customer.address()).port}/orders`;

process.env.HEARSAY_DATA_DIR ??= `${homedir()}/demo-data`; // only for this example
const peer = await createPeer();
const webhooks = await openQueue(peer, "webhooks", {
  defaults: { attempts: 30, backoff: { initialMs: 1_000, maxMs: 3_600_000 }, timeoutMs: 10_000 },
});

webhooks.work(
  async (job) => {
    const { status, ok, headers, body } = await fetch(job.headers.url!, {
      method: "POST",
      headers: { "content-type": "application/json", "idempotency-key": job.id },
      body: job.text(),
      redirect: "manual",
      signal: job.signal,
    });
    await body?.cancel(); // frees the connection
    console.log(`attempt ${job.attempt}: ${status}`);

    const seconds = Number(headers.get("retry-after"));
    if (status === 429 && seconds > 0) return job.postpone(Math.min(seconds, 3_600) * 1_000);
    if (status === 408 || status === 429 || status >= 500) throw new Error(`HTTP ${status}`);
    if (!ok) throw new AnswerError("refused", `HTTP ${status}`);
  },
  { concurrency: 20 },
);

// This ends the example.
await webhooks.listen((event) => event.type === "completed" && customer.close(() => peer.drain()));
await webhooks.addJson({ order: 42 }, { headers: { url } });
