/** Hearsay shares a network with stand-ins for the original programs. test/interop/ has the other mixes. */
import { beforeEach, describe, expect, test } from "vitest";
import { complaintsOf, everyMessageReachesAll, leavesEveryList, pace, shuffled } from "../../interop/checks.ts";
import { type Program, Programs } from "../../interop/programs.ts";
import { until } from "../../support/patience.ts";
import { freePorts } from "../../support/ports.ts";

let programs: Programs;
beforeEach(() => {
  programs = new Programs();
});

describe("original and Hearsay seeds and peers together", () => {
  test("every message reaches all Hearsay peers, and a killed Hearsay peer is removed from every seed's list", async () => {
    const [one, two, three, ...ports] = await freePorts(8);
    const seeds = [
      await programs.seed("ours", one!),
      await programs.seed("theirs", two!),
      await programs.seed("theirs", three!),
    ];
    const peers: Program[] = [];
    // Which guarantee holds: ours are one piece among themselves, because each keeps a link to a lower address, and
    // those lowest here are ours. Originals come later, so each has a way, be it one-way, to one of ours. What ours
    // can't fix: an original that its own kind has refused, and that no one of ours is linked to, may hear nothing.
    for (const port of shuffled(ports.slice(0, 3))) peers.push(await programs.peer("ours", port, seeds, pace));
    const ours = [...peers];
    await until(() => ours.every((peer) => peer.told("joined").length > 0), "ours have joined");
    for (const port of ports.slice(3)) peers.push(await programs.peer("theirs", port, seeds, pace));
    await everyMessageReachesAll(peers, ours);
    for (const program of programs.all) expect(complaintsOf(program, peers.slice(3)), program.address).toEqual([]);

    const victim = ours[1]!;
    victim.kill();
    await leavesEveryList(victim, seeds);
    expect(peers.filter(({ isRunning }) => isRunning)).toHaveLength(4);
    for (const peer of peers.slice(3)) {
      for (const line of peer.complaints())
        expect(line).toMatch(/^Down: [\d.:]+: (connect|read|write) (ECONNREFUSED|ECONNRESET)/);
    }
  });

  test("Hearsay peers keep two-way links and reach each other if originals start first with the lowest addresses", async () => {
    const [one, two, three, ...ports] = await freePorts(8);
    const seeds = await Promise.all([one!, two!, three!].map((port) => programs.seed("ours", port)));
    const theirs: Program[] = [];
    for (const port of ports.slice(0, 2)) theirs.push(await programs.peer("theirs", port, seeds, pace));
    const ours: Program[] = [];
    for (const port of ports.slice(2)) ours.push(await programs.peer("ours", port, seeds, pace));
    await until(() => ours.every((peer) => peer.told("joined").length > 0), "ours have joined");
    // Each of our three peers wants at least two neighbors. So all are linked to each other or to an original that has
    // accepted them, and an original relays to every peer that it has accepted.
    await everyMessageReachesAll(ours, ours);
    for (const program of programs.all) expect(complaintsOf(program, theirs), program.address).toEqual([]);
  });
});
