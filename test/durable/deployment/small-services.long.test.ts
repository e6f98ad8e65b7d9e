/** Named services with one or two machines, in a network with the directories of another service. */
import { describe, expect, test } from "vitest";
import { type Queue, recoverQueue } from "../../../src/durable/queue/index.ts";
import { machines } from "../queue/support/machines.ts";

async function listed(queue: Queue, state: "delayed") {
  const jobs = [];
  for await (const job of queue.list(state)) jobs.push(job);
  return jobs;
}

/** Starts the service "mail" on these machines, beside three older ones of another service, and adds a job. */
async function beside(own: string, { isNamed = true, other = "web" as string | null } = {}) {
  const world = await machines("");
  // The other service's directories count as no copy.
  const options = own.length === 1 ? { copies: 1 } : {};
  const startOwn = (some: string) => world.start(some, options, "mail");
  async function startWeb(some: string) {
    await world.startOthers(some, other ?? undefined);
    for (const peer of world.peersOf(some)) peer.on("storage", (event) => world.warnings.push(event));
  }
  await startWeb("xyz");
  await (isNamed ? startOwn(own) : world.start(own, options));
  await world.add(own[0]!);
  async function split(...sides: string[]) {
    world.network.partition(...sides.map(world.peersOf));
    await world.network.advance(30_000);
  }
  /** Those of these machines that get a job confirmed. */
  async function accepting(some: string) {
    let names = "";
    for (const name of some) names += await world.add(name).then(...([() => name, () => ""] as const));
    return names;
  }
  return { ...world, startOwn, startWeb, split, accepting };
}

describe("in a partition, only one side confirms calls", () => {
  test.each([
    ["axy", "bz", ""],
    ["aby", "xz", "ab"],
  ])("with two machines: %s against %s", async (one, other, wanted) => {
    const { network, split, accepting, voters, count } = await beside("ab");
    expect(await voters("a")).toBe("ab");
    await split(one, other);
    expect(await accepting("ab")).toBe(wanted);
    network.heal();
    await network.advance(60_000);
    expect([await voters("b"), await count("b")]).toEqual(["ab", 1 + wanted.length]);
  });

  test.each(["web", null])("with one machine and a client, beside the service %s", async (other) => {
    const { startClient, split, accepting } = await beside("a", { other });
    await startClient("c", "mail");
    await split("az", "cxy");
    expect(await accepting("ac")).toBe("a");
  });

  test("if the only machine is cut off and gets a replacement", async () => {
    const { network, split, startOwn, accepting, count } = await beside("a");
    await split("az");
    await startOwn("b");
    expect(await accepting("ab")).toBe("a");
    await expect(count("b")).rejects.toThrow("exists, but no running machine has it");
    network.heal();
    await network.advance(60_000);
    expect(await count("b")).toBe(2);
  });

  test("if a machine that has passed on its vote restarts on the other side", async () => {
    const { network, drain, startOwn, split, accepting, peersOf, voters } = await beside("ab");
    await drain("b");
    expect(await voters("a")).toBe("a");
    await split("az", "xy");
    const late = startOwn("b");
    network.partition(peersOf("az"), [...peersOf("xy"), network.peers.at(-1)!]);
    await late;
    await network.advance(30_000);
    expect(await accepting("ab")).toBe("");
  });
});

describe.each([
  ["a", "d"],
  ["ab", "de"],
])("the machines %s", (own, fresh) => {
  test.each([true, false])("are replaced by starting the new ones first (named at once: %s)", async (isNamed) => {
    const { drain, startOwn, add, count, warnings } = await beside(own, { isNamed });
    for (const name of isNamed ? "" : own) {
      await drain(name);
      await startOwn(name);
    }
    await startOwn(fresh);
    await drain(own);
    await add("d");
    expect([await count("d"), warnings]).toEqual([2, []]);
  });

  test.each(["drain", "crash"] as const)(
    "are awaited by replacements after a %s, until an operator begins the queue again",
    async (how) => {
      const world = await beside(own);
      await world[how](own);
      await world.startOwn(fresh);
      await expect(world.count("d")).rejects.toThrow("run: hearsay queue recover mail");
      await world.network.until(recoverQueue(world.at("d")));
      expect([await world.voters("d"), await world.count("d")]).toEqual([fresh, 0]);
    },
  );

  test.each(["first", "last"])(
    "restart beside empty disks of the other service, which has stopped %s",
    async (order) => {
      const { drain, startOwn, startWeb, add, count } = await beside(own);
      for (const some of order === "first" ? ["xyz", own] : [own, "xyz"]) await drain(some);
      await startWeb("uvw");
      await startOwn(own);
      await add("a");
      expect(await count("a")).toBe(2);
    },
  );

  test("are the only voters, and need their majority", async () => {
    const { status, voters } = await beside(own);
    expect(await voters("a")).toBe(own);
    expect((await status("a")).voting).toMatchObject({ needsMajority: own.length > 1, hasMajority: true });
  });
});

test("one of two machines waits after the other's crash, until that is back", async () => {
  const { crash, startOwn, count } = await beside("ab");
  await crash("a");
  await expect(count("b")).rejects.toThrow("majority of its 2 voters");
  await startOwn("a");
  expect(await count("b")).toBe(1);
});

test("a service that has grown to three machines is awaited by new machines while all three are down", async () => {
  const { startOwn, crash, voters, count } = await beside("a");
  await startOwn("b");
  await startOwn("c");
  expect(await voters("a")).toBe("abc");
  await crash("abc");
  await startOwn("def");
  await expect(count("d")).rejects.toThrow("exists, but no running machine has it");
});

test("a machine that has passed on its vote names the one that it waits for, and can be recovered", async () => {
  const { network, drain, crash, startOwn, count, at, peersOf } = await beside("ab");
  const [{ address }] = peersOf("b");
  await drain("a");
  await crash("b");
  await startOwn("a");
  await expect(count("a")).rejects.toThrow(`its only voter (last seen at ${address})`);
  await network.until(recoverQueue(at("a"), { copies: 1 }));
  expect(await count("a")).toBe(1);
});

describe("a service of one machine, whose new machine overlaps with the old one,", () => {
  /** Moves the service from a to b, where it replaces the first job with two others. */
  async function moved() {
    const world = await beside("a");
    async function move(from: string, to: string) {
      await world.startOwn(to);
      await world.drain(from);
    }
    await move("a", "b");
    const [first] = await world.network.until(listed(world.at("b"), "delayed"));
    expect(await world.network.until(world.at("b").remove({ id: first!.id }))).toBe(true);
    for (const _ of [1, 2]) await world.add("b");
    return { ...world, move };
  }

  test("returns to its previous disk, and back again, with exactly its jobs", async () => {
    const { move, add, count, voters, warnings } = await moved();
    await move("b", "a");
    await add("a");
    expect([await voters("a"), await count("a")]).toEqual(["a", 3]);
    await move("a", "b");
    expect([await count("b"), warnings]).toEqual([3, []]);
  });

  test.each([false, true])(
    "waits on its previous disk after a crash, and a recovery has only that disk's jobs (after an earlier restart: %s)",
    async (restarts) => {
      const { network, drain, crash, startOwn, add, count, at } = await moved();
      if (restarts) await drain("b").then(() => startOwn("b"));
      await crash("b");
      await startOwn("a");
      await expect(add("a")).rejects.toThrow("run: hearsay queue recover mail");
      await network.until(recoverQueue(at("a")));
      expect(await count("a")).toBe(1);
    },
  );

  test("does not continue on its previous disk while the new machine is only cut off", async () => {
    const { network, drain, startOwn, split, accepting, peersOf } = await moved();
    await drain("b");
    await startOwn("b");
    await split("bz", "xy");
    const late = startOwn("a");
    network.partition(peersOf("bz"), [...peersOf("xy"), network.peers.at(-1)!]);
    await late;
    await network.advance(30_000);
    expect(await accepting("ab")).toBe("b");
  });
});

test.each(["mail", undefined])("only the service %s is advised to recover its queue", async (service) => {
  const { network, start, crash, peersOf } = await machines("");
  await start("abc", {}, service);
  await start("xyz", {}, "web");
  const [own, other] = peersOf("ax").map((peer) => {
    const messages: string[] = [];
    peer.on("queue-trouble", ({ message }) => messages.push(message));
    return messages;
  });
  await crash("bc");
  await network.advance(30_000);
  expect(own).toEqual([expect.stringContaining("run: hearsay queue recover mail")]);
  expect(other).toEqual([expect.stringContaining("it belongs to another service")]);
  expect(other.join()).not.toContain("recover");
});

test("two machines can lower copies without the other service's consent", async () => {
  const { start, drain, status } = await beside("ab");
  for (const name of "ab") {
    await drain(name);
    await start(name, { copies: 1 }, "mail");
  }
  expect((await status("a")).copies).toBe(1);
});
