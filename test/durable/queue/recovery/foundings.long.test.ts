/** Queues of one name that have started apart, and then meet. */
import { describe, expect, test } from "vitest";
import { Endpoint } from "../../../../src/durable/queue/endpoint/endpoint.ts";
import { horizonFor, unitedFoundings } from "../../../../src/durable/queue/recovery/foundings.ts";
import { diskWith, empty, hooksOf, queueWorld, TestDisk } from "../support/world.ts";

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
const copyOf = ({ content }: TestDisk) => diskWith(content);

describe.each(["leads", "follows"])("if the old machine %s", (role) => {
  async function twoSides() {
    const world = await queueWorld();
    const { network, replica } = world;
    const [old, fresh] = [new TestDisk(), new TestDisk()];
    /** Runs one file by itself, on a machine whose clock is this far ahead. */
    async function alone(disk, atMs, use) {
      const { queue, peer } = await replica({ copies: 1, disk }, atMs);
      await network.until(use(queue, peer));
      await network.until(peer.drain());
    }
    /** Gives a file a horizon that is later than its jobs so far. */
    async function age(disk) {
      for (const atMs of [hourMs, 2 * dayMs])
        await alone(disk, atMs, async (queue) => queue.remove(await queue.add("x")));
    }
    async function meet(oldMs, freshMs = oldMs, other = fresh) {
      const sides = [
        () => replica({ copies: 1, disk: old }, oldMs),
        () => replica({ copies: 1, disk: other }, freshMs),
      ];
      const all = [];
      for (const start of role === "leads" ? sides : sides.reverse()) all.push(await start());
      await network.advance(2_000);
      return all;
    }
    return { ...world, old, fresh, alone, age, meet };
  }

  test("neither side's horizon makes the other's jobs doubtful, even if a replica returns later", async () => {
    const { network, old, fresh, alone, age, meet, replica, doubtful, counts } = await twoSides();
    for (const disk of [old, fresh]) await alone(disk, 0, (queue) => queue.add("reminder", { delayMs: 30 * dayMs }));
    for (const disk of [old, fresh]) await age(disk);
    const away = [old, fresh].map(copyOf);
    const [leader] = await meet(2 * dayMs);
    network.crash(leader.peer);
    for (const disk of away) await replica({ copies: 1, disk }, 2 * dayMs);
    await network.advance(5_000);
    expect([await doubtful(), await counts()]).toEqual([[], { ...empty, delayed: 2 }]);
  });

  test.each([hourMs, -hourMs])(
    "delays and intervals keep their length if the clocks differ by %i ms",
    async (skewMs) => {
      const { network, old, fresh, alone, meet, runs } = await twoSides();
      const fill = (name) => (queue) =>
        Promise.all([queue.add(name, { delayMs: 30_000 }), queue.schedule(name, `${name} run`, { everyMs: 30_000 })]);
      const startedAt = network.now;
      await alone(old, 0, fill("old"));
      await alone(fresh, skewMs, fill("new"));
      const [leader, follower] = await meet(0, skewMs);
      await network.until(leader.peer.drain());
      follower.work();
      await network.advance(startedAt + 30_000 - network.now);
      expect(runs).toEqual([]);
      await network.advance(10_000);
      expect(runs.splice(0).sort()).toEqual(["new", "new run", "old", "old run"]);
      await network.advance(30_000);
      expect(runs.sort()).toEqual(["new run", "old run"]);
    },
  );

  test.each([
    ["an unchanged schedule keeps its earlier run", 7, 7],
    ["a changed schedule has its later definition", 8, 14],
  ])("%s", async (_, days, nextDay) => {
    const { network, client, old, fresh, alone, meet, counts } = await twoSides();
    await alone(old, 0, (queue) => queue.schedule("invoices", "all", { everyMs: 7 * dayMs }));
    await alone(fresh, 6 * dayMs, (queue) => queue.schedule("invoices", "all", { everyMs: days * dayMs }));
    const [{ queue }] = await meet(6 * dayMs);
    await network.until(client.schedule("invoices", "all", { everyMs: days * dayMs }));
    const [{ nextAt }] = await network.until(queue.schedules());
    expect([Math.round((nextAt - network.now) / dayMs), await counts()]).toEqual([nextDay, { ...empty, delayed: 1 }]);
  });

  test.each([true, false])(
    "a BullMQ interval keeps its phase (the new side has had its first run: %s)",
    async (hasRun) => {
      const { network, client, old, fresh, alone, meet, counts } = await twoSides();
      const every = 7 * dayMs;
      const plan = (atMs, isAdvanced) => async (queue, peer) => {
        const endpoint = Endpoint.acquire(peer, hooksOf(peer), "mail");
        const [now, dueAt] = [Math.floor(network.now) + atMs, isAdvanced ? every : 0];
        const adapter = {
          every,
          offset: now % every,
          ic: isAdvanced ? 2 : 1,
          previousAt: isAdvanced ? now : undefined,
        };
        const settings = JSON.stringify({ schedule: "invoices", createdAt: now });
        const job = {
          type: "job",
          producer: "",
          seq: 0,
          addedAt: 0,
          dueAt,
          priority: 0,
          dedupeKey: "",
          settings,
          payload: "{}",
        } as const;
        const args = {
          name: "invoices",
          ifRun: undefined,
          ifPending: false,
          nextAt: now + dueAt,
          adapter,
          isAdvance: false,
        };
        await endpoint.client.command(queue, "planRun", args, { records: [job] });
        await endpoint.release();
      };
      await alone(old, 0, plan(0, true));
      await alone(fresh, 6 * dayMs, plan(6 * dayMs, hasRun));
      await meet(6 * dayMs);
      const [{ nextAt }] = await network.until(client.schedules());
      expect([Math.round((nextAt - network.now) / dayMs), await counts()]).toEqual([7, { ...empty, delayed: 1 }]);
    },
  );

  test("an outdated file of the same founding has doubtful jobs, which keep their due times", async () => {
    const { network, client, old, alone, age, meet, doubtful, counts } = await twoSides();
    const keys = ["delayed", "postponed", "promoted"];
    await alone(old, 0, async (queue) => {
      for (const key of keys) await queue.add(key, { key, delayMs: key === "postponed" ? 0 : 30 * dayMs });
      await queue.update("postponed", { delayMs: 30 * dayMs });
      await queue.update("promoted", { delayMs: 0 });
    });
    const outdated = copyOf(old);
    await alone(old, 0, (queue) => Promise.all(keys.map((key) => queue.remove(key))));
    await age(old);
    await meet(2 * dayMs, 2 * dayMs, outdated);
    expect(await doubtful()).toEqual(keys);
    const retryAll = async () => {
      for await (const { id } of client.failed({ doubtful: true })) await client.retry(id);
    };
    await network.until(retryAll());
    expect(await counts()).toEqual({ ...empty, waiting: 1, delayed: 2 });
    expect(await network.until(client.get("promoted"))).toMatchObject({ state: "waiting" });
  });
});

const origin = (foundings: number[], terms: number[]) => ({
  foundings: foundings.map((term) => ({ term, leader: "a", at: term })),
  history: terms.map((term) => ({ term, leader: "a", position: 1, confirmed: 1 })),
  horizon: 100,
  isBlank: false,
});

test.each([
  ["is older than the founding", [5, 20], -1],
  ["shares its term", [10], 100],
  ["has dropped its oldest terms", [20], 100],
  ["is damaged", [], 100],
])("a copy without foundings that %s, with the terms %j, has a mutual horizon of %i", (_, terms, horizon) => {
  const [named, unnamed] = [origin([10], [10, 30]), origin([], terms)];
  expect([horizonFor(named, unnamed), horizonFor(unnamed, named)]).toEqual([horizon, horizon]);
});

test("neither side's horizon applies to the jobs of an unfinished merge", () => {
  const [fresh, old] = [origin([10], [10]), origin([], [5])];
  const partial = { ...fresh, foundings: unitedFoundings(fresh, old, 200) };
  const united = { ...fresh, foundings: unitedFoundings(partial, old) };
  expect([horizonFor(fresh, partial), horizonFor(partial, old), horizonFor(fresh, united)]).toEqual([-1, -1, -1]);
  expect([horizonFor(united, old), horizonFor(united, fresh), horizonFor(old, united)]).toEqual([100, 100, 9]);
});

test("a copy lists at most 16 foundings", () => {
  const own = origin([1], [1]);
  for (let term = 2; term < 40; term++) own.foundings = [...unitedFoundings(own, origin([term], [term]))];
  expect(own.foundings).toHaveLength(16);
});
