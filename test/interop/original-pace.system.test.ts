/**
 * Deaths with the originals' real intervals. The tests mostly wait, so they run concurrently.
 * test/protocol/classic/seed.sim.test.ts has the deadlines of 45 s and of three leases, in virtual time.
 */
import { expect, test } from "vitest";
import { seedDefaults } from "../../src/protocol/seed/seed-core.ts";
import { patienceMs, until } from "../support/patience.ts";
import { freePorts } from "../support/ports.ts";
import { everyMessageReachesAll, isReply, leavesEveryList, shuffled } from "./checks.ts";
import { type Pace, type Program, Programs } from "./programs.ts";

const original: Pace = { messages: 1_000, everyMs: 5_000, livenessMs: 13_000 };
// A concurrent test must not end the programs of the others, so all end with the file.
const programs = new Programs();

// An original reports a death only to the majority of seeds that it has drawn. Of three seeds, one may thus get no
// report, which is the case of the next test. Of two, each gets it.
test.concurrent.each([
  ["their seeds, our peers", "theirs", "ours", 3],
  ["our seeds, our peers", "ours", "ours", 3],
  ["our seeds, their peers", "ours", "theirs", 2],
] as const)(
  "%s, at the pace of the originals: a killed peer leaves every seed's list",
  async (_mix, seedMake, peerMake, seedCount) => {
    const ports = await freePorts(seedCount + 5);
    const seeds = await Promise.all(ports.splice(0, seedCount).map((port) => programs.seed(seedMake, port)));
    const peers: Program[] = [];
    for (const port of shuffled(ports)) peers.push(await programs.peer(peerMake, port, seeds, original));
    const victim = peers[2]!;
    const isListed = () => seeds.some((seed) => seed.listed().includes(victim.address));
    const tested = () =>
      peerMake === "ours" ? peers[3]!.told("alive").length : peers[3]!.printed().filter(isReply).length;
    await until(() => isListed() && tested() > 0, "all are linked");
    victim.kill();
    await leavesEveryList(victim, seeds, 3 * original.livenessMs + patienceMs);
    for (const seed of seeds) {
      const expected = peers.filter(
        (peer) => peer !== victim && seed.log().some((line) => line.endsWith(peer.address)),
      );
      for (const { address } of expected) expect(seed.listed()).toContain(address);
    }
    const survivors = peers.filter((peer) => peer !== victim);
    if (peerMake === "ours") await everyMessageReachesAll(survivors, survivors, 3);
  },
);

test.concurrent("a seed of ours that gets no report from the originals removes a killed peer", async () => {
  const [one, two, three, four] = await freePorts(4);
  const [common, other] = await Promise.all([one, two].map((port) => programs.seed("ours", port)));
  await programs.peer("theirs", three, [common], original);
  const victim = await programs.peer("theirs", four, [common, other], original);
  await until(() => victim.printed().filter(isReply).length >= 2, "liveness goes round");
  victim.kill();
  await until(() => other.told("removed").length > 0, "the seed has removed it", 3 * seedDefaults.leaseMs + patienceMs);
  expect(common.told("removed")).toMatchObject([{ peer: victim.address, reporters: 1 }]);
  expect(other.told("removed")).toMatchObject([{ peer: victim.address, reporters: 0 }]);
});
