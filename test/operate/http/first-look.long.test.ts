/** The troubles in the first answer of an endpoint that nobody has been asking. */
import { expect, test } from "vitest";
import { listQueues, openQueue } from "../../../src/durable/queue/index.ts";
import {
  confirmationMs,
  knownDurationMs,
  surveyedTroubles,
  surveyQueue,
} from "../../../src/durable/queue-admin/survey.ts";
import { createTestNetwork } from "../../../src/index.ts";
import { queuesSchema } from "../../../src/operate/http/schemas.ts";
import { closedAtEnd } from "../../support/cleanup.ts";
import { patienceMs } from "../../support/patience.ts";
import { json, peerScene } from "./endpoints.ts";

/** The endpoint's peer opens no queue. */
async function scene() {
  const { first, second, get } = await peerScene();
  async function causes() {
    await expect.poll(() => listQueues(first.peer)).toHaveLength(1);
    const { queues } = queuesSchema.parse(await json(await get("/api/v1/queues")));
    return queues[0].troubles.map(({ cause }) => cause);
  }
  return { peer: second.peer, causes };
}

test("the first answer lists a trouble that the leader has watched for long", async () => {
  const { peer, causes } = await scene();
  const warned = peer.once("queue-trouble", { signal: AbortSignal.timeout(patienceMs) });
  await (await openQueue(peer, "mail", { store: true, copies: 1 })).pause();
  await warned;
  expect(await causes()).toEqual(["paused"]);
});

test("the first answer lists a queue without a replica, which no leader can report", async () => {
  const { peer, causes } = await scene();
  (await openQueue(peer, "mail")).work(() => {});
  expect(await causes()).toEqual(["missing-copies"]);
});

test("a worker's restart is a new trouble, however long the backlog has waited", async () => {
  const network = closedAtEnd(await createTestNetwork({ peers: 2 }));
  const [peer, observer] = network.peers;
  const queue = await network.until(openQueue(peer, "mail", { store: true, copies: 1 }));
  const stop = queue.work(() => new Promise(() => {}));
  await network.until(Promise.all([queue.add("running"), queue.add("waiting")]));
  await network.advance(60_000);
  async function durationAfter(ms: number) {
    await network.advance(ms);
    const surveyed = await network.until(surveyQueue(observer, { name: "mail", replicas: 1, workers: 0 }, 2_000));
    const troubles = surveyedTroubles(observer, surveyed);
    expect(troubles).toMatchObject([{ cause: "no-worker" }]);
    return knownDurationMs(observer, surveyed, troubles[0]);
  }
  stop();
  expect(await durationAfter(500)).toBe(0);
  expect(await durationAfter(3_000)).toBeLessThan(confirmationMs);
  expect(await durationAfter(3_000)).toBeGreaterThanOrEqual(confirmationMs);
});
