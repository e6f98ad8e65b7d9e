import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Pace, type Program, Programs } from "../../interop/programs.ts";
import { until } from "../../support/patience.ts";
import { freePorts } from "../../support/ports.ts";
import { askOnce, startClassicPeer } from "../../support/sockets.ts";

/** Slow enough that every healthy peer answers one of three consecutive probes, even on a busy machine. */
const pace: Pace = { messages: 10_000, everyMs: 500, livenessMs: 2_500 };
const ts = "1731234567.5";

describe("a network of processes", () => {
  const programs = new Programs();
  const seeds: Program[] = [];
  const peers: Program[] = [];
  afterAll(() => programs.end());

  beforeAll(async () => {
    const ports = await freePorts(8);
    for (const port of ports.slice(0, 3)) seeds.push(await programs.seed("ours", port));
    for (const port of ports.slice(3)) peers.push(await programs.peer("ours", port, seeds, pace));
    await until(() => peers.every((peer) => peer.told("joined").length > 0), "all have joined");
  });

  test("even a thousand forged death reports remove no live peer", async () => {
    const accused = peers[1]!;
    const report = `Dead Node:${accused.address}:${ts}:127.0.0.1`;
    for (const seed of seeds) {
      for (let batch = 0; batch < 10; batch++) {
        await Promise.all(Array.from({ length: 50 }, () => askOnce(seed.port, report)));
      }
      await askOnce(seed.port, report.repeat(500));
    }
    const asked = () => seeds.filter((seed) => seed.listed().includes(accused.address));
    await until(() => asked().every((seed) => seed.told("kept").length > 0), "the seeds have asked the accused");
    await until(() => seeds.every((seed) => seed.told("reported").length >= 1_000), "all reports have arrived");
    expect(asked()).toHaveLength(2);
    for (const seed of seeds) {
      expect(seed.told("reported")).toHaveLength(1_000);
      expect(seed.told("removed")).toEqual([]);
    }
    for (const seed of asked()) {
      // Repeated reports from one peer count as one reporter.
      expect(new Set(seed.told("kept").map(({ reporters }) => reporters))).toEqual(new Set([1]));
      expect((await askOnce(seed.port, "0.0.0.0:9")).split(",")).toContain(accused.address);
    }
    for (const peer of peers) expect(deadWithoutSilences(peer)).toEqual([]);
  });

  test("a stopped neighbor is dead after three missed tests, delays no other test, and rejoins when it resumes", async () => {
    const victim = peers[2]!;
    const others = peers.filter((peer) => peer !== victim);
    const isAbout = (event: { readonly [field: string]: unknown }) => event.peer === victim.address;
    const linkedTo = (peer: Program) => {
      const changes = peer.events().filter((event) => isAbout(event) && /^(un)?linked$/.test(event.event));
      return changes.at(-1)?.event === "linked";
    };
    await until(() => others.some(linkedTo), "somebody is linked to it");
    const neighbors = others.filter(linkedTo);
    const stoppedAt = Date.now();
    victim.kill("SIGSTOP");
    const since = (peer: Program, type: string) => {
      return peer.told(type).filter((event) => isAbout(event) && Date.parse(event.time) >= stoppedAt);
    };
    await until(
      () => neighbors.every((peer) => since(peer, "dead").length > 0),
      "all its neighbors say that it is dead",
    );
    for (const peer of neighbors) {
      expect(since(peer, "silent").map(({ silences }) => silences)).toEqual([1, 2, 3]);
      const afterMs = Date.parse(since(peer, "dead")[0]!.time) - stoppedAt;
      // test/protocol/classic/peer.test.ts has the upper bound, in virtual time.
      expect(afterMs).toBeGreaterThan(2 * pace.livenessMs);
    }
    await until(() => seeds.every((seed) => !seed.listed().includes(victim.address)), "it is off every list");
    for (const peer of neighbors) expect(heldUpBy(victim, peer), peer.address).toEqual([]);
    for (const peer of others) expect(deadWithoutSilences(peer)).toEqual([]);

    victim.kill("SIGCONT");
    await until(
      () => seeds.filter((seed) => seed.listed().includes(victim.address)).length >= 2,
      "it is registered again",
    );
    await until(() => others.some(linkedTo), "it is linked again");
    expect(victim.told("was-away")).not.toEqual([]);
    const missed = victim.heard().length;
    await until(() => victim.heard().length >= missed + 5, "it hears gossip again");
    for (const program of programs.all) expect(program.isRunning, program.address).toBe(true);
  });
});

test("a stopped seed does not hold up a peer's start: another is asked in its place", async () => {
  const programs = new Programs();
  const seeds: Program[] = [];
  for (const port of await freePorts(3)) seeds.push(await programs.seed("ours", port));
  const [stopped, ...going] = seeds as [Program, ...Program[]];
  stopped.kill("SIGSTOP");
  const addresses = seeds.map(({ address }) => address);
  const stages = await Promise.all([1, 2, 3, 4].map((randomSeed) => startClassicPeer(addresses, { randomSeed })));
  await until(() => stages.every(({ peer }) => peer.joined), "all have joined");
  const both = ({ address }: { address: string }) => going.every((seed) => seed.listed().includes(address));
  await until(() => stages.every(both), "all are registered with a majority");
  expect(stages.filter(({ warnings }) => /does not answer/.test(warnings.join())).length).toBeGreaterThan(0);
  for (const { warnings } of stages) for (const line of warnings) expect(line).toContain(stopped.address);
});

/**
 * The neighbors of a peer whose tests did not go on between the first silence of a stopped one and its death. On a starved machine a
 * test may end in silence: it has gone on all the same.
 */
function heldUpBy({ address: stopped }: Program, peer: Program): unknown[] {
  const events = peer.events();
  const firstSilence = events.findLastIndex((event) => event.peer === stopped && event.silences === 1);
  const death = events.findLastIndex((event) => event.peer === stopped && event.event === "dead");
  const waiting = new Set<unknown>();
  for (const { event, peer: other } of events.slice(0, firstSilence)) {
    if (event === "linked" && other !== stopped) waiting.add(other);
    else if (event === "unlinked") waiting.delete(other);
  }
  for (const { event, peer: other } of events.slice(firstSilence, death)) {
    if (/^(alive|silent|unlinked)$/.test(event)) waiting.delete(other);
  }
  return [...waiting];
}

/**
 * The peers that this one declared dead without three missed probes. On a starved machine, even healthy peers miss
 * some.
 */
function deadWithoutSilences(peer: Program): unknown[] {
  const silences = new Map<unknown, unknown>();
  const found: unknown[] = [];
  for (const event of peer.events()) {
    if (event.event === "silent") silences.set(event.peer, event.silences);
    else if (event.event === "dead" && silences.get(event.peer) !== 3) found.push(event.peer);
    else if (event.event === "alive" || event.event === "linked") silences.delete(event.peer);
  }
  return found;
}
