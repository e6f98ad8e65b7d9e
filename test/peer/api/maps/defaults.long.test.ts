/** `setDefault` through deployments: the running code's default beats a stored one, and never a `set`. */
import { describe, expect, test } from "vitest";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { createTestNetwork } from "../../../../src/sim/test-network.ts";
import { ApiWorld } from "../../../support/api/api-world.ts";
import { dayMs, forKeys, sentEntries } from "./keys.ts";
import { limitAt, release } from "./releases.ts";

/** The values that `changes()` reports from now on. */
function changesAt(peer: Peer): (string | undefined)[] {
  const seen: (string | undefined)[] = [];
  const changes = peer.latest("settings").changes();
  void (async () => {
    for await (const { value } of changes) seen.push(value?.text());
  })();
  return seen;
}

describe.each(["before", "after"])("with setDefault %s ready", (when) => {
  test.each(["a data directory", "a map file"])("each deployment and rollback applies over %s", async (place) => {
    await using network = await createTestNetwork({ peers: 0, dataDir: "data" });
    const world = new ApiWorld();
    const clock = place === "a map file" ? world : network;
    const seen: unknown[] = [];
    for (const limit of ["100", "500", "100", "100", "7", undefined]) {
      const peer = place === "a map file" ? world.start(0).peer : network.addPeer();
      const settings = peer.latest("settings", place === "a map file" ? { file: "settings" } : {});
      if (when === "after") await clock.until(settings.ready());
      if (limit !== undefined) settings.setDefault("limit", limit);
      await clock.until(settings.ready());
      seen.push(limitAt(peer));
      await clock.until(settings.flush());
      await clock.until(peer.close());
    }
    expect(seen).toEqual(["100", "500", "100", "100", "7", "7"]);
  });
});

test("a rolling deployment and its rollback each change the value once", async () => {
  await using network = await createTestNetwork({ peers: 1 });
  const seen = changesAt(network.peers[0]!);
  const running: Peer[] = [];
  for (const limit of ["100", "500", "100"]) {
    for (let index = 0; index < 3; index++) {
      const peer = release(network, limit);
      await network.until(peer.latest("settings").ready());
      expect(limitAt(peer)).toBe(limit);
      await network.advance(5_000);
      if (running.push(peer) > 3) await network.until(running.shift()!.drain());
      await network.advance(5_000);
      expect(running.map(limitAt)).toEqual(running.map(() => limit));
    }
  }
  expect(seen).toEqual(["100", "500", "100"]);
});

test.each(["drains", "crashes"])("when the only process of a release %s, the others' default returns", async (how) => {
  await using network = await createTestNetwork({ peers: 1 });
  const seen = changesAt(network.peers[0]!);
  const others = [release(network, "100"), release(network, "100")];
  await network.advance(5_000);
  const canary = release(network, "500");
  await network.advance(180_000);
  expect(others.map(limitAt)).toEqual(["500", "500"]);
  if (how === "drains") await network.until(canary.drain());
  else network.crash(canary);
  await network.advance(20_000);
  expect(seen).toEqual(["100", "500", "100"]);
});

test("the default of a directory that returns late never shows where the code has another", async () => {
  await using network = await createTestNetwork({ peers: 0, dataDir: ["a", "b", "c"] });
  for (const limit of ["1", "2", "100"]) {
    const peer = release(network, limit, "a");
    await network.advance(20_000);
    await network.until(peer.close());
  }
  const deployed = release(network, "500", "b");
  const seen = changesAt(deployed);
  await network.advance(20_000);
  const late = release(network, undefined, "a");
  await network.advance(30_000);
  expect([limitAt(deployed), limitAt(late), seen]).toEqual(["500", "500", []]);
});

test("a stored default loses although its writer's clock was ahead", async () => {
  const world = new ApiWorld();
  const young = world.start(0);
  await world.run(1_000);
  const settings = world.start(1, []).peer.latest("settings", { file: "settings" });
  settings.setDefault("limit", "100");
  await world.until(settings.flush());
  world.members[1]!.crash();
  young.peer.latest("settings").setDefault("limit", "500");
  // The file's writer started after this process, which has never heard of it.
  await world.until(young.peer.latest("settings", { file: "settings" }).ready());
  expect(limitAt(young.peer)).toBe("500");
});

test.each(["full", "neighbors"] as const)(
  "two releases that keep calling setDefault agree, and then send nothing, with a %s member list",
  async (directory) => {
    const world = new ApiWorld({ tuning: { directory: { directory } } });
    const releases: [Peer, string][] = [];
    for (let index = 0; index < 12; index++) {
      releases.push([world.add(), index < 8 ? "100" : "500"]);
      for (const [peer, limit] of releases) peer.latest("settings").setDefault("limit", limit);
      await world.run(3_000);
    }
    world.frames = [];
    for (let minute = 0; minute < 3; minute++) {
      for (const [peer, limit] of releases) peer.latest("settings").setDefault("limit", limit);
      await world.run(60_000);
    }
    expect([new Set(world.peers.map(limitAt)), sentEntries(world)]).toEqual([new Set(["500"]), 0]);
  },
);

test("many defaults return when their overrider leaves", async () => {
  await using network = await createTestNetwork({ peers: 1 });
  const settings = network.peers[0]!.latest("settings");
  forKeys(5_000, (key) => settings.setDefault(key, "old"));
  await network.advance(1_000);
  const canary = network.addPeer();
  forKeys(5_000, (key) => canary.latest("settings").setDefault(key, "new"));
  const counts = () => Map.groupBy(settings.entries(), (value) => value.text());
  await network.advance(20_000);
  expect(counts().get("new")).toHaveLength(5_000);
  await network.until(canary.close());
  await network.advance(5_000);
  expect(counts().get("old")).toHaveLength(5_000);
});

test("a set wins over a default even if it has the same value, or its writer's clock shows 1970", async () => {
  const world = new ApiWorld();
  const { peer } = await world.join();
  world.aheadMs.set(peer, -world.network.now);
  peer.latest("settings").setDefault("limit", "100");
  peer.latest("settings").set("limit", "100");
  world.start(1).peer.latest("settings").setDefault("limit", "500");
  await world.run(5_000);
  expect(world.peers.map(limitAt)).toEqual(["100", "100"]);
});

test("a deleted key stays deleted weeks later", async () => {
  const world = new ApiWorld();
  const open = () => world.start(0).peer.latest("settings", { file: "settings" });
  const first = open();
  first.delete("limit");
  await world.until(first.flush());
  world.members[0]!.crash();
  world.jump(30 * dayMs);
  const second = open();
  await world.until(second.ready());
  second.setDefault("limit", "500");
  expect(second.get("limit")).toBeUndefined();
});

test("a default returns although the process that replaced it has come and gone behind a partition", async () => {
  await using network = await createTestNetwork({ peers: 1, seeds: 1 });
  const old = release(network, "100");
  await network.advance(5_000);
  network.partition([old]);
  const canary = release(network, "500");
  await network.advance(5_000);
  await network.until(canary.close());
  // The member lists forget the canary.
  await network.advance(1_200_000);
  network.heal();
  await network.advance(240_000);
  expect([old, network.peers[0]!].map(limitAt)).toEqual(["100", "100"]);
});
