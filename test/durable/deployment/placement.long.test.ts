/** Which replicas get the votes of a queue, as machines come and go. */
import { describe, expect, test } from "vitest";
import { Directory } from "../../../src/durable/engine/directory.ts";
import { shortageOf } from "../../../src/durable/queue/health/troubles.ts";
import { localQueues, openQueue, recoverQueue } from "../../../src/durable/queue/index.ts";
import { machines } from "../queue/support/machines.ts";

const elevenMinutesMs = 660_000;
const codesOf = (warnings) => warnings.flatMap(({ code }) => code ?? []);

describe("a voter that drains", () => {
  test("keeps its jobs, so a recovery finds them if its successors' disks are gone", async () => {
    const { network, start, drain, add, count, at } = await machines("abc");
    await add("a");
    await start("def");
    await drain("abc");
    await drain("def");
    await start("abc");
    await expect(count("a")).rejects.toThrow("waits for a majority");
    await network.until(recoverQueue(at("a")));
    expect(await count("a")).toBe(1);
  });

  test("takes its vote back from a younger directory when it returns", async () => {
    const { start, drain, voters } = await machines("abc");
    await start("def");
    for (const name of "abc") {
      await drain(name);
      expect(await voters("f")).toBe("abcd".replace(name, ""));
      await start(name);
    }
    expect(await voters("f")).toBe("abc");
  });

  test("does not report a lost majority if all processes stop together", async () => {
    const { drain, warnings } = await machines("abc");
    await drain("abc");
    expect(warnings).toEqual([]);
  });
});

describe("an absent voter", () => {
  test("is removed first, so the two others continue if its replacement dies at any moment", async () => {
    const { network, crash, add, count, peersOf } = await machines("abc");
    await add("a");
    await crash("c");
    const listed = () => localQueues(peersOf("a")[0])[0]!.status!.voting!.voters;
    for (const dataDir of "de") {
      const before = JSON.stringify(listed().map(({ id }) => id));
      const peer = network.addPeer({ dataDir });
      const isVoter = () => listed().some(({ address }) => address === peer.address);
      await network.until(dataDir === "d" ? () => JSON.stringify(listed().map(({ id }) => id)) !== before : isVoter);
      network.crash(peer);
      await network.advance(15_000);
      expect([listed().length, await count("a")]).toEqual([3, 1]);
    }
  });
});

describe("two machines that once had a third", () => {
  async function shrunk(forMs = elevenMinutesMs) {
    const world = await machines("abc");
    await world.add("a");
    await world.drain("c");
    await world.network.advance(forMs);
    return world;
  }

  test("are replaced by stopping first, again and again, without a command or a warning", async () => {
    const { start, drain, voters, status, add, count, warnings } = await shrunk();
    for (const [old, fresh] of ["ad", "be", "df"]) {
      await drain(old!);
      await start(fresh!);
      await add(fresh!);
    }
    expect([await voters("e"), await count("e"), warnings]).toEqual(["ef", 4, []]);
    expect((await status("e")).voting).toMatchObject({ needsMajority: true, failuresTolerated: 0 });
  });

  test("remember since when the third is missing, even after both have restarted", async () => {
    const { network, start, drain, count } = await shrunk(300_000);
    await drain("ab");
    await start("ab");
    await network.advance(360_000);
    await drain("a");
    await start("d");
    expect(await count("d")).toBe(1);
  });

  test("pass the vote on even if both processes of a directory are signalled at once", async () => {
    const { network, start, peersOf, count } = await shrunk();
    const sibling = network.addPeer({ dataDir: "b" });
    await network.advance(2_000);
    await network.until(Promise.all([...peersOf("b"), sibling].map((peer) => peer.drain())));
    await start("d");
    expect(await count("d")).toBe(1);
  });

  test("keep their votes if the third has been missing for less than ten minutes, and the drain says that the queue stops", async () => {
    const { start, drain, count, warnings } = await shrunk(540_000);
    await drain("b");
    expect(codesOf(warnings)).toEqual(["majority-lost"]);
    await drain("a");
    await start("bc");
    expect(await count("b")).toBe(1);
  });

  test("need the machine that stopped last after a handover, and say so", async () => {
    const { start, drain, count, peersOf } = await shrunk();
    const [{ address }] = peersOf("a");
    for (const name of "ba") await drain(name);
    await start("bcd");
    await expect(count("b")).rejects.toThrow(`its only voter (last seen at ${address}), which stopped last`);
    await start("a");
    expect(await count("b")).toBe(1);
  });

  test("accept no job with a single copy after a hand-over, and still shrink to one machine by a recovery", async () => {
    const { network, drain, add, count, at } = await shrunk();
    await drain("b");
    await network.advance(1_000);
    const step = expect.stringContaining(`hearsay queue recover ${at("a").name} --copies 1`);
    await expect(add("a")).rejects.toMatchObject({ code: "timeout", message: step });
    expect(shortageOf(at("a").name, 1, 2)).toMatchObject({ remedy: step });
    expect(await network.until(recoverQueue(at("a"), { copies: 1 }))).toMatchObject({ copies: 1, missingReplicas: 0 });
    await add("a");
    expect(await count("a")).toBe(2);
  });

  test("start no job after a hand-over until a second machine runs", async () => {
    const { network, start, drain, at } = await shrunk();
    const runs = [];
    await network.until(at("a").add("soon", { delayMs: 5_000 }));
    at("a").work((job) => void runs.push(job.text()));
    await drain("b");
    await network.advance(10_000);
    expect(runs).toEqual([]);
    await start("d");
    expect(runs).toEqual(["soon"]);
  });

  test("do not continue with an empty machine after their leader's crash, because the list stays binding", async () => {
    const { start, drain, crash, count } = await shrunk();
    await drain("b");
    await start("d");
    await crash("a");
    await start("e");
    await expect(count("d")).rejects.toThrow("majority of its 2 voters");
  });
});

describe("dedicated replicas", () => {
  test.each(["before", "after"])("keep the votes if they start %s three directories", async (order) => {
    const { start, startDedicated, drain, voters, status, add, count } = await machines("");
    if (order === "before") await startDedicated("xyz");
    await start("abc");
    if (order === "after") await startDedicated("xyz");
    await add("a");
    expect([await voters("a"), (await status("a")).voting!.needsMajority]).toEqual(["xyz", true]);
    await drain("abc");
    await start("def");
    expect(await count("d")).toBe(1);
  });

  test("take their votes back after a rolling restart", async () => {
    const { start, startDedicated, drain, voters } = await machines("");
    await startDedicated("xyz");
    await start("abc");
    for (const name of "xyz") {
      await drain(name);
      await startDedicated(name);
    }
    expect(await voters("a")).toBe("xyz");
  });
});

test("directories that switch to store: false can leave the queue to replicas in memory", async () => {
  const { network, start, drain, add, count } = await machines("abc");
  await add("a");
  for (const _ of "xy")
    await network.until(openQueue(network.addPeer({ dataDir: undefined }), "mail", { store: true }));
  for (const name of "abc") {
    await drain(name);
    await start(name, { store: false });
    await network.advance(5_000);
  }
  await add("a");
  expect(await count("a")).toBe(2);
});

describe("with named services", () => {
  test.each(["web", undefined])("the directories of another service (%s) never take a vote", async (other) => {
    const { network, start, startOthers, drain, voters, add, count } = await machines("");
    await startOthers("xyz", other);
    await start("abc", {}, "mail");
    await add("a");
    await drain("c");
    await network.advance(5_000);
    expect(await voters("a")).toBe("Cab");
    await drain("ab");
    await drain("xyz");
    await start("ab", {}, "mail");
    expect(await count("a")).toBe(1);
  });

  test("a service that gets its name keeps its voters and its jobs", async () => {
    const { start, startOthers, drain, voters, add, count } = await machines("");
    await startOthers("xyz", "web");
    await start("ab");
    await add("a");
    await drain("a");
    await start("a", {}, "mail");
    expect(await voters("a")).toBe("ab");
    await drain("xyz");
    await add("a");
    expect(await count("a")).toBe(2);
  });

  test("queues that are opened lazily all get the oldest directories of the service", async () => {
    const { network, startOthers, peersOf } = await machines("");
    await startOthers("xy", "web");
    await startOthers("abcde", "shop");
    const client = network.addPeer({ service: "shop" });
    const oldest = peersOf("abc").map(({ address }) => address);
    for (const [index, peer] of [...peersOf("ade"), client].entries()) {
      const queue = await network.until(openQueue(peer, `tenant-${index}`));
      await network.advance(3_000);
      const { voters } = (await network.until(queue.status())).voting!;
      expect(voters.map(({ address }) => address)).toEqual(oldest);
    }
  });

  test("a directory that starts without the name still belongs to its service", async () => {
    const { start, startOthers, drain, voters } = await machines("");
    await start("abc", {}, "mail");
    await startOthers("d", "mail");
    await drain("d");
    await startOthers("xd");
    await drain("a");
    expect(await voters("b")).toBe("bcd");
  });
});

describe("only voters count:", () => {
  test.each([5, 20, 100])("no read is answered by new machines whose old ones crash after %i ms", async (afterMs) => {
    const { network, start, crash, at, count } = await machines("abc");
    const add = () => at("a").add("x".repeat(10_000), { delayMs: 1e9 });
    await network.until(Promise.all(Array.from({ length: 100 }, add)));
    await crash("c");
    const peers = [..."de"].map((dataDir) => network.addPeer({ dataDir }));
    await network.advance(afterMs);
    for (const peer of peers) network.crash(peer);
    await crash("ab");
    await start("de");
    await expect(count("d")).rejects.toMatchObject({ code: "timeout" });
  });

  test("three empty machines that have begun the queue again do not end a surviving voter's wait", async () => {
    const { network, start, crash, add, count, at } = await machines("abc", {}, [1, 2], 1);
    await add("a");
    await network.advance(1_000);
    await crash("abc");
    await start("def");
    await add("d");
    await start("c");
    await expect(count("d")).rejects.toThrow("majority of its 3 voters");
    await crash("d");
    await start("d");
    await expect(count("d")).rejects.toThrow("majority of its 3 voters");
    await network.until(recoverQueue(at("d")));
    await start("a");
    expect(await count("a")).toBe(2);
  });

  test("a disk that had passed its vote on stops a later deployment until a recovery, which keeps the jobs of both", async () => {
    const { network, at, start, drain, add, count } = await machines("abc", {}, [1, 2], 1);
    await add("a");
    await start("def");
    for (const names of ["abc", "def"]) await drain(names);
    await start("xyz");
    await add("x");
    await start("a");
    await expect(count("x")).rejects.toThrow("run: hearsay queue recover mail");
    await network.until(recoverQueue(at("x")));
    await network.advance(5_000);
    expect(await count("x")).toBe(2);
  });

  test("stalled standbys do not keep the voters from replacing their stalled leader", async () => {
    const { network, start, peersOf, add } = await machines("abc");
    await start("de");
    for (const peer of peersOf("ade")) network.freeze(peer);
    await expect(add("b")).resolves.toBeTypeOf("string");
  });
});

describe("directories that offer their votes", () => {
  const offer = ({ network, peersOf }, some) =>
    network.until(Promise.all(peersOf(some).map((peer) => Directory.of(peer)!.offerVote())));

  test("can then exit together without a drain", async () => {
    const world = await machines("abc");
    const { network, start, crash, voters, add, count } = world;
    await add("a");
    await start("def");
    await offer(world, "abc");
    await network.advance(20_000);
    await crash("abc");
    expect([await voters("d"), await count("d")]).toEqual(["def", 1]);
  });

  test("get them back if they keep running", async () => {
    const world = await machines("abc");
    await world.start("def");
    await offer(world, "abc");
    expect(await world.voters("a")).toBe("def");
    await world.network.advance(65_000);
    expect(await world.voters("a")).toBe("abc");
  });

  test("pass on the vote of a deployment that has shrunk", async () => {
    const world = await machines("abc");
    await world.add("a");
    await world.drain("c");
    await world.network.advance(elevenMinutesMs);
    await offer(world, "a");
    await world.crash("a");
    await world.start("d");
    expect(await world.count("d")).toBe(1);
  });

  test("get no further vote from a deployment that has shrunk, so the next one can leave too", async () => {
    const world = await machines("abc");
    await world.add("a");
    await world.drain("c");
    await world.network.advance(elevenMinutesMs);
    await offer(world, "a");
    await world.start("d");
    expect(await world.voters("d")).toBe("bd");
    await world.crash("a");
    await offer(world, "b");
    await world.crash("b");
    await world.start("e");
    expect(await world.count("e")).toBe(1);
  });

  test("do not wait without a standby, and wait only for a bounded time for a stalled one", async () => {
    const world = await machines("abc");
    const { network } = world;
    const timeOf = async (name) => {
      const began = network.now;
      await offer(world, name);
      return network.now - began;
    };
    expect(await timeOf("b")).toBe(0);
    Directory.of(world.peersOf("b")[0])!.withdrawOffer();
    await world.start("d");
    for (const peer of world.peersOf("acd")) network.freeze(peer);
    expect(await timeOf("b")).toBe(8_000);
  });

  test("wait for as long as the voters keep changing, although the new machines are busy", async () => {
    const world = await machines("abc");
    const { network, peersOf } = world;
    await world.add("a");
    await world.start("def");
    const began = network.now;
    let tookMs: number | undefined;
    const offers = peersOf("abc").map((peer) => Directory.of(peer)!.offerVote());
    void Promise.all(offers).then(() => (tookMs = network.now - began));
    while (tookMs === undefined) {
      for (const peer of peersOf("def")) network.freeze(peer);
      await network.advance(1_500);
      for (const peer of peersOf("def")) network.thaw(peer);
      await network.advance(1);
    }
    await world.crash("abc");
    expect([tookMs > 8_000, await world.count("d")]).toEqual([true, 1]);
  });
});
