import { describe, expect, test } from "vitest";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { createTestNetwork } from "../../../../src/sim/test-network.ts";
import { ApiWorld } from "../../../support/api/api-world.ts";
import { forKeys } from "./keys.ts";

async function pair() {
  const world = new ApiWorld();
  const [writer, other] = [await world.join(), await world.join()];
  await world.run(1_000);
  return { world, writer, other, map: writer.peer.latest("prices") };
}

function lossesOf(peer: Peer): unknown[] {
  const losses: unknown[] = [];
  peer.on("storage", ({ lost }) => losses.push(lost));
  return losses;
}

describe("flush", () => {
  test("resolves when all writes are at the other peer, however slow the link is", async () => {
    const { world, other, map } = await pair();
    world.network.setBandwidth({ linkBytesPerS: 200_000 });
    forKeys(2_000, (key) => map.set(key, new Uint8Array(1_000)));
    await world.until(map.flush());
    expect(other.peer.latest("prices").entries()).toHaveLength(2_000);
  });

  test("waits for a second write to a key whose first is under way", async () => {
    const { world, other, map } = await pair();
    map.set("tea", "1");
    const first = map.flush();
    await world.run(2);
    map.set("tea", "2");
    await world.until(first.then(() => map.flush()));
    expect(other.peer.latest("prices").get("tea")?.text()).toBe("2");
  });

  test("of a peer that is still joining waits for its first neighbor", async () => {
    const { world, writer } = await pair();
    const map = world.start(1).peer.latest("prices");
    map.set("tea", "1");
    await world.until(map.flush());
    expect(writer.peer.latest("prices").get("tea")?.text()).toBe("1");
  });

  test("rejects when the search finds no other peer, and names the step", async () => {
    const world = new ApiWorld();
    const map = world.start(0, [1]).peer.latest("prices");
    map.set("tea", "1");
    const message = expect.stringContaining("HEARSAY_DATA_DIR");
    await expect(world.until(map.flush())).rejects.toMatchObject({ code: "alone", message });
  });

  test("rejects once the only peer that has confirmed the write has left", async () => {
    const { world, other, map } = await pair();
    map.set("tea", "1");
    await world.until(map.flush());
    await other.peer.close();
    await world.run(1_000);
    await expect(world.until(map.flush())).rejects.toMatchObject({ code: "alone" });
  });

  test("of the only peer resolves for presence, a map with a file, and a map that it has not written", async () => {
    const world = new ApiWorld();
    const { peer } = await world.join();
    const maps = [peer.presence("room"), peer.latest("saved", { file: "saved" }), peer.latest("empty")] as const;
    maps[0].track("ann");
    maps[1].set("tea", "1");
    peer.latest("prices").set("tea", "1");
    for (const map of maps) await expect(world.until(map.flush())).resolves.toBeUndefined();
  });

  test("rejects while the only other peer is frozen, and the write arrives later", async () => {
    const { world, other, map } = await pair();
    other.process.freeze();
    map.set("tea", "1");
    await expect(world.until(map.flush())).rejects.toMatchObject({ code: "timeout" });
    other.process.thaw();
    await world.run(30_000);
    expect(other.peer.latest("prices").get("tea")?.text()).toBe("1");
  });

  test("does not count the time in which its own process was frozen", async () => {
    const { world, map } = await pair();
    map.set("tea", "1");
    const flushed = map.flush();
    world.jump(6_000);
    await expect(world.until(flushed)).resolves.toBeUndefined();
  });

  test("needs one healthy peer, and an observer does not count as one", async () => {
    await using network = await createTestNetwork({ peers: 3 });
    const [writer, second, third] = network.peers as [Peer, Peer, Peer];
    const observer = network.addPeer({ observer: true });
    await network.advance(5_000);
    const map = writer.latest("prices");
    network.freeze(second);
    map.set("tea", "1");
    await network.until(map.flush());
    network.freeze(third);
    map.set("tea", "2");
    await expect(network.until(map.flush())).rejects.toMatchObject({ code: "timeout" });
    expect(observer.latest("prices").get("tea")?.text()).toBe("2");
  });

  test("is not satisfied by a peer that is closing", async () => {
    await using network = await createTestNetwork({ peers: 2 });
    const [writer, other] = network.peers as [Peer, Peer];
    await network.advance(5_000);
    await other.close();
    writer.latest("prices").set("tea", "1");
    await expect(network.until(writer.latest("prices").flush())).rejects.toMatchObject({ code: "timeout" });
  });

  test("is ended by its signal, or by closing its peer", async () => {
    const { writer, map } = await pair();
    map.set("tea", "1");
    const controller = new AbortController();
    const outcomes = Promise.allSettled([map.flush(controller), map.flush()]);
    controller.abort();
    writer.crash();
    expect(await outcomes).toMatchObject([{ reason: { code: "aborted" } }, { reason: { code: "closed" } }]);
  });

  test("waits until the other peer knows that keys were untracked", async () => {
    const { world, writer, other } = await pair();
    const room = writer.peer.presence("room");
    forKeys(10_000, (key) => room.track(key));
    await world.until(room.flush());
    forKeys(10_000, (key) => room.untrack(key));
    await world.until(room.flush());
    writer.process.freeze();
    await world.run(100);
    expect(other.peer.presence("room").list()).toHaveLength(0);
  });
});

describe("close", () => {
  test("hands all writes over while there is progress", async () => {
    const { world, writer, other, map } = await pair();
    const losses = lossesOf(writer.peer);
    world.network.setBandwidth({ linkBytesPerS: 200_000 });
    forKeys(3_000, (key) => map.set(key, new Uint8Array(1_000)));
    await writer.peer.close();
    expect([other.peer.latest("prices").entries().length, losses]).toEqual([3_000, []]);
  });

  test.each([{}, { timeoutMs: 100 }])("with %o reports keys saved by no peer or file", async (options) => {
    const { world, writer, other, map } = await pair();
    const losses = lossesOf(writer.peer);
    map.set("safe", "1");
    await world.until(map.flush());
    other.process.freeze();
    map.set("tea", "1");
    map.delete("milk");
    writer.peer.latest("saved", { file: "saved" }).set("color", "red");
    writer.peer.presence("room").track("ann");
    await writer.peer.close(options);
    expect(losses).toEqual([{ map: "prices", keys: ["tea", "milk"] }]);
  });

  test("of the only peer reports nothing", async () => {
    const { peer } = await new ApiWorld().join();
    const losses = lossesOf(peer);
    peer.latest("prices").set("tea", "1");
    await peer.close();
    expect(losses).toEqual([]);
  });
});
