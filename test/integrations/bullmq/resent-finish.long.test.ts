/** A worker resends its result to a new leader, after the old leader has logged it but could not commit it. */
import { expect, test } from "vitest";
import { virtualWorld } from "./virtual-world.ts";

/** The job has been given to a second worker, and the first can't reach any replica. */
async function afterFailover(outcome: "completed" | "failed", options = {}) {
  const { network, until, start, cluster } = await virtualWorld();
  const { replicas, queue } = await cluster();
  const [leader, first, second] = [replicas[0].peer, await start(), await start()];
  await until(queue.add("send", 0, options));
  const job = await first.worker().next();
  await network.advance(1_000);

  network.partition([leader, first.peer]);
  const finishing =
    outcome === "completed"
      ? job.moveToCompleted("first", job.token!, false)
      : job.moveToFailed(new Error("down"), job.token!);
  const answer = finishing.then(
    () => "accepted",
    () => "refused",
  );
  await network.advance(100);
  network.partition([leader], [first.peer]);
  await network.advance(15_000);
  const again = await until(second.worker().worker.getNextJob("second", { block: false }));
  expect(again.id).toBe(job.id);

  /** Lets the first worker reach the new leader, and then the old leader too. */
  async function heal() {
    network.partition([leader]);
    const result = await until(answer);
    network.heal();
    await network.advance(120_000);
    return { answer: result, stored: await until(queue.getJob(job.id!)) };
  }
  return { until, again, heal };
}

test.each([{}, { removeOnComplete: true }])(
  "a resent success is refused while another worker runs the job, with the options %j",
  async (options) => {
    const { until, again, heal } = await afterFailover("completed", options);
    const { answer, stored } = await heal();
    expect([answer, await until(stored.getState())]).toEqual(["refused", "active"]);
    await until(again.moveToCompleted("second", again.token!, false));
  },
);

test("a resent success is refused once a later attempt has ended, and is not kept", async () => {
  const { until, again, heal } = await afterFailover("completed");
  await until(again.moveToFailed(new Error("later"), again.token!));
  expect(await heal()).toMatchObject({ answer: "refused", stored: { failedReason: "later", returnvalue: null } });
});

test("a resent failure is refused, and leaves the job with its new worker", async () => {
  const { until, again, heal } = await afterFailover("failed");
  const { answer, stored } = await heal();
  expect([answer, await until(stored.getState())]).toEqual(["refused", "active"]);
  await until(again.moveToCompleted("second", again.token!, false));
});
