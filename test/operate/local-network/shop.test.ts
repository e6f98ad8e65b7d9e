/** The demo may run for days, so its queue must stay small whatever the user does. */
import { expect, test } from "vitest";
import { openQueue, type Queue } from "../../../src/durable/queue/index.ts";
import { createPeer, type Peer } from "../../../src/index.ts";
import {
  failedJobsMax,
  mailQueue,
  placeOrder,
  serveShop,
  setUpShop,
  waitingJobsMax,
} from "../../../src/operate/local-network/demo/shop.ts";
import { addFailedJobs } from "../../support/api/queues.ts";
import { closedAtEnd } from "../../support/cleanup.ts";

/** Its job is neither delayed nor failing. */
const plainOrder = 2;

async function emptyQueue(): Promise<{ peer: Peer; mail: Queue }> {
  const peer = closedAtEnd(await createPeer({ listen: { host: "127.0.0.1" } }));
  peer.on("handler-error", () => {});
  peer.on("storage", () => {});
  return { peer, mail: await openQueue(peer, mailQueue, { store: true, copies: 1 }) };
}

test("a paused queue stops growing", async () => {
  const { peer, mail } = await emptyQueue();
  await mail.pause();
  serveShop(peer, mail);
  for (let i = 0; i < waitingJobsMax + 20; i++) await placeOrder(peer, mail, plainOrder);
  expect((await mail.counts()).waiting).toBe(waitingJobsMax);
});

test("only the latest failed jobs stay", async () => {
  const { peer, mail } = await emptyQueue();
  const payloads = Array.from({ length: failedJobsMax + 5 }, (_, index) => `job ${index}`);
  await addFailedJobs(mail, payloads, "bounced");
  serveShop(peer, mail);
  await Promise.all([placeOrder(peer, mail, plainOrder), placeOrder(peer, mail, plainOrder)]);
  const left: string[] = [];
  for await (const job of mail.failed()) left.push(job.text());
  expect(left).toEqual(payloads.slice(5));
});

test("the shop has a schedule, and keeps a limited number of completed jobs", async () => {
  const { mail } = await emptyQueue();
  await setUpShop(mail);
  expect([await mail.schedules(), await mail.settings()]).toMatchObject([
    [{ name: "digest" }],
    { keepCompleted: { count: 100 } },
  ]);
});
