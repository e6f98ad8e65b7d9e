/** A publisher waits for its subscribers also if its messages take a tree, or if it has no connection to them yet. */
import { describe, expect, test } from "vitest";
import { subjectOf } from "../../../../src/protocol/core/session/subject.ts";
import { StraightWorld, upTo } from "./streams.ts";

/** A publisher, and a subscriber of `topic` that is not its neighbor. */
async function among(size: number, { topic = "rows", retainedMaxBytes = 4_194_304 } = {}) {
  const tuning = { history: { retainedMaxBytes, retainedPerOriginMax: 1_000 }, directory: { silentGraceMs: 60_000 } };
  const world = new StraightWorld(tuning, { latencyMs: [1, 2], bandwidth: { linkBytesPerS: 5e7 }, isSigning: false });
  for (const place of Array(size).keys()) world.start(place, [0]);
  await world.run(4_000);
  const publisher = world.peers[1]!;
  const reader = world.strangerTo(publisher);
  const read = world.read(reader, topic);
  await world.run(1_000);
  const { process } = world.of(reader);
  const pause = (forMs: number): void => {
    process.freeze();
    void world.sleep(forMs).then(() => process.thaw());
  };
  /** Publishes rows that are too large for direct fan-out among 14 peers. @returns how long that took */
  const exported = async (count: number): Promise<number> => {
    const begunAt = world.network.now;
    for (let left = count; left > 0; left--) await world.until(world.publish(publisher, "rows", { bytes: 400_000 }));
    return world.network.now - begunAt;
  };
  return { world, publisher, reader, pause, exported, ...read };
}

describe("large messages on a tree", () => {
  test.each([
    [14, "is slow"],
    [14, "pauses"],
    [14, "is slow and behind a firewall"],
    [33, "is slow"],
  ])("among %i peers, all reach a subscriber that %s", async (size, how) => {
    const { world, publisher, reader, pause, exported, got, gaps } = await among(size);
    if (how === "pauses") pause(2_500);
    else world.network.setIncomingBandwidth(reader.address, 3_000_000);
    if (how.endsWith("firewall")) world.separate(publisher, reader);
    await exported(60);
    await world.run(3_000);
    expect([got, gaps]).toEqual([upTo(60), []]);
    expect(world.count(["straight"])).toBe(world.count(["straight"], reader));
  });

  test("wait for a narrow link whose subscriber reads only another topic", async () => {
    const { world, publisher, reader, exported, got, gaps } = await among(14, { topic: "keys" });
    world.network.setIncomingBandwidth(reader.address, 500_000);
    await world.until(world.publish(publisher, "keys"));
    await exported(40);
    await world.until(world.publish(publisher, "keys"));
    await world.run(10_000);
    expect([got, gaps]).toEqual([[1, 42], []]);
  });

  test.each(["reads them over a narrow link", "is frozen"])("wait only once for a subscriber that %s", async (how) => {
    const { world, reader, pause, exported } = await among(14);
    if (how === "is frozen") pause(50_000);
    else world.network.setIncomingBandwidth(reader.address, 300_000);
    // The narrow link would need 40 s for each export.
    expect(await exported(30)).toBeLessThan(10_000);
    expect(await exported(30)).toBeLessThan(3_000);
  });

  test("cause no question while retention covers them, nor to a peer that does not subscribe", async () => {
    const { world, publisher, reader, exported } = await among(14, { retainedMaxBytes: 16_777_216 });
    const asked = () =>
      world.frames.flatMap(({ from, to, message }) =>
        from === publisher.address && message.type === "direct" && subjectOf(message).type === "position" ? to : [],
      );
    await exported(7);
    expect(asked()).toEqual([]);
    await exported(20);
    expect([...new Set(asked())]).toEqual([reader.address]);
  });
});

describe("a publisher without connections", () => {
  test.each([14, 33])("among %i peers, queues a slow stream for a paused subscriber", async (size) => {
    const { world, publisher, pause, got, gaps } = await among(size);
    pause(20_000);
    // Each second brings less than a tenth of what peers retain, and the pause more than all of it.
    for (const _round of upTo(40)) {
      for (const _row of upTo(40)) void world.publish(publisher, "rows", { ack: false });
      await world.run(500);
    }
    await world.run(10_000);
    expect([got, gaps]).toEqual([upTo(1_600), []]);
  });

  test("drains after a burst without waiting for a peer that it can't dial", async () => {
    const { world, publisher, reader, got } = await among(33);
    world.separate(publisher, reader);
    for (const _row of upTo(40)) await world.until(world.publish(publisher, "rows", { bytes: 10_000 }));
    const begunAt = world.network.now;
    await world.until(publisher.drain());
    expect(world.network.now - begunAt).toBeLessThan(4_000);
    await world.run(5_000);
    expect(got).toEqual(upTo(40));
  });
});
