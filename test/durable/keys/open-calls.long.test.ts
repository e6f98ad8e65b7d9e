import { expect, test } from "vitest";
import { heapBudget } from "../../../src/durable/queue/client/heap-budget.ts";
import { atEnd } from "../../support/cleanup.ts";
import { deployment, oneMachine, threeMachines } from "./support.ts";

test("a read waits for the handle's earlier writes of its key, although they wait behind another write", async () => {
  const { peers, open, until, network } = await deployment({ ...oneMachine, latencyMs: [5, 5] });
  await open(peers[0]!);
  const keys = await open(peers[1]!);
  for (const delayMs of [0, 1, 2, 3]) {
    await until(keys.set("session/1", "ann"));
    const calls: Promise<unknown>[] = [keys.increment("visits")];
    await network.advance(delayMs);
    calls.push(keys.delete("session/1"), keys.set("session/2", delayMs));
    const reads = Promise.all([keys.get("session/1"), Array.fromAsync(keys.list("session/"))]);
    expect(await until(reads)).toMatchObject([{ value: undefined }, [{ key: "session/2", value: delayMs }]]);
    await until(Promise.all(calls));
  }
});

test("a read that waits for a write keeps its own timeout and signal", async () => {
  const { peers, open, until, network } = await deployment(threeMachines);
  const keys = await open(peers[0]!);
  await until(keys.get("a"));
  for (const peer of peers.slice(1)) network.crash(peer);
  const write = keys.set("a", 1).catch(({ code }) => code);
  const controller = new AbortController();
  const reads = [{ waitMs: 100 }, { signal: controller.signal }].map((options) =>
    keys.get("a", options).catch(({ code }) => code),
  );
  controller.abort();
  const startedAt = network.now;
  expect(await until(Promise.all(reads))).toEqual(["timeout", "aborted"]);
  expect(network.now - startedAt).toBe(100);
  expect(await until(write)).toBe("timeout");
});

test("calls beyond half of the heap fail with busy, until others have ended", async () => {
  const { peers, open, until } = await deployment({ dataDir: "a", peers: 1 });
  const keys = await open(peers[0]!);
  const { heapBytes } = heapBudget;
  atEnd(() => {
    heapBudget.heapBytes = heapBytes;
  });
  heapBudget.heapBytes = 42_000_000;
  const controller = new AbortController();
  const value = "x".repeat(1_000_000);
  const calls = Array.from({ length: 12 }, () =>
    keys.set("a", value, { signal: controller.signal }).catch(({ code }) => code),
  );
  controller.abort();
  const codes = await until(Promise.all(calls));
  expect([codes.indexOf("busy"), codes[0]]).toEqual([10, "aborted"]);
  expect(await until(keys.set("a", value))).toBeGreaterThan(0);
});
