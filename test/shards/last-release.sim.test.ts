/** Shards and elections whose processes run the last release and the working tree. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { hasRelease, lastRelease } from "../../tools/build/release.js";
import { bundleRelease } from "../../tools/checker/machines/release-library.js";
import { addPeerOf, type ShardRelease } from "../../tools/checker/shards/releases.js";
import { type AddCandidate, runsAfterHealedClaim } from "../api/membership/healed-claim.js";
import { Runs } from "../api/membership/runs.js";
import { loadsOf, Rooms } from "./rooms.js";

describe.runIf(hasRelease(lastRelease))(`beside hosts of release ${lastRelease.version}`, () => {
  let release: ShardRelease;
  beforeAll(async () => {
    const folder = mkdtempSync(join(tmpdir(), "hearsay-release-"));
    release = await import(await bundleRelease(folder));
    return () => rmSync(folder, { recursive: true });
  }, 120_000);

  test.each([1, 2])("an upgrade and its rollback keep every state and one leader, with atLeast %i", async (atLeast) => {
    const rooms = await Rooms.start({ count: 9, atLeast });
    const runs = new Runs();
    const hosts = await rooms.hosts(3, { release });
    for (const { peer } of hosts) runs.elect(peer, undefined, { atLeast });
    for (let step = 1; step <= 6; step++) {
      await rooms.network.until(hosts.shift()!.peer.drain());
      hosts.push(await rooms.host(step > 3 ? { release } : {}));
      runs.elect(hosts[2]!.peer, undefined, { atLeast });
      expect(await rooms.countAll(hosts[step % 3]!.shards)).toEqual([step]);
      await rooms.network.advance(2_000);
      expect([runs.running.length, runs.most, loadsOf(...hosts)]).toEqual([1, 1, [3, 3, 3]]);
    }
  });

  test.each([
    ["released", "today"],
    ["today", "released"],
  ])("a claim of %s from within a partition, beside candidates of %s, leads to one run", async (own, others) => {
    const add: AddCandidate = (network, role) =>
      (role === "cut-off" ? own : others) === "released" ? addPeerOf(release, network) : network.addPeer();
    expect(await runsAfterHealedClaim(1, "changes sides", add)).toBe(1);
  });

  test("a host that resumes yields to them", async () => {
    const rooms = await Rooms.start({ count: 4 });
    const [frozen, old] = [await rooms.host(), await rooms.host({ release })];
    await rooms.countAll();
    const [called, uncalled] = frozen.running;
    rooms.network.freeze(frozen.peer);
    await rooms.network.until(() => old.running.size === 4);
    for (const count of [1, 2]) expect(await rooms.count(called!)).toBe(count);
    rooms.network.thaw(frozen.peer);
    expect([await rooms.count(called!, frozen.shards), await rooms.count(uncalled!), old.errors]).toEqual([3, 2, []]);
  });

  test("a shard that both releases have used in a partition opens without state", async () => {
    const rooms = await Rooms.start({ count: 2 });
    const [cutOff, old] = [await rooms.host(), await rooms.host({ release })];
    const [shard] = cutOff.running;
    rooms.network.partition([cutOff.peer]);
    await rooms.network.until(() => old.running.size === 2);
    expect([await rooms.count(shard!), await rooms.count(shard!, cutOff.shards)]).toEqual([1, 1]);
    rooms.network.heal();
    await rooms.network.until(() => old.errors.length > 0 && loadsOf(cutOff, old).join() === "1,1");
    expect(await rooms.count(shard!)).toBe(1);
  });

  test("they take the shards of a host that stands back", async () => {
    const rooms = await Rooms.start({ count: 4 });
    const old = await rooms.host({ release });
    await rooms.countAll();
    await rooms.host({ open: () => JSON.parse("{") });
    expect([old.running.size, await rooms.countAll(old.shards)]).toEqual([4, [2]]);
  });

  test("a drain keeps its states while one of them is stalled", async () => {
    const rooms = await Rooms.start({ count: 12 });
    const [stalled] = await rooms.hosts(2, { release, maxPauseMs: 30_000 });
    const [leaving] = await rooms.hosts(2);
    await rooms.countAll();
    rooms.network.freeze(stalled!.peer);
    await rooms.network.until(leaving!.peer.drain({ timeoutMs: 10_000 }));
    rooms.network.thaw(stalled!.peer);
    expect(await rooms.countAll()).toEqual([2]);
  });
});
