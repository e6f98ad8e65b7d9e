/** Shards and elections without data directories, whose processes run the last release and the working tree. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { hasRelease, lastRelease } from "../../../tools/build/release.ts";
import { bundleRelease } from "../../../tools/checker/machines/release-library.ts";
import { addPeerOf, type ShardRelease } from "../../../tools/checker/shards/releases.ts";
import { type AddCandidate, runsAfterHealedClaim } from "../../peer/api/membership/healed-claim.ts";
import { Runs } from "../../peer/api/membership/runs.ts";
import { type Host, type HostPlan, loadsOf, Rooms } from "./rooms.ts";

describe.runIf(hasRelease(lastRelease))(`beside hosts of release ${lastRelease.version}`, () => {
  let release: ShardRelease;
  beforeAll(async () => {
    const folder = mkdtempSync(join(tmpdir(), "hearsay-release-"));
    release = await import(await bundleRelease(folder));
    return () => rmSync(folder, { recursive: true });
  }, 120_000);

  const old = (): HostPlan => ({ release });

  test.each([1, 2])(
    "an upgrade and its rollback fail no call and no drain, and keep one leader, with atLeast %i",
    async (atLeast) => {
      const rooms = await Rooms.start({ count: 9, atLeast });
      const runs = new Runs();
      const hosts = await rooms.hosts(3, old());
      for (const { peer } of hosts) runs.elect(peer, undefined, { atLeast });
      for (let step = 1; step <= 6; step++) {
        const leaving = hosts.shift()!;
        await rooms.network.until(leaving.peer.drain(), { limitMs: 2_000 });
        expect(leaving.errors).toEqual([]);
        hosts.push(await rooms.host(step > 3 ? old() : {}));
        runs.elect(hosts[2]!.peer, undefined, { atLeast });
        await rooms.countAll(hosts[step % 3]!.shards);
        await rooms.network.advance(2_000);
        expect([runs.running.length, runs.most, loadsOf(...hosts)]).toEqual([1, 1, [3, 3, 3]]);
      }
    },
  );

  test.each([
    ["released", "today"],
    ["today", "released"],
  ])("a claim of %s from within a partition, beside candidates of %s, leads to one run", async (own, others) => {
    const add: AddCandidate = (network, role) =>
      (role === "cut-off" ? own : others) === "released" ? addPeerOf(release, network) : network.addPeer();
    expect(await runsAfterHealedClaim(1, "changes sides", add)).toBe(1);
  });

  test.each(["released", "today"])(
    "after a partition, an owner of %s opens again what the other has used",
    async (owner) => {
      const rooms = await Rooms.start({ count: 2 });
      const hosts = [await rooms.host(old()), await rooms.host()];
      rooms.network.partition([hosts[0]!.peer]);
      await rooms.network.until(() => loadsOf(...hosts).join() === "2,2", { limitMs: 200_000 });
      for (const { shards } of hosts) await rooms.countAll(shards);
      rooms.network.heal();
      await rooms.network.advance(70_000);
      const { errors }: Host = hosts[owner === "released" ? 0 : 1]!;
      expect([loadsOf(...hosts), errors[0]?.code]).toEqual([[1, 1], "aborted"]);
    },
  );
});
