import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import cron from "node-cron";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { createPeer, createTestNetwork, type TestNetwork } from "../../../src/index.ts";
import { HearsayRunCoordinator } from "../../../src/integrations/adapters/node-cron.ts";
import { stateOf } from "../../support/api/api-world.ts";
import { atEnd } from "../../support/cleanup.ts";

const runs = Array.from({ length: 30 }, (_, index) => `backup:${index}`);

describe("exactly one process may run a task", () => {
  let network: TestNetwork;
  let coordinators: HearsayRunCoordinator[];
  beforeEach(async () => {
    vi.useFakeTimers({ toFake: ["setTimeout", "Date"] });
    network = await createTestNetwork({ peers: 6 });
    // The first two take part in the network, and in no tasks.
    coordinators = network.peers.slice(2).map((peer) => new HearsayRunCoordinator(peer, { atLeast: 1 }));
    await pass(1_000);
  });
  afterEach(async () => {
    await network.close();
    vi.useRealTimers();
  });

  /** Time passes in the network, and for the coordinators' own timers. */
  const pass = async (forMs: number) => {
    await network.advance(forMs);
    vi.advanceTimersByTime(forMs);
  };

  /** For each run, which of these may run it. */
  const winners = (asking: readonly HearsayRunCoordinator[]) =>
    network.until(
      Promise.all(
        runs.map(async (run) => {
          const answers = await Promise.all(asking.map((one) => one.shouldRun(run)));
          return asking.filter((_, index) => answers[index]);
        }),
      ),
    );

  test("regardless of when each process asks", async () => {
    const atOnce = await winners(coordinators);
    expect(atOnce.map(({ length }) => length)).toEqual(runs.map(() => 1));
    expect(new Set(atOnce.flat()).size).toBeGreaterThan(1);
    expect(await winners(coordinators)).toEqual(atOnce);
  });

  test("while another process joins, and they ask at different times", async () => {
    const all = [...coordinators, new HearsayRunCoordinator(network.addPeer(), { atLeast: 1 })];
    const asked = new Map<number, Promise<boolean>[]>();
    for (let step = 0; step < 150; step++) {
      for (const [index, one] of all.entries()) {
        const run = step - index;
        asked.set(run, [...(asked.get(run) ?? []), one.shouldRun(`sync:${run}`)]);
      }
      await pass(10);
    }
    for (const answers of asked.values()) {
      const may = (await network.until(Promise.all(answers))).filter(Boolean);
      expect(may.length).toBe(1);
    }
  });

  test("when one of them has just been killed, or stopped", async () => {
    network.crash(network.peers[5]!);
    network.freeze(network.peers[4]!);
    const left = coordinators.slice(0, 2);
    expect((await winners(left)).map(({ length }) => length)).toEqual(runs.map(() => 1));
  });

  test("in a rolling restart, even if the first process to ask leaves before the decision", async () => {
    const [leaving, ...staying] = coordinators;
    staying.push(new HearsayRunCoordinator(network.addPeer(), { atLeast: 1 }));
    await pass(500);
    const first = runs.map((run) => leaving!.shouldRun(run).catch(() => false));
    await pass(200);
    const later = runs.map((run) => Promise.all(staying.map((one) => one.shouldRun(run))));
    await network.until(network.peers[2]!.close());
    await pass(300);
    await pass(1_000);
    const counts = runs.map(async (_, i) => [await first[i], ...(await later[i]!)].filter(Boolean).length);
    expect(await network.until(Promise.all(counts))).toEqual(runs.map(() => 1));
  });

  test("and a draining process is never chosen", async () => {
    const draining = network.peers[2]!.drain();
    expect(await coordinators[0]!.shouldRun("backup")).toBe(false);
    expect((await winners(coordinators.slice(1))).map(({ length }) => length)).toEqual(runs.map(() => 1));
    await network.until(draining);
  });

  test.each(["lives", "dies"])(
    "and a draining process finishes the runs that it has already requested, if another peer %s",
    async (fate) => {
      const [leaving, staying] = coordinators as [HearsayRunCoordinator, HearsayRunCoordinator];
      if (fate === "dies") network.freeze(network.peers[5]!);
      const asked = Promise.all(runs.map((run) => leaving.shouldRun(run)));
      await pass(0);
      const drained = network.peers[2]!.drain();
      expect(await network.until(asked)).toEqual(runs.map(() => true));
      expect((await winners([staying])).flat()).toEqual([]);
      for (const run of runs.slice(1)) leaving.onComplete(run);
      await pass(10_000);
      expect(await stateOf(drained)).toBe("pending");
      leaving.onComplete(runs[0]!);
      await network.until(drained);
    },
  );

  test("in each part of a split network", async () => {
    network.partition(network.peers.slice(0, 4));
    expect((await winners(coordinators)).map(({ length }) => length)).toEqual(runs.map(() => 2));
  });

  test.each([300, 520, 600, 900, 6_000])(
    "before the next second, while one is blocked for %i ms",
    async (blockedMs) => {
      const blocked = network.peers[5]!;
      const tick = (asking: readonly HearsayRunCoordinator[], time: Date, allowed: string[]) => {
        const ask = async (one: HearsayRunCoordinator, task: string) =>
          (await one.shouldRun(`${task}:${time.toISOString()}`)) && allowed.push(task);
        return Promise.all(asking.flatMap((one) => runs.map((task) => ask(one, task))));
      };
      void tick(coordinators, new Date(), []);
      await pass(1_000);
      const [time, allowed] = [new Date(), [] as string[]];
      network.freeze(blocked);
      const others = tick(coordinators.slice(0, 3), time, allowed);
      for (let passedMs = 0; passedMs < 7_000; passedMs += 20) {
        if (passedMs === 980) expect(await Promise.race([others, pass(0)])).toBeDefined();
        if (passedMs === blockedMs) {
          network.thaw(blocked);
          // node-cron begins no run that is more than a second late.
          if (blockedMs < 1_000) void tick(coordinators.slice(3), time, allowed);
        }
        await pass(20);
      }
      expect(allowed.sort()).toEqual([...runs].sort());
    },
  );

  test.each([0, 40, 200, 400, 960])(
    "when one that was declared dead resumes %i ms after a second has begun",
    async (afterMs) => {
      const blocked = network.peers[5]!;
      const [asked, allowed] = [new Set<string>(), [] as string[]];
      const tick = (asking: readonly HearsayRunCoordinator[], atMs: number) => {
        for (const key of runs.map((task) => `${task}:${new Date(atMs).toISOString()}`)) {
          asked.add(key);
          for (const one of asking) void one.shouldRun(key).then((may) => may && allowed.push(key));
        }
      };
      const passInSteps = async (forMs: number) => {
        for (let passedMs = 0; passedMs < forMs; passedMs += 20) await pass(20);
      };
      network.freeze(blocked);
      await pass(7_000);
      expect(network.peers[2]!.peers({ where: { status: "dead" } })).toMatchObject([{ id: blocked.id }]);
      const atMs = Date.now();
      tick(coordinators.slice(0, 3), atMs);
      await passInSteps(afterMs);
      network.thaw(blocked);
      tick(coordinators.slice(3), atMs);
      await passInSteps(1_000 - afterMs);
      tick(coordinators, Date.now());
      await passInSteps(2_000);
      expect(allowed.sort()).toEqual([...asked].sort());
    },
  );

  test("when one is blocked and declared dead just after it has asked", async () => {
    const blocked = network.peers[5]!;
    const keysAt = (atMs: number) => runs.map((task) => `${task}:${new Date(atMs).toISOString()}`);
    for (const key of keysAt(Date.now())) void coordinators[0]!.shouldRun(key);
    await pass(1_000);
    const deciders = new Set(network.peers.slice(2).map(({ id }) => id));
    const keys = keysAt(Date.now()).filter(
      (key) => blocked.owner(key, { where: ({ id }) => deciders.has(id!) })!.id !== blocked.id,
    );
    const allowed: string[] = [];
    const tick = (one: HearsayRunCoordinator) => {
      for (const key of keys) void one.shouldRun(key).then((may) => may && allowed.push(key));
    };
    network.partition([blocked]);
    coordinators.forEach(tick);
    await pass(0);
    network.freeze(blocked);
    for (let passedMs = 0; passedMs < 14_000; passedMs += 20) {
      if (passedMs === 7_000) network.thaw(blocked);
      if (passedMs === 7_200) network.heal();
      await pass(20);
    }
    expect(allowed.sort()).toEqual(keys.sort());
  });

  test("even if the key's owner asks late, and the next peer in line answers slowly", async () => {
    const [owner, next] = [network.peers[2]!, network.peers[3]!];
    for (const peer of network.peers.slice(4)) await network.until(peer.close());
    const keysAt = (atMs: number) => runs.map((task) => `${task}:${new Date(atMs).toISOString()}`);
    for (const key of keysAt(Date.now())) void coordinators[0]!.shouldRun(key);
    await pass(1_000);
    const where = ({ id }: { id?: string | undefined }) => id === owner.id || id === next.id;
    const keys = keysAt(Date.now()).filter((key) => owner.owner(key, { where })!.id === owner.id);
    const allowed: string[] = [];
    const tick = async (index: number, forMs: number) => {
      for (const key of keys) void coordinators[index]!.shouldRun(key).then((may) => may && allowed.push(key));
      for (let passedMs = 0; passedMs < forMs; passedMs += 20) await pass(20);
    };
    network.cut(next, owner);
    await tick(1, 700);
    await tick(0, 700);
    network.heal();
    await network.advance(5_000);
    expect([keys.length > 0, allowed.sort()]).toEqual([true, keys.sort()]);
  });

  test("when the deciding peers change because some leave and others join", async () => {
    const [first, ...others] = coordinators;
    expect((await winners([first!])).flat()).toHaveLength(runs.length);
    network.crash(network.peers[5]!);
    const left = network.until(network.peers[4]!.close());
    const late = [1, 2, 3].map(() => new HearsayRunCoordinator(network.addPeer(), { atLeast: 1 }));
    await left;
    await pass(1_000);
    expect((await winners([others[0]!, ...late])).flat()).toEqual([]);
  });
});

test("a drain waits for running tasks, but not for a background task whose process has ended", async () => {
  const folder = mkdtempSync(join(tmpdir(), "hearsay-cron-"));
  atEnd(() => rmSync(folder, { recursive: true }));
  const file = join(folder, "task.mjs");
  writeFileSync(file, "export function task() { process.exit(); }");
  const peer = await createPeer({ listen: { host: "127.0.0.1" } });
  const options = { distributed: true, runCoordinator: new HearsayRunCoordinator(peer) };
  const background = cron.schedule("* * * * * *", file, { ...options, name: "background" });
  await new Promise((resolve) => background.once("execution:started", resolve));
  let running = 0;
  const work = async (): Promise<void> => {
    running++;
    await sleep(500);
    running--;
  };
  const task = cron.schedule("* * * * * *", work, { ...options, name: "slow" });
  await expect.poll(() => running).toBeGreaterThan(0);
  await task.destroy();
  await peer.drain();
  expect(running).toBe(0);
});

test("tasks of node-cron run once in two processes", async () => {
  const peer = await createPeer({ listen: { host: "127.0.0.1" } });
  const peers = [peer, await createPeer({ peers: [peer.address] })];
  /** What has become of each second: at each peer it ran, or was skipped. */
  const outcomes = new Map<number, string[]>();
  const note = (date: Date, outcome: string) => {
    outcomes.set(date.getTime(), [...(outcomes.get(date.getTime()) ?? []), outcome].sort());
  };
  const tasks = peers.map((peer) => {
    const runCoordinator = new HearsayRunCoordinator(peer);
    const options = { name: "tick", distributed: true, runCoordinator };
    const task = cron.schedule("* * * * * *", ({ date }) => note(date, "run"), options);
    task.on("execution:skipped", ({ date, reason }) => note(date, reason!));
    return task;
  });
  const complete = () => [...outcomes.values()].filter(({ length }) => length === 2);
  await expect.poll(() => complete().length).toBeGreaterThan(1);
  for (const task of tasks) await task.destroy();
  for (const outcome of complete()) expect(outcome).toEqual(["not-elected", "run"]);
  for (const peer of peers) await peer.close();
});
