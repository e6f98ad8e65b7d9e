/** The application of the demo: a shop that requests a price for each order, and mails the customer through a queue. */
import { setTimeout as sleep } from "node:timers/promises";
import type { AddOptions, Job, Queue } from "../../../durable/queue/index.ts";
import { json } from "../../../peer/api/messages/payload.ts";
import type { Peer } from "../../../peer/api/peer.ts";

/** The topic of the shop's requests. */
export const priceTopic = "price";
/** The name of the shop's queue. */
export const mailQueue = "mail";
/** The shop adds no job while this many are waiting, so that a paused queue does not fill up. */
export const waitingJobsMax = 200;
/** Failed jobs stay until somebody removes them, so the shop keeps only this many. */
export const failedJobsMax = 10;

/** The shop keeps this many completed jobs. */
export const completedJobsMax = 100;

/** The timeout of each call. It is long enough for a failover. */
const waitMs = 10_000;
/** A mail takes this long, so that a few jobs are running whenever the dashboard looks. */
const sendingMs = 1_500;
const reminderDelayMs = 20_000;
const retries: AddOptions = { attempts: 3, backoff: { initialMs: 500, maxMs: 2_000 } };
const digestIntervalMs = 15_000;
const unknownDomain = "@example.invalid";
const plannedFailure = "unknown recipient (the demo fails this job on purpose)";

/** Makes a peer a responder and a worker of the shop, until it ends. */
export function serveShop(peer: Peer, mail: Queue): void {
  peer.answer(priceTopic, () => "19.90");
  mail.work(sendMail, { concurrency: 8 });
}

/** Stores the retention and the schedule of the shop. @throws HearsayError as a rejection */
export async function setUpShop(mail: Queue): Promise<void> {
  await mail.configure({ keepCompleted: { count: completedJobsMax } }, { waitMs });
  const payload = json({ to: "team@example.com", subject: "digest" });
  await mail.schedule("digest", payload, { ...retries, everyMs: digestIntervalMs, waitMs });
}

/**
 * Requests a price, and adds a job. Every fifth job is delayed, and every twenty-fifth fails.
 *
 * @param order - counts from 1
 * @throws HearsayError as a rejection, if a fault prevents one of the calls
 */
export async function placeOrder(peer: Peer, mail: Queue, order: number): Promise<void> {
  const answer = await peer.request(priceTopic, json({ order }), { timeoutMs: waitMs });
  const { waiting, failed } = await mail.counts({ waitMs });
  if (failed > failedJobsMax) await removeOldFailures(mail);
  if (waiting >= waitingJobsMax) return;
  const to = `customer-${order}${order % 25 === 1 ? unknownDomain : "@example.com"}`;
  const isReminder = order % 5 === 0;
  const payload = json({ to, subject: isReminder ? "reminder" : "invoice", price: answer.text() });
  await mail.add(payload, { ...retries, delayMs: isReminder ? reminderDelayMs : 0, waitMs });
}

/** Whether a warning is about a job that the shop fails on purpose. */
export function isPlannedFailure(warning: string): boolean {
  return warning.includes(plannedFailure);
}

async function sendMail(job: Job): Promise<{ accepted: boolean }> {
  void job.log(`attempt ${job.attempt}: connecting to the mail server`);
  // Users can add jobs of their own, so the payload need not be JSON.
  if (Buffer.from(job.payload).includes(unknownDomain)) throw new Error(plannedFailure);
  await sleep(sendingMs, undefined, { ref: false });
  return { accepted: true };
}

async function removeOldFailures(mail: Queue): Promise<void> {
  const ids: string[] = [];
  for await (const { id } of mail.failed({ waitMs })) ids.push(id);
  await Promise.all(ids.slice(0, -failedJobsMax).map((id) => mail.remove({ id }, { waitMs })));
}
