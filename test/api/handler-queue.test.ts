/** How the oldest calls share the event loop with those that may pass them, on a clock that only handlers move. */
import { setImmediate as turn } from "node:timers/promises";
import { expect, test } from "vitest";
import { HandlerQueue } from "../../src/api/handler-queue.js";
import { HandlerSlices } from "../../src/api/handler-slices.js";

function scene() {
  let now = 0;
  const queue = new HandlerQueue(new HandlerSlices({ runner: { monotonicMs: () => now, nextTurn: turn } as never }));
  /** Resolves with the time from now until the last of these calls has ended. */
  const push = (sender: string, mayPass: boolean) => (count: number, takesMs: number) =>
    new Promise<number>((resolve) => {
      const pushedAt = now;
      for (let number = 1; number <= count; number++) {
        const run = (): undefined => {
          now += takesMs;
          if (number === count) resolve(now - pushedAt);
        };
        queue.push({ sender, mayPass, bytes: 0, run });
      }
    });
  return { messages: push("publisher", false), requests: push("caller", true), otherRequests: push("other", true) };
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

test.each(["messages", "requests"] as const)("%s that ran alone leave no credit to later requests", async (kind) => {
  const all = scene();
  const [alone, queued] = [all[kind](200, 20), all.messages(100, 1)];
  await alone;
  await all.otherRequests(200, 20);
  expect(await queued).toBeLessThanOrEqual(4_000 + 220);
});

test("a slow request leaves no debt once the queue is empty", async () => {
  const { messages, requests } = scene();
  await Promise.all([messages(5, 1), requests(1, 1_000)]);
  const [, requestMs] = await Promise.all([messages(100, 20), requests(1, 1)]);
  expect(requestMs).toBeLessThanOrEqual(21);
});
