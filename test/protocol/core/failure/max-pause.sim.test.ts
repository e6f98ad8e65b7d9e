/** A process that announces its pauses is waited for, but only while nothing shows that it is gone. */
import { expect, test } from "vitest";
import { createTestNetwork } from "../../../../src/index.ts";
import { peerDefaults } from "../../../../src/protocol/core/config.ts";
import { pauseWarning } from "../../../../src/runtime/pause-warning.ts";
import { seededRuns } from "../../../support/seeded.ts";

const maxPauseMs = 20_000;

async function started(randomSeed, peers, options = {}) {
  const network = await createTestNetwork({ peers, randomSeed, latencyMs: [1, 5], ...options });
  const others = [...network.peers];
  const busy = network.addPeer({ maxPauseMs, tags: { role: "renderer" } });
  await network.advance(10_000);
  const statuses = (of = busy) => [
    ...new Set(others.filter((one) => one !== of).map((peer) => peer.peers().find(({ id }) => id === of.id).status)),
  ];
  return { network, others, busy, statuses };
}

for (const [peers, options] of [[1], [4], [16, { processors: { cores: "each" } }]]) {
  seededRuns(`among ${peers + 1} peers, a peer survives an announced pause`, 2, async (randomSeed) => {
    const { network, others, busy, statuses } = await started(randomSeed, peers, options);
    const deaths = [];
    for (const peer of [busy, ...others]) peer.on("dead", (event) => deaths.push(event.peer.address));
    for (let pause = 0; pause < 2; pause++) {
      network.freeze(busy);
      await network.advance(maxPauseMs);
      expect(statuses()).toEqual(["suspect"]);
      network.thaw(busy);
      await network.advance(5_000);
      expect([statuses(), deaths]).toEqual([["alive"], []]);
    }
  });
}

seededRuns("a peer that pauses for longer than announced is declared dead", 2, async (randomSeed) => {
  const { network, busy, statuses } = await started(randomSeed, 4);
  network.freeze(busy);
  await network.advance(maxPauseMs + 4_000);
  expect(statuses()).toEqual(["dead"]);
});

seededRuns("a killed peer is detected at once, or soon if it is killed during a pause", 2, async (randomSeed) => {
  for (const [pausedMs, foundMs] of [
    [0, 1_000],
    [12_000, 3_500],
  ]) {
    const { network, busy, statuses } = await started(randomSeed, 12);
    network.freeze(busy);
    await network.advance(pausedMs);
    network.crash(busy);
    await network.advance(foundMs);
    expect(statuses()).toEqual(["dead"]);
  }
});

seededRuns("an unreachable machine is declared dead despite its maxPauseMs", 2, async (randomSeed) => {
  const { network, others, busy, statuses } = await started(randomSeed, 4);
  network.partition([busy], others);
  await network.advance(5_000);
  expect(statuses()).toEqual(["dead"]);
});

seededRuns("pauses of one peer do not delay the death of another", 2, async (randomSeed) => {
  const { network, others, busy, statuses } = await started(randomSeed, 6);
  for (let pause = 0; pause < 4; pause++) {
    network.freeze(busy);
    await network.advance(6_000);
    network.thaw(busy);
    await network.advance(3_000);
  }
  await network.advance(3_000);
  network.freeze(others[2]);
  await network.advance(5_000);
  expect(statuses(others[2])).toEqual(["dead"]);
});

test("requests go to another responder during a pause", async () => {
  const { network, others, busy } = await started(1, 4);
  for (const peer of [busy, others[1]]) peer.answer("who", () => peer.id);
  await network.advance(1_000);
  network.freeze(busy);
  await network.advance(4_000);
  const answers = await network.until(Promise.all(Array.from({ length: 20 }, () => others[0].request("who"))));
  expect(new Set(answers.map((answer) => answer.text()))).toEqual(new Set([others[1].id]));
});

test("the announced pause is not an application tag, and survives setTags", async () => {
  const { network, others, busy, statuses } = await started(1, 3);
  busy.setTags({ role: "encoder" });
  await network.advance(1_000);
  expect(others[0].peers().find(({ id }) => id === busy.id).tags).toEqual({ role: "encoder" });
  expect(() => busy.setTags({ "hearsay.maxPauseMs": "1" })).toThrow("reserved: use the option maxPauseMs");
  network.freeze(busy);
  await network.advance(10_000);
  expect(statuses()).toEqual(["suspect"]);
});

test.each([-1, 120_001, Number.NaN, "5000"])("maxPauseMs: %s is refused", async (value) => {
  const network = await createTestNetwork({ peers: 1 });
  expect(() => network.addPeer({ maxPauseMs: value })).toThrow("maxPauseMs must be a number from 0 to 120000");
});

test("a process gets one warning if it stalls for longer than other peers tolerate", () => {
  const warnings = [];
  const paused = pauseWarning(
    peerDefaults,
    () => 5_000,
    (message) => warnings.push(message),
  );
  for (const forMs of [700, 5_000, 6_000, 9_000]) paused(forMs);
  expect(warnings).toEqual([expect.stringMatching(/6000 ms.*after 5000 ms.*maxPauseMs/)]);
});

seededRuns("a newcomer to a large network may pause in its first half minute, and not later", 1, async (randomSeed) => {
  const { network, statuses } = await started(randomSeed, 14);
  await network.advance(2_000);
  const newcomer = network.addPeer();
  for (const [afterMs, status] of [
    [2_000, "suspect"],
    [25_000, "dead"],
  ]) {
    await network.advance(afterMs);
    network.freeze(newcomer);
    await network.advance(10_000);
    expect(statuses(newcomer)).toEqual([status]);
    network.thaw(newcomer);
  }
});

seededRuns("a peer that may pause is back soon after each of three partitions", 2, async (randomSeed) => {
  const { network, busy, statuses } = await started(randomSeed, 4);
  for (let count = 0; count < 3; count++) {
    network.partition([busy]);
    await network.advance(8_000);
    expect(statuses()).toEqual(["dead"]);
    network.heal();
    await network.advance(15_000);
    expect(statuses()).toEqual(["alive"]);
  }
});

test("an observer's own stall does not use up an announced pause", async () => {
  const { network, others, busy, statuses } = await started(1, 1);
  const deaths = [];
  others[0].on("dead", (event) => deaths.push(event.peer.address));
  network.freeze(busy);
  await network.advance(6_000);
  network.freeze(others[0]);
  await network.advance(maxPauseMs);
  network.thaw(others[0]);
  network.thaw(busy);
  await network.advance(5_000);
  expect([statuses(), deaths]).toEqual([["alive"], []]);
});

for (const peers of [2, 5, 12, 20]) {
  seededRuns(
    `among ${peers} peers, a newcomer may pause before it knows that it is behind NAT`,
    peers > 13 ? 8 : 3,
    async (randomSeed) => {
      const { network, others, statuses } = await started(randomSeed, peers - 1);
      const deaths = [];
      for (const peer of others) peer.on("dead", (event) => deaths.push(event.peer.address));
      const newcomer = network.addPeer({ maxPauseMs, dialable: false });
      await network.advance(500);
      network.freeze(newcomer);
      await network.advance(maxPauseMs);
      network.thaw(newcomer);
      await network.advance(15_000);
      expect([statuses(newcomer), deaths]).toEqual([["alive"], []]);
    },
  );

  seededRuns(`among ${peers} peers, a newcomer's lost machine gets no pause allowance`, 3, async (randomSeed) => {
    const { network, statuses } = await started(randomSeed, peers - 1);
    const newcomer = network.addPeer({ maxPauseMs });
    await network.advance(500);
    network.partition([newcomer]);
    await network.advance(maxPauseMs);
    expect(statuses(newcomer)).toEqual(["dead"]);
  });
}
