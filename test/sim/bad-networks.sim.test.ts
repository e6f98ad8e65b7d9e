/** In the simulator, datagrams shorten the delays on a lossy network, and stay away from uplinks that are nearly full. */
import { expect, vi } from "vitest";
import { RepairedEnd } from "../../src/sim/repaired-link.ts";
import { ApiWorld } from "../support/api/api-world.ts";
import { seededRuns } from "../support/seeded.ts";

interface Scene {
  readonly randomSeed: number;
  readonly peers?: number;
  readonly loss: number;
  readonly latencyMs?: readonly [number, number];
  readonly messagesPerS?: number;
  readonly uplinkBytesPerS?: number;
  readonly retain?: boolean;
}

/** The peers take turns to publish for a minute of loss. @returns the share of late deliveries, and of repeated messages */
async function played(scene: Scene) {
  const { randomSeed, peers = 12, loss, latencyMs = [1, 2], messagesPerS = 4, uplinkBytesPerS, retain = true } = scene;
  const world = new ApiWorld({ randomSeed, latencyMs, isSettlingByItself: false });
  const delaysMs: number[] = [];
  let countsFrom = Number.POSITIVE_INFINITY;
  function onMessage({ publishedAt }): void {
    if (publishedAt >= countsFrom) delaysMs.push(world.network.now - publishedAt);
  }
  for (let i = 0; i < peers; i++) {
    world.add().listen("news", onMessage, { echo: false });
    await world.run(50);
  }
  let turn = 0;
  async function publishFor(seconds: number): Promise<void> {
    for (let i = 0; i < seconds * messagesPerS; i++) {
      void world.peers[turn++ % peers].publish("news", "x".repeat(200), { retain });
      for (let ms = Math.floor(1_000 / messagesPerS); ms > 0; ms -= 10) await world.run(Math.min(ms, 10));
      world.frames.length = 0;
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
  const late = delaysMs.filter((ms) => ms > 150).length;
  return {
    missing: 60 * messagesPerS * (peers - 1) - delaysMs.length,
    late,
    slow: delaysMs.filter((ms) => ms > 400).length,
  };
}

function playedWithoutUdp(scene: Scene) {
  const attach = vi.spyOn(RepairedEnd, "attach").mockReturnValue();
  return played(scene).finally(() => attach.mockRestore());
}

for (const { gain, ...scene } of [
  { loss: 0.2, gain: 20 },
  { loss: 0.3, gain: 20 },
  { loss: 0.3, retain: false, gain: 20 },
  { loss: 0.3, latencyMs: [10, 11] as const, gain: 20 },
  { loss: 0.05, peers: 64, gain: 3 },
]) {
  seededRuns(
    `datagrams prevent most late deliveries, from the first loss on: ${JSON.stringify(scene)}`,
    2,
    async (randomSeed) => {
      const { late, missing } = await played({ ...scene, randomSeed });
      expect(missing).toBe(0);
      expect(late).toBeLessThan((await playedWithoutUdp({ ...scene, randomSeed })).late / gain);
    },
  );
}

for (const uplinkBytesPerS of [20_000, 30_000]) {
  seededRuns(
    `on lossy uplinks of ${uplinkBytesPerS} bytes per second, datagrams make fewer deliveries slow`,
    3,
    async (randomSeed) => {
      const scene = { randomSeed, loss: 0.05, messagesPerS: 12, uplinkBytesPerS };
      const { slow, missing } = await played(scene);
      expect(missing).toBe(0);
      expect(slow).toBeLessThan((await playedWithoutUdp(scene)).slow);
    },
  );
}

seededRuns("if 30% of the packets are lost, 99 of 100 requests take under 100 ms", 3, async (randomSeed) => {
  const world = new ApiWorld({ randomSeed, latencyMs: [1, 2], isSettlingByItself: false });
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
  world.network.setLoss(0.3);
  // The first losses only make the peers alert.
  await requestFor(3);
  const timesMs = await world.until(Promise.all(await requestFor(60)));
  expect(timesMs.filter((ms) => ms >= 100).length).toBeLessThan(timesMs.length / 100);
});
