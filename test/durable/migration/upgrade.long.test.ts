/** Upgrades of several simulated machines, with voters that are missing, outdated or of other services. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { openBackup } from "../../../src/durable/engine/rescue/backup.ts";
import { listQueues } from "../../../src/durable/queue/index.ts";
import { surveyedTroubles, surveyQueue } from "../../../src/durable/queue-admin/survey.ts";
import { seededRandom } from "../../../src/protocol/core/random.ts";
import { diskOf } from "../../../src/sim/data-directory/virtual-disk.ts";
import { release } from "./release-2.0.ts";
import { upgradeWorld } from "./upgrade-world.ts";

const hourMs = 3_600_000;

async function add(world, machine: string, name: string, count: number, options = {}, bytes = 10) {
  const queue = await world.until(world.library.openQueue(world.at(machine), name, options));
  const adds = Array.from({ length: count }, () => queue.add("x".repeat(bytes), { delayMs: 1_000 * hourMs }));
  const ids = await world.until(Promise.all(adds));
  await world.network.advance(1_000);
  return ids;
}

async function count(world, machine: string, name: string, waitMs = 20_000) {
  const queue = await world.until(world.library.openQueue(world.at(machine), name));
  return await world.until(queue.count("delayed", { waitMs }));
}

async function status(world, machine: string, name: string) {
  return await world.until((await world.until(world.library.openQueue(world.at(machine), name))).status());
}

async function started(machines: string, options = {}) {
  const world = await upgradeWorld(options);
  world.start(machines);
  await world.network.advance(3_000);
  return world;
}

const codesOf = (world) => world.events.map(({ machine, code }) => `${machine} ${code}`);

describe.skipIf(release === undefined)("three directories", () => {
  test("continue from the most advanced copy of a majority, and import nothing again when the third returns", async () => {
    const world = await started("abc");
    await add(world, "a", "mail", 5);
    world.crash("a");
    const [last] = await add(world, "b", "mail", 2);
    await world.upgrade();
    world.start("ab");
    expect(await count(world, "a", "mail")).toBe(7);
    await world.until((await world.until(world.library.openQueue(world.at("a"), "mail"))).remove(last));
    await world.network.advance(10_000);
    world.start("c");
    await world.network.advance(10_000);
    expect(await count(world, "c", "mail")).toBe(6);
    expect((await status(world, "c", "mail")).voting.voters).toHaveLength(3);
    expect(world.events).toEqual([]);
    for (const folder of world.folders.values())
      expect(readdirSync(join(folder, "hearsay.old"))).toContain("mail.queue");
  });

  test("do not go on with one of them, until an operator recovers it", async () => {
    const world = await started("abc");
    await add(world, "a", "mail", 5);
    await add(world, "a", "other", 2);
    await world.upgrade();
    world.start("b");
    const mail = await world.until(world.library.openQueue(world.at("b"), "mail", { copies: 1 }));
    await expect(world.until(mail.add("new", { waitMs: 30_000 }))).rejects.toMatchObject({
      code: "timeout",
      message: expect.stringContaining("waits for a majority of the data directories that an earlier release has used"),
    });
    expect(readdirSync(world.folders.get("b"))).not.toContain("hearsay.old");
    expect(world.events).toEqual([]);
    await world.until(world.library.recoverQueue(mail, { copies: 1 }));
    expect([await count(world, "b", "mail"), await count(world, "b", "other")]).toEqual([5, 2]);
  });

  test("keep a queue deleted that an outdated directory still has, and a later one of that name", async () => {
    const world = await started("abc");
    for (const name of ["gone", "again"]) await add(world, "c", name, 3);
    world.crash("c");
    await world.network.advance(60_000);
    for (const name of ["gone", "again"]) await world.until(world.library.deleteQueue(world.at("a"), name));
    await world.network.advance(60_000);
    await add(world, "a", "again", 1);
    await world.upgrade();
    world.start("ca");
    expect(await count(world, "c", "gone")).toBe(0);
    await expect(count(world, "c", "again", 3_000)).rejects.toThrow("waits for 1 more of its 2 voters");
    world.start("b");
    expect(await count(world, "c", "again")).toBe(1);
    await world.network.advance(1_000);
    expect(codesOf(world)).toEqual(["c file-set-aside", "c file-set-aside"]);
  });

  test("continue from a recovered copy, and report the ones that had gone on without it", async () => {
    const world = await started("abc");
    await add(world, "a", "mail", 3);
    world.crash("c");
    await add(world, "a", "mail", 2);
    world.crash("ab");
    await world.network.advance(60_000);
    world.start("c");
    await world.until(
      world.library.recoverQueue(await world.until(world.library.openQueue(world.at("c"), "mail")), { copies: 1 }),
    );
    await add(world, "c", "mail", 1);
    await world.upgrade();
    world.start("abc");
    expect(await count(world, "a", "mail")).toBe(4);
    await world.network.advance(2_000);
    expect(codesOf(world).sort()).toEqual(["a file-set-aside", "b file-set-aside"]);
  });

  test("let only the calls of a queue with one copy wait for all its replicas", async () => {
    const world = await started("abc");
    await add(world, "a", "mail", 2);
    await add(world, "a", "single", 3, { copies: 1 });
    await world.upgrade();
    world.start("ab");
    expect(await count(world, "a", "mail")).toBe(2);
    await expect(count(world, "a", "single", 5_000)).rejects.toThrow(
      /still in the files of an earlier release.*queue recover single/,
    );
    const survey = await world.until(surveyQueue(world.at("b"), { name: "single", replicas: 2, workers: 0 }, 3_000));
    expect(surveyedTroubles(world.at("b"), survey)).toEqual([
      {
        cause: "missing-copies",
        text: expect.stringContaining("its import waits for 1 more of its 3 replicas"),
        remedy: expect.stringMatching(/^Start those machines .*queue recover single$/),
      },
    ]);
    world.start("c");
    expect(await count(world, "a", "single")).toBe(3);
  });

  test("let a transaction with a job of such a queue wait too", async () => {
    const world = await started("abc");
    await add(world, "a", "single", 3, { copies: 1 });
    await world.upgrade();
    world.start("ab");
    const single = await world.until(world.library.openQueue(world.at("a"), "single"));
    const keys = await world.until(world.library.openKeys(world.at("a"), "app"));
    const steps = [{ add: single, payload: "x", delayMs: hourMs }];
    await expect(world.until(keys.atomic(steps, { waitMs: 15_000 }))).rejects.toThrow("queue recover single");
    world.start("c");
    await world.until(keys.atomic(steps));
    expect(await count(world, "a", "single")).toBe(4);
  });

  test("give no backup that lacks such a queue, unless an incomplete one is asked for", async () => {
    const world = await started("abc");
    await add(world, "a", "single", 3, { copies: 1 });
    await world.upgrade();
    world.start("ab");
    await world.network.advance(10_000);
    const isConfirmed = async (allowsIncomplete: boolean) =>
      (await world.until(openBackup(world.at("a"), { allowsIncomplete, waitMs: 10_000 }))).isConfirmed;
    await expect(isConfirmed(false)).rejects.toThrow(/would lack the queue "single".*queue recover single/);
    expect(await isConfirmed(true)).toBe(false);
    world.start("c");
    expect(await isConfirmed(false)).toBe(true);
  });

  test("end that wait with a recovery, although the deployment has its majority", async () => {
    const world = await started("abc");
    await add(world, "a", "single", 3, { copies: 1 });
    const { leader } = await status(world, "a", "single");
    const [first, ...others] = [..."abc"].sort((one) => (world.at(one).id === leader ? -1 : 1));
    await world.upgrade();
    world.start(first + others[0]);
    await expect(count(world, first, "single", 5_000)).rejects.toMatchObject({ code: "timeout" });
    const single = await world.until(world.library.openQueue(world.at(first), "single"));
    await world.until(world.library.recoverQueue(single));
    expect(await count(world, first, "single")).toBe(3);
    await expect(world.until(world.library.recoverQueue(single))).rejects.toThrow("needs no recovery");
  });

  test("keep the copies that an application has chosen, a key's version and time to live, and a lock's token", async () => {
    const world = await started("abc");
    await add(world, "a", "mail", 1, { copies: 3 });
    const before = await world.until(world.library.openKeys(world.at("a"), "app"));
    const version = await world.until(before.set("session", "ann", { ttlMs: 90_000 }));
    const endsAt = world.network.now + 90_000;
    const { token } = await world.until(before.lock("billing", { ttlMs: 20_000 }));
    await world.upgrade();
    world.start("abc");
    const keys = await world.until(world.library.openKeys(world.at("b"), "app"));
    expect(await world.until(keys.get("session"))).toMatchObject({ value: "ann", version });
    expect((await status(world, "b", "mail")).copies).toBe(3);
    expect((await world.until(keys.lock("billing", { waitMs: 60_000 }))).token).toBeGreaterThan(token);
    await world.network.advance(endsAt - 2_000 - world.network.now);
    expect((await world.until(keys.get("session"))).value).toBe("ann");
    await world.network.advance(3_000);
    expect((await world.until(keys.get("session"))).value).toBeUndefined();
  });

  test.each([1, 2])("show a queue whole or not at all while they crash during the import (seed %i)", async (seed) => {
    const world = await started("abc", { randomSeed: seed, latencyMs: [20, 40] });
    const random = seededRandom(seed);
    await add(world, "a", "mail", 150, {}, 20_000);
    await world.upgrade();
    const client = world.network.addPeer({ dataDir: undefined });
    client.on("queue-trouble", () => {});
    const mail = await world.until(world.library.openQueue(client, "mail"));
    const counts = new Set<number>();
    const look = () =>
      void mail.count("delayed", { waitMs: 100 }).then(
        (seen) => counts.add(seen),
        () => {},
      );
    world.start("abc");
    let crashes = 0;
    for (let step = 0; counts.size === 0; step++) {
      look();
      await world.network.advance(50 + random.below(200));
      if (step % 4 !== 3 || crashes === 5 || counts.size > 0) continue;
      const machine = "abc"[random.below(3)]!;
      world.crash(machine);
      diskOf(world.network, machine).losePower();
      world.start(machine);
      crashes++;
    }
    expect(crashes).toBeGreaterThan(1);
    expect([...counts, await count(world, "a", "mail")]).toEqual([150, 150]);
  });
});

describe.skipIf(release === undefined)("five directories of two services", () => {
  async function shopAndBilling() {
    const world = await upgradeWorld();
    world.start("abc", "shop");
    world.start("de", "billing");
    await world.network.advance(3_000);
    await add(world, "a", "orders", 4);
    await add(world, "d", "invoices", 5);
    await add(world, "e", "shared", 1);
    await add(world, "b", "shared", 1);
    await world.network.advance(10_000);
    await world.upgrade();
    return world;
  }
  const servicesOf = async (world, name: string) => {
    const { voting } = await status(world, "a", name);
    const listed = (await world.until(listQueues(world.at("a")))).find((one) => one.name === name);
    return [listed.replicas, ...new Set(voting.voters.flatMap(({ services }) => services))];
  };

  test.each(["abcde", "edcba"])(
    "have each queue only in the deployment of the service that had its votes (%s)",
    async (order) => {
      const world = await shopAndBilling();
      for (const machine of order) {
        world.start(machine);
        await world.network.advance(1_500);
      }
      expect([await count(world, "e", "orders"), await count(world, "a", "invoices")]).toEqual([4, 5]);
      await world.network.advance(10_000);
      expect(await count(world, "d", "shared")).toBe(2);
      expect(await servicesOf(world, "shared")).toEqual([3, "shop"]);
      expect(await servicesOf(world, "orders")).toEqual([3, "shop"]);
      expect(await servicesOf(world, "invoices")).toEqual([2, "billing"]);
      expect(world.events).toEqual([]);
    },
  );

  test("neither import nor begin the queue of a service that is down", async () => {
    const world = await shopAndBilling();
    world.start("abc");
    expect(await count(world, "a", "orders")).toBe(4);
    await expect(count(world, "a", "invoices", 10_000)).rejects.toThrow("exists, but no running machine has it");
    world.start("de");
    expect(await count(world, "a", "invoices")).toBe(5);
    expect(await servicesOf(world, "invoices")).toEqual([2, "billing"]);
  });
});
