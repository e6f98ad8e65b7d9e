import { expect, onTestFinished, test, vi } from "vitest";
import { createPeer } from "../../../../src/runtime/create-peer.ts";

test("a message's publish time follows the system clock, even after the clock is set back", async () => {
  await using peer = await createPeer({ listen: { host: "127.0.0.1" } });
  const messages = peer.subscribe("t");
  const back = Date.now() - 3_600_000;
  const clock = vi.spyOn(Date, "now").mockReturnValue(back);
  onTestFinished(() => clock.mockRestore());
  await peer.publish("t", "text", { allowAlone: true });
  expect((await messages.next()).value?.publishedAt).toBe(back);
});
