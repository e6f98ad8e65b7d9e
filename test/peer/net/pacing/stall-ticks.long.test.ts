/** Which traffic keeps the timers of real peers' stall watches running. */
import { afterEach, expect, test, vi } from "vitest";
import * as timers from "../../../../src/peer/net/platform/async-context.ts";
import { linkedPeers } from "../../../support/api/loopback.ts";

vi.mock("../../../../src/peer/net/platform/async-context.ts", { spy: true });
afterEach(() => vi.restoreAllMocks());

/** Two peers on loopback. The test fires the timers of their stall watches, each exactly on time. */
async function twoPeers() {
  const { isolatedTimeout } = await vi.importActual<typeof timers>(
    "../../../../src/peer/net/platform/async-context.ts",
  );
  const due: (() => void)[] = [];
  vi.mocked(timers.isolatedTimeout).mockImplementation((callback, delayMs) => {
    if (callback.name !== "#tick" || delayMs !== 50) return isolatedTimeout(callback, delayMs);
    due.push(callback);
    return isolatedTimeout(() => {}, 0);
  });
  const [sender, receiver] = await linkedPeers(2);
  let received = 0;
  receiver.answer("call", () => "");
  await receiver.listen("t", () => void received++).ready();
  // Read only now: a clock that went back by the time of the setup would hold up the peers' timers for good.
  let nowMs = Math.ceil(performance.now());
  const clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  /** Fires the timers until they stop. @returns how often they have fired */
  const countTicks = (): number => {
    let ticks = 0;
    while (due.length > 0) {
      nowMs += 50;
      ticks += due.length;
      for (const tick of due.splice(0)) tick();
    }
    clock.mockRestore();
    return ticks;
  };
  return { sender, receiver, countTicks, arrived: () => expect.poll(() => received).toBe(1) };
}

test.each(["publish", "send", "request"])("after a %s of 5 kB, each peer's timer fires twice", async (kind) => {
  const { sender, receiver, countTicks, arrived } = await twoPeers();
  const payload = new Uint8Array(5_000);
  if (kind === "request") await sender.request("call", payload);
  else
    await Promise.all([
      kind === "send" ? sender.send(receiver.id, "t", payload) : sender.publish("t", payload),
      arrived(),
    ]);
  expect(countTicks()).toBe(2 * 2);
});

test.each(["publish", "request"])("after a %s in slices, both timers run for ten seconds", async (kind) => {
  const { sender, countTicks, arrived } = await twoPeers();
  const payload = new Uint8Array(500_000);
  if (kind === "request") await sender.request("call", payload);
  else await Promise.all([sender.publish("t", payload), arrived()]);
  expect(countTicks()).toBe(2 * 200);
});
