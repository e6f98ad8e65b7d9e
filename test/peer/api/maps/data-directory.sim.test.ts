/** `latest` maps in the data directories of a test network. */
import { expect, test } from "vitest";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { createTestNetwork } from "../../../../src/sim/test-network.ts";
import { Dice } from "../../../../tools/checker/common/dice.ts";
import { seededRuns } from "../../../support/seeded.ts";

function valuesOf(peer: Peer): Record<string, string> {
  const values = peer.latest("settings").entries();
  return Object.fromEntries(values.map((value) => [value.key, value.text()]));
}

seededRuns("flushed writes survive crashes of all processes, whichever start first", 40, async (randomSeed) => {
  const dice = new Dice(randomSeed);
  const directories = dice.pick([["a"], ["a", "b", "c"]]);
  await using network = await createTestNetwork({ peers: 0, dataDir: directories, randomSeed });
  const expected: Record<string, string> = {};
  const startAll = async (): Promise<Peer[]> => {
    const first = dice.between(0, 2);
    const peers: Peer[] = [];
    for (let index = 0; index < 3; index++) {
      peers.push(network.addPeer({ dataDir: directories[(first + index) % directories.length]! }));
      for (const key of ["x", "y", "z"])
        if (key in expected) peers.at(-1)!.latest("settings").setDefault(key, "default");
      await network.advance(dice.pick([0, 10, 5_000]));
    }
    await network.advance(30_000);
    for (const peer of peers) expect(valuesOf(peer)).toEqual(expected);
    return peers;
  };
  for (let round = 0; round < 4; round++) {
    const running = await startAll();
    // The processes that end early leave outdated copies in their directories.
    while (running.length > 0) {
      const [key, value] = [dice.pick(["x", "y", "z"]), dice.oneIn(3) ? undefined : `${round} ${running.length}`];
      const isDiskless = directories.length > 1 && dice.oneIn(3);
      const writer = isDiskless ? network.addPeer({ observer: true }) : dice.pick(running);
      const map = writer.latest("settings");
      await network.until(map.ready());
      for (const one of ["first", value]) {
        if (one === undefined) map.delete(key);
        else map.set(key, one);
        await network.until(map.flush());
      }
      if (value === undefined) delete expected[key];
      else expected[key] = value;
      if (isDiskless) network.crash(writer);
      for (const peer of running.splice(0, dice.between(1, 3))) network.crash(peer);
      await network.advance(10_000);
    }
  }
  await startAll();
});

test("a frozen process delays the flush of another in its directory by a second", async () => {
  await using network = await createTestNetwork({ peers: 2, dataDir: "a" });
  const [writer, other] = network.peers as [Peer, Peer];
  network.freeze(other);
  const begunAt = network.now;
  writer.latest("settings").set("tea", "1");
  await network.until(writer.latest("settings").flush());
  expect(network.now - begunAt).toBeLessThanOrEqual(1_000);
});

test("a process reads what another has stored without reaching it", async () => {
  await using network = await createTestNetwork({ peers: 2, dataDir: "a" });
  const [writer, other] = network.peers as [Peer, Peer];
  network.cut(writer, other);
  writer.latest("settings").set("tea", "1");
  await network.until(writer.latest("settings").flush());
  network.crash(writer);
  await network.advance(2_000);
  expect(valuesOf(other)).toEqual({ tea: "1" });
});

test("with several machines, flush still waits for another peer", async () => {
  await using network = await createTestNetwork({ peers: 2, dataDir: ["a", "b"] });
  const [writer, other] = network.peers as [Peer, Peer];
  network.freeze(other);
  writer.latest("settings").set("tea", "1");
  await expect(network.until(writer.latest("settings").flush())).rejects.toMatchObject({ code: "timeout" });
});
