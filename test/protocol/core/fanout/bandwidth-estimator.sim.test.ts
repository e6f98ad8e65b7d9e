/**
 * A peer with a slow uplink hands the fan-out to others. A busy CPU or a slow reader does not count as a slow uplink.
 */
import { expect, test } from "vitest";
import { holdMs } from "../../../../src/protocol/core/fanout/sender.ts";
import { settled, upTo } from "./streams.ts";

/** Eight peers, of which one publishes 3 MB a second, and some get a turn only now and then. */
async function streamed(count, busy, { turnMs, apartMs }) {
  const { world, publisher } = await settled(8);
  const readers = world.peers.slice(1).map((peer) => world.read(peer));
  await world.run(1_000);
  const processes = busy(world.peers).map((peer) => world.of(peer).process);
  const own = world.of(publisher).process;
  let [sent, isFrozen] = [0, false];
  for (let ms = 0; sent < count; ms++) {
    for (const [place, process] of processes.entries()) {
      const phase = (ms + place * apartMs) % turnMs;
      if (phase === 0) process.thaw();
      if (phase === 1) process.freeze();
      if (process === own && phase <= 1) isFrozen = phase === 1;
    }
    for (; !isFrozen && sent < Math.min(count, ms / 20); sent++)
      void world.publish(publisher, "news", { bytes: 60_000 });
    await world.run(1);
  }
  for (const process of processes) process.thaw();
  await world.run(3_000);
  for (const { got } of readers) expect(got).toEqual(upTo(count));
  return world;
}

const busy = { readers: (peers) => peers.slice(1), publisher: (peers) => peers.slice(0, 1), all: (peers) => peers };

test.each([
  ["readers", 550, 0],
  ["readers", 700, 37],
  ["readers", 900, 3],
  ["publisher", 700, 0],
  ["all", 300, 100],
  ["all", 700, 37],
])("%s with a turn every %i ms, %i ms apart: all batches use direct fan-out", async (who, turnMs, apartMs) => {
  const world = await streamed(200, busy[who], { turnMs, apartMs });
  expect([world.count(["straight"]), world.count(["gossip"])]).toEqual([7 * 200, 0]);
});

test.each([
  [8, 50, 1_000],
  [16, 4, 500],
  [16, 1_000, 500],
])(
  "%i peers, %i bytes without acks, %i per second: slow start never pauses a fast uplink",
  async (peers, bytes, rate) => {
    const { world, publisher, reader } = await settled(peers);
    const { got } = world.read(reader);
    await world.run(1_000);
    const each = rate / 10;
    for (const tenth of upTo(15)) {
      await world.stream(publisher, each, 1_000 / rate, { bytes });
      expect(got.length).toBeGreaterThan((tenth - 1) * each);
    }
  },
);

test("a slow uplink sends each batch once, and direct fan-out resumes when acks show more bandwidth", async () => {
  const { world, publisher } = await settled(8);
  const copiesOf = async (count, everyMs) => {
    world.frames = [];
    await world.stream(publisher, count, everyMs, { bytes: 60_000, ack: true });
    // Nobody subscribes, so the last copies are still held.
    await world.run(holdMs);
    const own = world.frames.filter(({ from, message }) => from === publisher.address && message.batch !== undefined);
    return [own.filter(({ message }) => message.type === "straight").length, own.length];
  };
  world.network.setBandwidth({ peerBytesPerS: 500_000 }, [publisher.address]);
  await copiesOf(20, 400);
  const [straight, all] = await copiesOf(10, 400);
  expect(straight).toBe(0);
  expect(all).toBeLessThan(2 * 10);
  world.network.setBandwidth(undefined, [publisher.address]);
  await copiesOf(200, 10);
  await copiesOf(200, 10);
  expect(await copiesOf(10, 10)).toEqual([70, 70]);
});
