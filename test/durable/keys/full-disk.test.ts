/** A store on a full disk never shows a value that a crash would take back. */
import { describe, expect, test } from "vitest";
import { deployment, oneMachine, threeMachines } from "./support.ts";

const soon = { waitMs: 3_000 };
const failure = { code: "timeout", message: expect.stringContaining("full") };

describe("a lone directory whose disk is full", () => {
  async function withUnstoredChange(change) {
    const world = await deployment(oneMachine);
    const { open, peers, until, disk, leader } = world;
    const keys = await open(peers[0]!);
    await until(keys.set("color", "red"));
    const other = await open(peers.find((peer) => peer !== leader())!);
    disk("a").volume.isFull = true;
    await expect(until(change(other))).rejects.toMatchObject(failure);
    return { ...world, keys: other };
  }

  describe.each([
    ["write", (keys) => keys.set("color", "blue", soon), { color: "blue" }],
    ["deletion", (keys) => keys.delete("color", soon), {}],
  ])("and has lost a %s", (_name, change, changed) => {
    test("answers no read until the change is stored", async () => {
      const { keys, until, disk, contentOf } = await withUnstoredChange(change);
      await expect(until(keys.get("color", soon))).rejects.toMatchObject(failure);
      await expect(contentOf(keys, soon)).rejects.toMatchObject(failure);
      disk("a").volume.isFull = false;
      expect(await contentOf(keys)).toEqual(changed);
    });

    test("answers with the stored keys after a crash", async () => {
      const { keys, network, leader, contentOf } = await withUnstoredChange(change);
      network.crash(leader());
      expect(await contentOf(keys)).toEqual({ color: "red" });
    });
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
