import { expect, test } from "vitest";
import { AnswerError, type AttemptFailedEvent, type Peer } from "../../../../src/index.ts";
import { queueWorld } from "../support/world.ts";

function failuresOf(...peers: Peer[]): AttemptFailedEvent[] {
  const events: AttemptFailedEvent[] = [];
  for (const peer of peers) peer.on("attempt-failed", (event) => events.push(event));
  return events;
}

const untilAborted = (signal: AbortSignal) =>
  new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));

test.each([
  ["throws", () => Promise.reject(new Error("down")), { message: "down" }, [false, true]],
  ["throws an AnswerError", () => Promise.reject(new AnswerError("no", "never")), { message: "never" }, [true]],
  ["times out", untilAborted, { code: "timeout" }, [false, true]],
])("each attempt that %s emits attempt-failed once", async (_, handle, error, areLast) => {
  const { network, replica, start, add } = await queueWorld();
  const [leader, worker] = [await replica({ copies: 1 }), await start()];
  const events = failuresOf(leader.peer, worker.peer);
  worker.queue.work(({ signal }) => handle(signal));
  const [jobId] = await add(["a"], { attempts: 2, timeoutMs: 100 });
  await network.advance(5_000);
  expect(events).toMatchObject(
    areLast.map((isLast, index) => ({ queue: "mail", jobId, attempt: index + 1, isLast, error })),
  );
});

test("the leader emits attempt-failed for each attempt whose worker has crashed", async () => {
  const { network, replica, start, add } = await queueWorld();
  const events = failuresOf((await replica({ copies: 1 })).peer);
  const [jobId] = await add(["poison"], { maxCrashes: 2 });
  for (let crash = 0; crash < 2; crash++) {
    (await start()).work();
    await network.advance(10_000);
  }
  expect(events).toMatchObject([
    { jobId, attempt: 1, isLast: false, error: { code: "gone" } },
    { jobId, attempt: 2, isLast: true, error: { code: "gone" } },
  ]);
});

test("an attempt that is removed or interrupted emits no attempt-failed", async () => {
  const { network, client, replica, start, add } = await queueWorld();
  const [leader, worker] = [await replica({ copies: 1 }), await start()];
  const events = failuresOf(leader.peer, worker.peer);
  worker.queue.work(({ signal }) => untilAborted(signal), { concurrency: 2 });
  const [removed] = await add(["a", "b"]);
  await network.advance(500);
  await network.until(client.remove(removed!));
  await network.until(worker.queue.close({ waitMs: 1_000 }).catch(() => {}));
  await network.advance(5_000);
  expect(events).toEqual([]);
});
