/** A store on a full disk never shows a value that a crash would take back. */
import { describe, expect, test } from "vitest";
import { deployment, oneMachine, threeMachines } from "./support.ts";

const soon = { waitMs: 3_000 };
const failure = { code: "timeout", message: expect.stringContaining("full") };

async function loneDirectory() {
  const world = await deployment(oneMachine);
  const { open, peers, until, leader } = world;
  await until((await open(peers[0]!)).set("color", "red"));
  return { ...world, keys: await open(peers.find((peer) => peer !== leader())!) };
}

describe("a lone directory whose disk is full", () => {
  test("refuses growth, and uses its reserve for reads, locks and deletions", async () => {
    const { keys, network, until, disk, contentOf } = await loneDirectory();
    disk("a").fill();
    await network.advance(5_000);
    await expect(until(keys.set("size", "x".repeat(200_000), soon))).rejects.toMatchObject({ code: "busy" });
    expect(await contentOf(keys)).toEqual({ color: "red" });
    await until((await until(keys.lock("report"))).release());
    expect(await until(keys.delete("color"))).toBe(true);
    disk("a").volume.isFull = false;
    await network.advance(5_000);
    await until(keys.set("size", "x".repeat(200_000)));
    expect(Object.keys(await contentOf(keys))).toEqual(["size"]);
  });

  test("answers with the stored keys after a crash", async () => {
    const { keys, network, leader, disk, contentOf } = await loneDirectory();
    disk("a").fill();
    network.crash(leader());
    expect(await contentOf(keys)).toEqual({ color: "red" });
  });
});

describe.each([
  ["write", (keys) => keys.set("color", "blue", soon)],
  ["deletion", (keys) => keys.delete("color", soon)],
])("a lone directory whose reserve is gone, and that has failed to store a %s,", (_name, change) => {
  async function withUnstoredChange() {
    const world = await loneDirectory();
    world.disk("a").fill(0);
    await expect(world.until(change(world.keys))).rejects.toMatchObject(failure);
    return world;
  }

  test("answers no read until it has space, and then shows what a power failure keeps", async () => {
    const { keys, network, leader, until, disk, contentOf } = await withUnstoredChange();
    await expect(until(keys.get("color", soon))).rejects.toMatchObject(failure);
    await expect(contentOf(keys, soon)).rejects.toMatchObject(failure);
    disk("a").volume.isFull = false;
    const shown = await contentOf(keys);
    network.crash(leader());
    disk("a").losePower();
    expect(await contentOf(keys)).toEqual(shown);
  });

  test("answers with the stored keys after a crash, once 1 MiB is free", async () => {
    const { keys, network, leader, disk, contentOf } = await withUnstoredChange();
    network.crash(leader());
    disk("a").fill();
    expect(await contentOf(keys)).toEqual({ color: "red" });
  });
});

test("three directories go on with reads and writes while the leader's disk is full", async () => {
  const { open, peers, until, disk, leader, network, contentOf } = await deployment(threeMachines);
  const [keys] = await Promise.all(peers.map((peer) => open(peer)));
  await until(keys!.set("color", "red"));
  await network.advance(10_000);
  disk(threeMachines.dataDir[peers.indexOf(leader())]!).volume.isFull = true;
  await until(keys!.set("color", "blue"));
  expect(await contentOf(keys!)).toEqual({ color: "blue" });
});
