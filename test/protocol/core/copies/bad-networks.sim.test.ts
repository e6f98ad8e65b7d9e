/** Copies shorten the delays on a lossy network, and stay away from uplinks that are nearly full. */
import { expect, test, vi } from "vitest";
import { Copies } from "../../../../src/protocol/core/copies/copies.ts";
import { LossAlarm } from "../../../../src/protocol/core/copies/loss-alarm.ts";
import { ApiWorld } from "../../../support/api/api-world.ts";

interface Scene {
  readonly peers: number;
  readonly loss: number;
  readonly messagesPerS: number;
  readonly uplinkBytesPerS?: number;
  readonly randomSeed?: number;
  /** Whether only messages after the first alarm count. */
  readonly isFromAlarm?: boolean;
}

/** The peers take turns to publish for a minute. @returns the share of late deliveries, and the number of frames of each type */
async function played({ peers, loss, messagesPerS, uplinkBytesPerS, randomSeed, isFromAlarm }: Scene) {
  const world = new ApiWorld({ randomSeed, latencyMs: [1, 2], hasFastRetransmit: true, isSettlingByItself: false });
  const deliveries: { at: number; isLate: boolean }[] = [];
  let alarmAt: number | undefined;
  const frames: Record<string, number> = {};
  let countsFrom = Number.POSITIVE_INFINITY;
  function onMessage({ publishedAt }): void {
    if (publishedAt >= countsFrom) deliveries.push({ at: publishedAt, isLate: world.network.now - publishedAt > 150 });
  }
  for (let i = 0; i < peers; i++) {
    world.add().listen("news", onMessage, { echo: false });
    await world.run(50);
  }
  let turn = 0;
  async function publishFor(seconds: number): Promise<void> {
    for (let i = 0; i < seconds * messagesPerS; i++) {
      void world.peers[turn++ % peers].publish("news", "x".repeat(200));
      for (let ms = Math.floor(1_000 / messagesPerS); ms > 0; ms -= 10) await world.run(Math.min(ms, 10));
      for (const { message, sentAt } of world.frames.splice(0)) {
        if (message.type === "loss-alarm") alarmAt ??= sentAt;
        if (sentAt >= countsFrom) frames[message.type] = (frames[message.type] ?? 0) + 1;
      }
    }
  }
  await world.run(35_000);
  await publishFor(20);
  await world.run(1_000);
  if (uplinkBytesPerS !== undefined) world.network.setBandwidth({ peerBytesPerS: uplinkBytesPerS });
  world.network.setLoss(loss);
  countsFrom = world.network.now;
  await publishFor(60);
  world.network.setLoss(0);
  await world.run(20_000);
  expect(deliveries).toHaveLength(60 * messagesPerS * (peers - 1));
  const counted = isFromAlarm ? deliveries.filter(({ at }) => at > alarmAt) : deliveries;
  return { late: counted.filter(({ isLate }) => isLate).length / counted.length, frames };
}

test.each([
  { peers: 12, loss: 0.2, messagesPerS: 4, gain: 20 },
  ...[1, 2, 3].map((randomSeed) => ({ peers: 12, loss: 0.3, messagesPerS: 4, gain: 5, randomSeed })),
  // On trees, only a few first hops per second can show a loss, so the first alarm takes up to half a minute.
  { peers: 64, loss: 0.05, messagesPerS: 4, gain: 3, isFromAlarm: true },
])("among $peers peers that lose $loss of their packets, copies prevent most late deliveries", async (scene) => {
  const { late } = await played(scene);
  const raise = vi.spyOn(LossAlarm.prototype, "raise").mockReturnValue();
  const without = await played({ ...scene, isFromAlarm: false }).finally(() => raise.mockRestore());
  expect(late).toBeLessThan(without.late / scene.gain);
});

test.each([1, 2, 3])(
  "if a fifth of the packets is lost, 99 of 100 requests take under 100 ms (%i)",
  async (randomSeed) => {
    const world = new ApiWorld({ randomSeed, latencyMs: [1, 2], hasFastRetransmit: true, isSettlingByItself: false });
    const peers = Array.from({ length: 12 }, () => world.add());
    for (const [place, peer] of peers.entries()) peer.answer(`echo.${place}`, (request) => request.text());
    let turn = 0;
    /** Each peer asks each other one in turn, 25 times per second in all. @returns how long the requests took */
    async function requestFor(seconds: number): Promise<Promise<number>[]> {
      const timesMs: Promise<number>[] = [];
      for (const end = turn + 25 * seconds; turn < end; turn++) {
        const askedAt = world.network.now;
        const answer = peers[turn % 12].request(`echo.${(turn + 1 + (turn % 11)) % 12}`, "x".repeat(200));
        timesMs.push(answer.then(() => world.network.now - askedAt));
        for (let ms = 0; ms < 40; ms += 2) await world.run(2);
        world.frames.length = 0;
      }
      return timesMs;
    }
    await world.run(35_000);
    await requestFor(10);
    world.network.setLoss(0.2);
    // The first losses only raise the alarm.
    await requestFor(3);
    const timesMs = await world.until(Promise.all(await requestFor(60)));
    expect(timesMs.filter((ms) => ms >= 100).length).toBeLessThan(timesMs.length / 100);
  },
);

// Any extra frame changes which packets are lost, and so moves the late deliveries by a tenth. Counts have no such noise.
test.each(
  [20_000, 30_000].flatMap((uplinkBytesPerS) => [1, 2, 3].map((randomSeed) => ({ uplinkBytesPerS, randomSeed }))),
)(
  "lossy uplinks of $uplinkBytesPerS bytes per second get no copies, no padding, and a few small frames ($randomSeed)",
  async (limits) => {
    const choose = vi.spyOn(Copies.prototype, "choose");
    const { frames } = await played({ peers: 12, loss: 0.05, messagesPerS: 12, ...limits });
    const copies = choose.mock.results.flatMap(({ value }) => value);
    choose.mockRestore();
    expect(copies).toEqual([]);
    expect(frames.padding).toBeUndefined();
    // Each peer raises at most one alarm, and takes about five samples in the first minute.
    expect(frames["loss-alarm"]).toBeLessThanOrEqual(12 * 11);
    expect(frames["uplink-probe"]).toBeLessThanOrEqual(12 * 5 * 3);
  },
);
