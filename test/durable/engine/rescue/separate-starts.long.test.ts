/** Queues of one name that have started apart, and then meet. */
import { describe, expect, test } from "vitest";
import { Endpoint } from "../../../../src/durable/queue/endpoint/endpoint.ts";
import { empty, hooksOf, queueWorld } from "../../queue/support/world.ts";

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;

describe.each(["first", "last"])("if the old machine starts %s", (order) => {
  async function twoSides() {
    const world = await queueWorld();
    const { network, replica } = world;
    const [old, fresh] = ["old", "fresh"];
    /** Runs one directory by itself, on a machine whose clock is this far ahead. */
    async function alone(dataDir, atMs, use) {
      const { queue, peer } = await replica({ copies: 1, dataDir }, atMs);
      await network.until(use(queue, peer));
      await network.until(peer.drain());
    }
    async function meet(oldMs, freshMs = oldMs) {
      const sides = [
        () => replica({ copies: 1, dataDir: old }, oldMs),
        () => replica({ copies: 1, dataDir: fresh }, freshMs),
      ];
      const all = [];
      for (const start of order === "first" ? sides : sides.reverse()) all.push(await start());
      await network.advance(2_000);
      return all;
    }
    return { ...world, old, fresh, alone, meet };
  }

  test("the jobs of both are kept once, even if a backup of each disk returns later", async () => {
    const { network, old, fresh, alone, meet, replica, disk, doubtful, counts } = await twoSides();
    for (const one of [old, fresh]) await alone(one, 0, (queue) => queue.add("reminder", { delayMs: 30 * dayMs }));
    for (const one of [old, fresh]) disk(`copy of ${one}`).restore(disk(one).backUp());
    await meet(2 * dayMs);
    for (const one of [old, fresh]) await replica({ copies: 1, dataDir: `copy of ${one}` }, 2 * dayMs);
    await network.advance(15_000);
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
});
