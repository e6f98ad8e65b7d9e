/** The guarantees of requests and jobs, under faults at random times. */
import { expect } from "vitest";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { seededRandom } from "../../../../src/protocol/core/random.ts";
import { seededRuns } from "../../../support/seeded.ts";
import { codeOf, pause, peersOf } from "./scene.ts";

/** Makes all calls from two peers, each with several under way. */
async function callAll(
  count: number,
  callers: Peer[],
  lanes: number,
  call: (caller: Peer, id: number) => Promise<unknown>,
) {
  const outcomes: string[] = [];
  let next = 0;
  const lane = async (caller: Peer) => {
    while (next < count) outcomes.push(await codeOf(call(caller, next++)));
  };
  await Promise.all(callers.flatMap((caller) => Array.from({ length: lanes }, () => lane(caller))));
  return outcomes;
}

/** Defines the tests, each with `count` calls. */
export function testCallGuarantees(count: number): void {
  seededRuns("in a rolling restart with drain no request fails, and none runs twice", 1, async (randomSeed) => {
    const random = seededRandom(randomSeed);
    const latencyMs = [1, 1 + random.below(40)] as const;
    const { world, peers } = await peersOf(5, { randomSeed, latencyMs, isSettlingByItself: false });
    const runs = new Array<number>(count).fill(0);
    const serve = (peer: Peer) =>
      peer.answer("t", (question) => {
        runs[Number(question.text())]!++;
        return world.sleep(random.below(60));
      });
    for (const peer of peers.slice(2)) serve(peer);
    let isOver = false;
    let restarts = 0;
    const restart = async () => {
      for (; !isOver; restarts++) {
        const place = 2 + (restarts % 3);
        await world.sleep(random.below(200));
        await world.peers[place]!.drain();
        await world.sleep(1);
        const { peer } = world.start(place);
        serve(peer);
        await peer.ready({ atLeast: 5 });
      }
    };
    const restarting = restart();
    const options = (id: number) => (id % 2 === 0 ? { key: `${id}` } : {});
    const calls = callAll(count, peers.slice(0, 2), 4, (caller, id) => caller.request("t", `${id}`, options(id)));
    const outcomes = await world.until(calls);
    isOver = true;
    await world.until(restarting);
    expect(restarts).toBeGreaterThanOrEqual(3);
    expect([new Set(outcomes), new Set(runs)]).toEqual([new Set(["resolved"]), new Set([1])]);
  });

  seededRuns(
    "with one worker killed and one frozen all jobs finish, and only theirs run again",
    1,
    async (randomSeed) => {
      const random = seededRandom(randomSeed);
      const latencyMs = [1, 1 + random.below(20)] as const;
      const { world, peers } = await peersOf(6, { randomSeed, latencyMs, isSettlingByItself: false });
      const runs = Array.from({ length: count }, () => [] as { place: number; attempt: number }[]);
      for (const place of [2, 3, 4, 5]) {
        const work = async ({ payload, attempt }: { payload: Uint8Array; attempt: number }) => {
          runs[Number(payload.toString())]!.push({ place, attempt });
          await world.sleep(random.below(60), world.members[place]);
        };
        peers[place]!.work("t", work, { concurrency: 1 + random.below(4) });
      }
      const jobs = callAll(count, peers.slice(0, 2), 50, (caller, id) => caller.dispatch("t", `${id}`));
      await world.until(world.sleep(200 + random.below(500)));
      world.members[2]!.crash();
      await world.until(world.sleep(random.below(1_000)));
      await pause(world, 3, random.below(8_000));
      expect(new Set(await world.until(jobs))).toEqual(new Set(["resolved"]));
      expect(runs.filter((ofJob) => ofJob.length === 0)).toEqual([]);
      expect(runs.filter((ofJob) => ofJob.filter(({ place }) => place > 3).length > 1)).toEqual([]);
      for (const ofJob of runs) expect(new Set(ofJob.map(({ attempt }) => attempt)).size).toBe(ofJob.length);
    },
  );
}
