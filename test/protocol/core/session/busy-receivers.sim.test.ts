/** A process with long turns keeps receiving. */
import { describe, expect } from "vitest";
import { ApiWorld } from "../../../support/api/api-world.ts";
import { seededRuns } from "../../../support/seeded.ts";

const megabyte = 1_000_000;

async function started(randomSeed, size) {
  const world = new ApiWorld({ randomSeed, latencyMs: [1, 2], isSettlingByItself: false });
  for (let i = 0; i < size; i++) world.add();
  await world.run(3_000);
  const trouble = [];
  for (const peer of world.peers) for (const type of ["dead", "gap"]) peer.on(type, () => trouble.push(type));
  return { world, sender: world.peers[0], others: world.peers.slice(1), trouble };
}

/** Lets time pass while some processes compute. Between two turns they read what their receive buffers hold. */
async function computing(world, peers, turnMs, forMs, everyMs, step = () => {}) {
  const processes = peers.map((peer) => world.of(peer).process);
  const stall = () => {
    for (const process of processes) {
      process.freeze();
      world.network.reportTurn(process, true);
    }
  };
  stall();
  for (let atMs = everyMs; atMs <= forMs; atMs += everyMs) {
    step();
    await world.run(everyMs);
    world.frames.length = 0;
    if (atMs % turnMs >= everyMs) continue;
    for (const process of processes) process.thaw();
    await world.run(1);
    stall();
  }
}

const calls = {
  publish: (from, _to, payload) => [from.publish("data", payload)],
  "an unretained publish": (from, _to, payload) => [from.publish("data", payload, { retain: false })],
  send: (from, to, payload) => to.map(({ id }) => from.send(id, "data", payload)),
  ask: (from, to, payload) => to.map(({ id }) => from.ask("data", payload, { to: id, timeoutMs: 30_000 })),
};

describe.each([
  [1, 1_200, 200_000, 1],
  [1, 2_000, 100_000, 1],
  [1, 1_200, 10_000, 10],
  [3, 1_200, 200_000, 1],
  [3, 400, 300_000, 2],
  [12, 1_200, 100_000, 1],
  [6, 800, 100_000, 1],
])("%i processes with turns of %i ms keep up with %i bytes × %i every 400 ms", (size, turnMs, bytes, count) => {
  for (const [name, call] of Object.entries(calls)) {
    seededRuns(`from ${name}`, 1, async (randomSeed) => {
      const { world, sender, others, trouble } = await started(randomSeed, size + 1);
      let [sent, got] = [0, 0];
      for (const peer of others) {
        peer.listen("data", () => got++);
        peer.answer("data", () => `${got++}`);
      }
      await world.run(1_000);
      const payload = new Uint8Array(bytes);
      await computing(world, others, turnMs, 48_000, 400, () => {
        for (let i = 0; i < count; i++, sent += size)
          for (const result of call(sender, others, payload)) result.catch(({ code }) => trouble.push(code));
      });
      // The backlog of the slow start is gone. What is missing was sent in the last two turns.
      expect(sent - got).toBeLessThanOrEqual((2 * turnMs * count * size) / 400);
      expect(trouble).toEqual([]);
    });
  }
});

seededRuns("a busy receiver behind a slow link does not fill that link's queue", 1, async (randomSeed) => {
  const { world, sender, others, trouble } = await started(randomSeed, 3);
  const [busy, idle] = others;
  busy.listen("data", () => {});
  idle.answer("ping", () => "pong");
  await world.run(1_000);
  world.network.setBandwidth({ peerBytesPerS: 100_000 }, [sender.address]);
  for (let i = 0; i < 5; i++) sender.publish("data", new Uint8Array(megabyte), { retain: false }).catch(() => {});
  await computing(world, [busy], 1_200, 36_000, 400, () => {
    sender.request("ping", "", { timeoutMs: 4_000 }).catch(({ code }) => trouble.push(code));
  });
  expect(trouble).toEqual([]);
});
