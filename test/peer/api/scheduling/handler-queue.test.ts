/** How messages and requests share the event loop, on a clock that only handlers move. */
import { setImmediate as turn } from "node:timers/promises";
import { expect, test } from "vitest";
import { HandlerQueue } from "../../../../src/peer/api/scheduling/handler-queue.ts";
import { HandlerSlices } from "../../../../src/peer/api/scheduling/handler-slices.ts";

function scene() {
  let now = 0;
  const queue = new HandlerQueue(new HandlerSlices({ runner: { monotonicMs: () => now, nextTurn: turn } as never }));
  /** Resolves with the time from now until the last of these calls has ended. */
  const push =
    (sender: string, mayPass: boolean) =>
    (count: number, takesMs: number, awaits = 0) =>
      new Promise<number>((resolve) => {
        const pushedAt = now;
        for (let number = 1; number <= count; number++) {
          const compute = (): undefined => {
            now += takesMs;
            if (number === count) resolve(now - pushedAt);
          };
          const computeLater = async () => {
            for (let left = awaits; left > 0; left--) await undefined;
            compute();
          };
          const run = () => {
            void computeLater();
            return awaits === 0 ? 0 : 4;
          };
          queue.push({ sender, mayPass, bytes: 0, run });
        }
      });
  return {
    queue,
    ownMessages: push("caller", false),
    messages: push("publisher", false),
    requests: push("caller", true),
    otherRequests: push("other", true),
  };
}

test.each([
  [1, 20],
  [20, 1],
  [5, 5],
])("messages of %i ms and requests of %i ms each get half of the time", async (messageMs, requestMs) => {
  for (const [messagesMs, requestsMs] of [
    [200, 4_000],
    [4_000, 200],
  ]) {
    const { messages, requests } = scene();
    const both = [messages(messagesMs / messageMs, messageMs), requests(requestsMs / requestMs, requestMs)];
    const firstMs = Math.min(...(await Promise.all(both)));
    expect(Math.abs(firstMs - 400)).toBeLessThanOrEqual(20);
  }
});

test("one caller's slow requests do not starve the earlier, quick ones of another", async () => {
  const { requests, otherRequests } = scene();
  const [quickMs] = await Promise.all([requests(200, 1), otherRequests(200, 20)]);
  expect(quickMs).toBeLessThanOrEqual(420);
});

test("quick requests get whole slices between the earlier, slow ones of another caller", async () => {
  const { requests, otherRequests } = scene();
  const [, quickMs] = await Promise.all([otherRequests(200, 20), requests(200, 1)]);
  // Twenty slices. The slow caller has its turn between them, and also the half that goes to the oldest call.
  expect(quickMs).toBeLessThanOrEqual(20 * 2 * (10 + 20));
});

test("a message waits only for the requests of its own sender, and a flush for all", async () => {
  const { queue, requests, messages, ownMessages } = scene();
  const [, otherMs, ownMs] = await Promise.all([requests(200, 20), messages(1, 1), ownMessages(1, 1)]);
  expect(otherMs).toBeLessThanOrEqual(21);
  expect(ownMs).toBe(4_002);
  expect(await Promise.race([requests(200, 20), queue.flush()])).toBe(4_000);
});

test.each([6, 10, 30])("a responder that computes after %i awaits does not starve a listener", async (awaits) => {
  const { messages, requests } = scene();
  const [messagesMs] = await Promise.all([messages(200, 1, 1), requests(200, 20, awaits)]);
  expect(messagesMs).toBeLessThanOrEqual(420);
});

test("time spent on messages alone does not earn later requests a larger share", async () => {
  const { messages, requests } = scene();
  const [alone, queued] = [messages(200, 20), messages(100, 1)];
  await alone;
  await requests(200, 20);
  expect(await queued).toBeLessThanOrEqual(4_000 + 220);
});

test("the time of a slow request is no longer charged once the queue is empty", async () => {
  const { messages, requests } = scene();
  await Promise.all([messages(5, 1), requests(1, 1_000)]);
  const [, requestMs] = await Promise.all([messages(100, 20), requests(1, 1)]);
  expect(requestMs).toBeLessThanOrEqual(21);
});
