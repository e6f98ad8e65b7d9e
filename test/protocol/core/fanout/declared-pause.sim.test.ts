import { expect, test } from "vitest";
import { declarePause } from "../../../../src/peer/api/recent-stall.ts";
import { StraightWorld, upTo } from "./streams.ts";

const retain = false;

/** A reader that has declared a worker's pause of 30 s. Suspicions come later than two ack timeouts, as under load. */
async function network() {
  const world = new StraightWorld({ links: { probeIntervalMs: 60_000 } }, { isSigning: false });
  const [publisher] = [world.add(), world.add(), world.add()];
  const reader = world.add();
  await world.run(3_000);
  declarePause(reader);
  const { got, gaps } = world.read(reader);
  await world.run(1_000);
  await world.stream(publisher, 1, 4_000, { retain });
  return { world, publisher, reader, got, gaps };
}

test.each([6_000, 7_000, 8_000, 9_000, 20_000])(
  "a subscriber that pauses for %i ms keeps its backlog, although nobody suspects it in time",
  async (pauseMs) => {
    const { world, publisher, reader, got, gaps } = await network();
    const { process } = world.of(reader);
    process.freeze();
    // This is more than a relay could take over.
    await world.stream(publisher, 25, 200, { retain, bytes: 1_000_000 });
    await world.run(pauseMs - 5_000);
    process.thaw();
    await world.run(10_000);
    expect([got, gaps]).toEqual([upTo(26), []]);
  },
);

test.each(["unused", "in use"])(
  "messages take a relay around a cut link as soon as that reaches the subscriber, with the reliable lane %s",
  async (lane) => {
    const { world, publisher, reader, got, gaps } = await network();
    if (lane === "in use") {
      reader.listen("greetings", () => {});
      await world.until(publisher.send(reader.id, "greetings", ""));
    }
    world.separate(publisher, reader);
    // Two ack timeouts and the relayed question fit into this time, but a third timeout does not.
    await world.stream(publisher, 36, 250, { retain });
    expect([got, gaps]).toEqual([upTo(37), []]);
  },
);
