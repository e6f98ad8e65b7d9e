import { expect, onTestFinished, test, vi } from "vitest";
import { Timers } from "../../../../src/protocol/core/timing/timers.ts";
import { ApiWorld } from "../../../support/api/api-world.ts";

test.each([
  ["a frame", (core, now) => core.receive(now, 999, { type: "probe", nonce: 1 })],
  ["a change of tags", (core, now) => core.setProfile(now, { tags: { role: "a" } })],
  ["restored entries", (core, now) => core.restoreEntries(now, [], false)],
])("a timer set in the past after %s is due at that input's time, and counts as no stall", async (_name, input) => {
  const add = vi.spyOn(Timers.prototype, "add");
  onTestFinished(() => add.mockRestore());
  const world = new ApiWorld();
  const { process } = world.start(0);
  const timer = add.mock.contexts[0].get("write-held");
  await world.run(1_777);
  process.call(input);
  timer.set(world.network.now - 1_000);
  expect(timer.at).toBe(world.network.now);
});
