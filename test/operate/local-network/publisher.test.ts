import { expect, onTestFinished, test, vi } from "vitest";
import { defaultMessages, publishInterval } from "../../../src/operate/cli/commands/up/pace.ts";
import { Publisher } from "../../../src/operate/local-network/publisher.ts";

vi.mock("../../../src/peer/net/platform/clock.ts", () => ({ now: () => Date.now() }));

test.each([
  { peers: 8, messages: 10, forMs: 2_000, published: 80 },
  { peers: 5, messages: 4, forMs: 3_000, published: 20 },
  { peers: 2, messages: 10, forMs: 1_000, everyMs: 700, published: 3 },
])(
  "$peers peers publish $published messages in $forMs ms, and none after the stop",
  ({ peers, published, ...order }) => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const network = {
      living: () => Array.from({ length: peers }, (_, index) => `p${index}`),
      publish: vi.fn(() => true),
    };
    const intervalMs = publishInterval({ ...order, defaultMs: 5_000 });
    const publisher = new Publisher(network, { messages: order.messages, intervalMs });
    publisher.start();
    vi.advanceTimersByTime(order.forMs);
    publisher.stop();
    vi.runAllTimers();
    expect(network.publish).toHaveBeenCalledTimes(published);
  },
);

test("by default, peers publish for as long as the network runs, and at least ten messages", () => {
  const counts = [undefined, 600_000, 60_000, 2_000].map((forMs) => defaultMessages(5_000, forMs));
  expect(counts).toEqual([Number.POSITIVE_INFINITY, 118, 10, 10]);
});

test("a network that is behind gets a message only every 5 s, and the rest one by one when it has caught up", () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  let isBehind = true;
  const network = { living: () => ["p1", "p2", "p3", "p4"], publish: vi.fn(() => true) };
  const publisher = new Publisher(network, { messages: 5, intervalMs: 1_000, isBehind: () => isBehind });
  publisher.start();
  vi.advanceTimersByTime(12_000);
  expect(network.publish).toHaveBeenCalledTimes(3);
  isBehind = false;
  vi.advanceTimersToNextTimer();
  expect(network.publish).toHaveBeenCalledTimes(4);
  vi.runAllTimers();
  expect(network.publish).toHaveBeenCalledTimes(20);
});
