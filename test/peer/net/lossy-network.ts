/**
 * Tests real processes in network namespaces, with loss and delay on every path, one-way and two-way cuts, and a
 * machine that suddenly disappears.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { beforeAll, describe, expect, test, vi } from "vitest";
import { atEnd } from "../../support/cleanup.ts";
import type { Sayings } from "./actor.ts";
import { Actors, type Played } from "./actors.ts";
import { Land, type Weather } from "./namespaces/land.ts";
import { lackingOf, untilAll, untilAllSay } from "./played.ts";

/** This timeout only ends hangs. It checks no guarantee, because a busy machine may give the test little CPU time. */
const limitMs = 180_000;
/** These apply in each direction, so a round trip takes 100 ± 40 ms, and one in ten is lost. */
const weather: Partial<Weather> = { delayMs: 50, jitterMs: 20, lossShare: 0.05 };
const isRequired = process.env.CI === "true" || process.env.HEARSAY_REQUIRE_NAMESPACES === "1";
const obstacle = Land.obstacle();
if (obstacle !== undefined && !isRequired) console.log(`skipped: no network namespaces here: ${obstacle}`);

/** Declares the tests. `count` is an even number, because the machines are split in two halves. */
export function describeLossyNetwork(count: number): void {
  const knowsAll = ({ peers }: Sayings): boolean => aliveIn(peers).length === count;
  // A test waits three times at most.
  vi.setConfig({ testTimeout: 4 * limitMs, hookTimeout: 4 * limitMs });

  describe.skipIf(obstacle !== undefined && !isRequired)(`${count} machines, 5 % loss, 50 ms ± 20 ms`, () => {
    const actors = new Actors("as processes");
    let land: Land;
    let played: Played[] = [];
    const numbers = Array.from({ length: count }, (_none, number) => number);

    beforeAll(async () => {
      if (obstacle !== undefined) throw new Error(`network namespaces are required, and there are none: ${obstacle}`);
      land = await Land.make(count);
      await land.change(weather);
      const places = numbers.map((number) => ({
        namespace: land.namespaces[number]!,
        ip: land.ipOf(number),
        port: 7_000,
      }));
      // Flap damping keeps out a peer that could not receive. It is shortened here, or the test would take minutes.
      const peer = { insecure: true, config: { directory: { flapDampingMs: 5_000 } } };
      played = await Promise.all(places.map((place) => actors.start([`${land.ipOf(0)}:7000`], { ...place, peer })));
      for (const one of played) await one.join();
    });

    // Cleanups run in reverse order. Register this one first, so that it runs after all peers have ended.
    atEnd(() => land?.remove());

    test("all find each other", async () => {
      await untilAllSay(played, knowsAll, "all know all", limitMs);
    });

    test("messages reach all peers once and in order, and no peer is declared dead", async () => {
      const sources = [played[1]!, played[4]!];
      const streamed = await Promise.all(
        sources.map((source) => source.stream({ rate: 20, forMs: 5_000, payloadBytes: 100 })),
      );
      const due = new Map(sources.map(({ id }, i) => [id, streamed[i]!.published]));
      for (const { published, failed } of streamed) {
        // On a busy machine, no peer may acknowledge a message in time, and `publish` then fails with `timeout`.
        const { timeout = 0, ...others } = failed;
        expect([published + timeout, others]).toEqual([100, {}]);
      }
      const reports = await untilAll(played, (report) => lackingOf(report, due) === 0, "all have all", limitMs);
      for (const { faults, gaps } of reports) expect({ faults, gaps }).toEqual({ faults: [], gaps: [] });
      for (const { sayings } of await untilAllSay(played, knowsAll, "all know all", limitMs))
        expect(deathsIn(sayings)).toEqual([]);
      expect((await land.change({})).lost).toBeGreaterThan(50);
    });

    test("all peers agree on the status of a peer that can't receive and one that can't send, and both recover", async () => {
      const [deaf, mute] = [1, 4];
      const others = numbers.filter((number) => number !== deaf && number !== mute);
      const toDeaf = numbers.filter((from) => from !== deaf).map((from) => [from, deaf] as const);
      const fromMute = numbers.filter((to) => to !== mute).map((to) => [mute, to] as const);
      await land.change({ cuts: [...toDeaf, ...fromMute] });
      const judges = others.map((number) => played[number]!);
      const gone = [played[deaf]!.id, played[mute]!.id].sort();
      // No peer may believe the accusations of those two, even briefly.
      const agrees = ({ peers }: Sayings) => {
        const dead = peers.filter(({ status }) => status === "dead").map(({ id }) => id);
        return dead.sort().join() === gone.join() && aliveIn(peers).length === judges.length;
      };
      const said = await untilAllSay(judges, agrees, "both are dead to the others, and nobody else is", limitMs);
      const addresses = [deaf, mute].map((number) => `dead ${played[number]!.address}`);
      for (const { sayings } of said) expect(new Set(deathsIn(sayings))).toEqual(new Set(addresses));
      // Wait until TCP's retransmission backoff has grown.
      await sleep(5_000);
      await land.change({ cuts: [] });
      await untilAllSay(played, knowsAll, "all know all again", limitMs);
    });

    test("a partitioned network heals, and all member lists converge", async () => {
      const half = count / 2;
      const cuts = numbers.flatMap((from) =>
        numbers.filter((to) => from < half !== to < half).map((to) => [from, to] as const),
      );
      await land.change({ cuts });
      const seesHalf = ({ peers }: Sayings) => aliveIn(peers).length === half;
      await untilAllSay(played, seesHalf, "each half is alone", limitMs);
      await sleep(3_000);
      await land.change({ cuts: [] });
      const all = await untilAllSay(played, knowsAll, "all know all again", limitMs);
      for (const { peers } of all) expect(aliveIn(peers)).toEqual(aliveIn(all[0]!.peers));
    });

    test("all peers declare a lost machine dead, and no other", async () => {
      const victim = played.at(-1)!;
      const remaining = played.slice(0, -1);
      await untilAllSay(played, knowsAll, "all know all", limitMs);
      // Ignore the events of earlier tests.
      const before = (await Promise.all(remaining.map((one) => one.sayings()))).map(({ sayings }) => sayings.length);
      const number = count - 1;
      await land.change({ cuts: numbers.flatMap((other) => [[other, number] as const, [number, other] as const]) });
      await victim.kill();
      const isDead = ({ peers }: Sayings) => peers.find(({ id }) => id === victim.id)?.status === "dead";
      const said = await untilAllSay(remaining, isDead, "it is dead", limitMs);
      for (const [i, { sayings }] of said.entries()) {
        expect(deathsIn(sayings.slice(before[i]))).toEqual([`dead ${victim.address}`]);
      }
    });
  });
}

/** The live peers, each with the fields that identify its state. */
function aliveIn(peers: Sayings["peers"]): string[] {
  const living = peers.filter(({ status }) => status === "alive");
  return living.map(({ id, address, epoch }) => `${id} ${address} ${epoch}`).sort();
}

function deathsIn(sayings: readonly string[]): string[] {
  return sayings.filter((saying) => saying.startsWith("dead"));
}
