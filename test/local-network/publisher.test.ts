import { expect, onTestFinished, test, vi } from "vitest";
import { publishInterval } from "../../src/cli/commands/up/pace.js";
import { Publisher } from "../../src/local-network/publisher.js";

vi.mock("../../src/net/platform/clock.js", () => ({ now: () => Date.now() }));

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
