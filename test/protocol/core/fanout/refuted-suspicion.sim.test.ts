import { expect, test } from "vitest";
import { StraightWorld, upTo } from "./streams.ts";

// The length of the pause decides whether an ack timeout ends between the refutation and the first ack.
test.each([6_000, 7_000, 8_000])(
  "a subscriber keeps its backlog if it refutes a suspicion after %i ms, and acknowledges only later",
  async (pauseMs) => {
    const tuning = { directory: { silentGraceMs: 60_000 } };
    const world = new StraightWorld(tuning, { bandwidth: { linkBytesPerS: 5e7 }, isSigning: false });
    const [publisher, reader] = [world.add(), world.add(), world.add(), world.add()];
    await world.run(3_000);
    const { got, gaps } = world.read(reader);
    await world.run(1_000);
    await world.stream(publisher, 1, 4_000, { retain: false });
    const { process } = world.of(reader);
    process.freeze();
    // This is more than a relay could take over.
    await world.stream(publisher, 25, 200, { retain: false, bytes: 1_000_000 });
    await world.run(pauseMs - 5_000);
    world.separate(publisher, reader);
    process.thaw();
    await world.run(1_000);
    world.network.heal();
    await world.run(10_000);
    expect([got, gaps]).toEqual([upTo(26), []]);
  },
);
