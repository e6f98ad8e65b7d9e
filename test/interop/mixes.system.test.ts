import { beforeEach, describe, expect, test } from "vitest";
import { until } from "../support/patience.ts";
import { freePorts } from "../support/ports.ts";
import { startClassicPeer, startSeed } from "../support/sockets.ts";
import { complaintsOf, everyMessageReachesAll, isReply, leavesEveryList, pace, shuffled } from "./checks.ts";
import { type Program, Programs } from "./programs.ts";

let programs: Programs;
beforeEach(() => {
  programs = new Programs();
});

describe("their seeds, our peers", () => {
  test("every message reaches every peer once, and a killed peer leaves every seed's list", async () => {
    const [one, two, three, ...ports] = await freePorts(8);
    const seeds = await Promise.all([one!, two!, three!].map((port) => programs.seed("theirs", port)));
    const peers: Program[] = [];
    for (const port of shuffled(ports)) peers.push(await programs.peer("ours", port, seeds, pace));
    await until(() => peers.every((peer) => peer.told("joined").length > 0), "all have joined");
    await everyMessageReachesAll(peers, peers);

    for (const peer of peers) {
      const registrations = seeds.flatMap((seed) => seed.listed()).filter((address) => address === peer.address);
      // ⌊3/2⌋+1 seeds, and each of them once: an original seed never looks for the entry that is there.
      expect(registrations).toHaveLength(2);
    }
    for (const seed of seeds) expect(new Set(seed.listed()).size).toBe(seed.listed().length);
    for (const program of programs.all) expect(program.complaints(), program.address).toEqual([]);

    const [victim, ...survivors] = peers as [Program, ...Program[]];
    victim.kill();
    await leavesEveryList(victim, seeds);
    for (const seed of seeds) for (const { address } of survivors) if (seed.listed().includes(address)) return;
    throw new Error("no survivor is on any list");
  });

  test("our peers register with an original seed once, however often they renew with ours", async () => {
    const [theirs] = await freePorts(1);
    const original = await programs.seed("theirs", theirs!);
    const own = await startSeed();
    const { address } = await startClassicPeer([original.address, own.address], { config: { renewIntervalMs: 200 } });
    // The peer stays on the line for 2 s to see whether a seed hangs up; an original never does.
    await until(() => own.events.filter(({ type }) => type === "renewed").length >= 15, "it is renewed with ours");
    expect(original.listed()).toEqual([address]);
    expect(own.seed.peers()).toEqual([address]);
  });

  test("a restarted peer appears twice in an original seed's list, but never becomes its own neighbor", async () => {
    const [theirs, port, other] = await freePorts(3);
    const seeds = [await programs.seed("theirs", theirs!)];
    const first = await startClassicPeer([seeds[0]!.address], { port: port! });
    await until(() => first.peer.joined, "it has joined");
    first.peer.crash();
    const second = await startClassicPeer([seeds[0]!.address], { port: port! });
    await until(() => second.peer.joined, "it has joined again");
    expect(seeds[0]!.listed()).toEqual([second.address, second.address]);
    const third = await startClassicPeer([seeds[0]!.address], { port: other! });
    await until(() => third.peer.neighbors().length > 0 && second.peer.neighbors().length > 0, "they are linked");
    expect(second.peer.neighbors()).toEqual([third.address]);
    expect(third.peer.neighbors()).toEqual([second.address]);
  });
});

describe("our seeds, their peers", () => {
  test("each peer learns of all earlier ones, live peers stay listed, and a killed one is removed from every list", async () => {
    // The seeds run in this process, so that they can have short leases. Originals never renew, so they are probed when
    // each lease ends. A dead peer refuses at once, so the long timeout matters only for slow ones.
    const config = { leaseMs: 1_500, checkTimeoutMs: 10_000, recheckMs: 200 };
    const seeds = await Promise.all([1, 2, 3].map(() => startSeed({ config })));
    const peers: Program[] = [];
    for (const port of shuffled(await freePorts(5))) peers.push(await programs.peer("theirs", port, seeds, pace));
    for (const [index, peer] of peers.entries()) {
      // Any two majorities share a seed, so nobody is missing from the union.
      const told = peer.log().filter((line) => /^[\d.]+:\d+$/.test(line));
      expect(told.sort()).toEqual(
        peers
          .slice(0, index)
          .map(({ address }) => address)
          .sort(),
      );
    }
    const listings = () => seeds.map(({ seed }) => seed.peers());
    expect(listings().flat()).toHaveLength(peers.length * 2);
    const before = listings();
    await until(() => peers.every((peer) => peer.heard().length > 0), "everyone hears somebody");
    await until(() => peers.every((peer) => peer.printed().filter(isReply).length >= 2), "liveness goes round");
    expect(listings()).toEqual(before);
    expect(seeds.flatMap(({ warnings }) => warnings)).toEqual([]);
    for (const peer of peers) expect(complaintsOf(peer, peers), peer.address).toEqual([]);

    const victim = peers[2]!;
    victim.kill();
    await until(() => !listings().flat().includes(victim.address), "the dead one is off every list");
    expect(listings()).toEqual(before.map((list) => list.filter((address) => address !== victim.address)));
    const survivors = peers.filter((peer) => peer !== victim);
    expect(survivors.every(({ isRunning }) => isRunning)).toBe(true);
    // A connection that the victim had open may have been reset.
    const complaints = (peer: Program) =>
      complaintsOf(peer, peers).filter((line) => !/ (read|connect) ECONNRESET/.test(line));
    for (const peer of survivors) expect(complaints(peer), peer.address).toEqual([]);
  });
});
