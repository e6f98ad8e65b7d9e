/** What every volume must do. */
import { expect, test } from "vitest";
import { BadSnapshotError, DamageError, FencedError } from "../../../src/durable/storage/damage.ts";
import { MemoryVolume } from "../../../src/durable/storage/memory-volume.ts";
import type { Storage, Volume } from "../../../src/durable/storage/types.ts";
import { closedAtEnd } from "../../support/cleanup.ts";
import { baseAt, bytesOf, entryOf, install, members, open, rowsOf, store, sync, textsOf } from "./support.ts";

const large = (letter: string) => letter.repeat(300_000);

/**
 * @param remove - deletes the directory, and gives the volume of a new one in its place
 * @param regain - gives the first volume the lock back
 */
export async function expectRescue(volume: Volume, remove: () => Volume, regain?: () => void): Promise<void> {
  const old = await open(volume);
  store(old, large("a"), "b");
  old.log.append(2, [entryOf("c")]);
  await sync(old);
  old.sql.exec("insert into rows values ('c')");
  const renewed = remove();
  await expect(sync(old)).rejects.toThrow(FencedError);
  const newcomer = await open(renewed);
  store(newcomer, "new");
  old.close();
  expect(volume.hasLostFiles()).toBe(true);

  regain?.();
  volume.writeAgain("the note");
  const next = await open(volume);
  const entries = next.log.read(next.appliedIndex, Number.POSITIVE_INFINITY);
  expect([rowsOf(next), entries]).toEqual([[large("a"), "b"], [entryOf("c")]]);
  // The old database had the same name, and its closing must not have touched the new one's files.
  const [aside] = volume.asides();
  expect(aside).toMatchObject({ reason: "superseded", note: "the note" });
  expect(rowsOf(closedAtEnd(volume.continueAside(aside!.path)))).toEqual(["new"]);
}

export function testContract(newVolume: () => Volume): void {
  async function begun() {
    const volume = newVolume();
    const storage = await open(volume);
    const restart = (running: Storage) => {
      running.close();
      return open(volume);
    };
    return { volume, storage, restart };
  }

  test("new storage is empty", async () => {
    const { storage } = await begun();
    expect(storage).toMatchObject({ label: undefined, appliedIndex: 0 });
    expect(storage.log).toMatchObject({ term: 0, vote: undefined, lastIndex: 0, base: { index: 0, term: 0 } });
    expect(storage.log.read(0, 100)).toEqual([]);
    expect(storage.space().databaseBytes).toBeGreaterThan(0);
  });

  test("what was written survives a restart, and what was not committed is gone", async () => {
    const { storage, restart } = await begun();
    storage.setLabel("copy \ud800 1");
    storage.begin(baseAt(7, 2));
    storage.log.saveVote(3, "b");
    store(storage, "kept");
    const entries = [{ term: 3 }, { term: 3, data: new Uint8Array() }, { term: 3, members }];
    storage.log.append(8, entries);
    storage.write();
    storage.sql.prepare("insert into rows values ('lost')").run();

    const next = await restart(storage);
    expect(next).toMatchObject({ label: "copy \ud800 1", appliedIndex: 8 });
    expect(next.log).toMatchObject({ term: 3, vote: "b", base: baseAt(7, 2), lastIndex: 11 });
    expect(next.log.read(7, 100)).toEqual([entryOf("kept"), ...entries]);
    expect([6, 7, 8, 11, 12].map((index) => next.log.termAt(index))).toEqual([undefined, 2, 1, 3, undefined]);
    expect(rowsOf(next)).toEqual(["kept"]);
  });

  test("a database without commits counts as applied up to the first base", async () => {
    const { storage, restart } = await begun();
    storage.commit(0);
    storage.begin(baseAt(5));
    expect([storage.appliedIndex, (await restart(storage)).appliedIndex]).toEqual([5, 5]);
  });

  test("entries replace those from their index on, also across restarts", async () => {
    let { storage, restart } = await begun();
    const other = { voters: ["a", "b"], learners: ["c"] };
    storage.begin(baseAt(0));
    storage.log.append(0, [entryOf("a"), { term: 1, members: other }, entryOf("c")]);
    await sync(storage);
    storage = await restart(storage);
    expect([1, 3].map((index) => storage.log.configurationAt(index))).toEqual([
      { index: 0, members },
      { index: 2, members: other },
    ]);
    storage.log.append(1, [entryOf("x", 2), entryOf("y", 2)]);
    storage.log.append(2, []);
    expect(storage.log.configurationAt(2)).toEqual({ index: 0, members });
    await sync(storage);
    expect(textsOf(await restart(storage))).toEqual(["a", "x"]);
  });

  test("a read is limited by the size of the data, but returns at least one entry", async () => {
    const { log } = (await begun()).storage;
    log.append(0, [entryOf("aaa"), entryOf("bb"), entryOf("c")]);
    expect([0, 4, 5, 6].map((maxBytes) => log.read(0, maxBytes).length)).toEqual([1, 1, 2, 3]);
    expect(() => log.append(4, [])).toThrow("not to 4");
  });

  test("an entry keeps its data when the caller uses the memory again, and when it leaves the cache", async () => {
    const { log } = (await begun()).storage;
    const data = Buffer.alloc(1_500_000);
    for (let index = 0; index < 4; index++) log.append(index, [{ term: 1, data: data.fill(index) }]);
    expect(log.read(0, 1e9).map(({ data }) => data!.at(-1))).toEqual([0, 1, 2, 3]);
  });

  test("the log is compacted only up to a checkpoint", async () => {
    const { storage, restart } = await begun();
    store(storage, "a", "b");
    expect(storage.checkpoint()).toBe(0);
    expect(() => storage.log.compact(1)).toThrow("checkpoint");
    expect(storage.checkpoint(true)).toBe(2);
    storage.log.compact(1);
    await sync(storage);
    const next = await restart(storage);
    expect([next.log.base.index, textsOf(next), rowsOf(next)]).toEqual([1, ["b"], ["a", "b"]]);
    expect(() => next.log.read(0, 1)).toThrow("compacted");
  });

  test("syncs call back in the order of their calls, also if a callback asks for the next", async () => {
    const { storage } = await begun();
    const order: number[] = [];
    for (const number of [1, 2]) {
      storage.log.saveVote(number, undefined);
      storage.sync(() => order.push(number));
    }
    await new Promise<void>((resolve) => {
      const again = (left: number) => (left === 0 ? resolve() : storage.sync(() => again(left - 1)));
      again(20_000);
    });
    expect(order).toEqual([1, 2]);
  });

  test("a rollback undoes all changes since the last commit", async () => {
    const { storage } = await begun();
    store(storage, "kept");
    const { sql } = storage;
    sql.exec("savepoint step; insert into rows values ('lost'); release step");
    expect(sql.prepare("delete from rows returning text").all()).toHaveLength(2);
    storage.rollback();
    expect([...sql.prepare("select text from rows").iterate()]).toEqual([{ text: "kept" }]);
    expect(sql.prepare("select 1")).toBe(sql.prepare("select 1"));
  });

  test("nothing is written after SQLite has given up a transaction", async () => {
    const { storage, restart } = await begun();
    store(storage, "kept");
    storage.sql.exec("create unique index once on rows (text)");
    expect(() => storage.sql.exec("insert or rollback into rows values ('kept')")).toThrow("UNIQUE");
    expect(() => store(storage, "half")).toThrow("UNIQUE");
    expect(rowsOf(await restart(storage))).toEqual(["kept"]);
  });

  test("deleted rows return their space in steps", async () => {
    const { storage } = await begun();
    store(storage);
    storage.sql.exec("insert into rows values (zeroblob(3000000))");
    store(storage);
    storage.sql.exec("delete from rows");
    store(storage);
    expect(storage.space().databaseBytes).toBeGreaterThan(2_500_000);
    while (storage.tidy());
    expect(storage.space().databaseBytes).toBeLessThan(1_100_000);
  });

  test("each snapshot has the database as of its opening, whatever is committed later", async () => {
    const { storage } = await begun();
    const snapshots = ["a", "b", "c"].map((letter) => {
      store(storage, large(letter));
      const snapshot = storage.openSnapshot();
      storage.checkpoint(true);
      return snapshot;
    });
    storage.sql.exec("delete from rows");
    expect(() => storage.openSnapshot()).toThrow("commit");
    store(storage, large("d"));
    for (const [position, snapshot] of snapshots.entries()) {
      const receiver = await open(new MemoryVolume());
      install(receiver, bytesOf(snapshot), baseAt(snapshot.appliedIndex));
      expect(receiver.appliedIndex).toBe(position + 1);
      expect(rowsOf(receiver)).toEqual(["a", "b", "c"].slice(0, position + 1).map(large));
      snapshot.close();
    }
    expect(storage.checkpoint(true)).toBe(4);
  });

  test("an install replaces the database and empties the log, and keeps the vote and the label", async () => {
    const sender = await open(new MemoryVolume());
    store(sender, large("a"), "b");
    const { storage, restart } = await begun();
    storage.setLabel("mine");
    store(storage, "x", "y", "z");
    storage.log.saveVote(4, "c");
    const old = storage.sql;
    install(storage, bytesOf(sender.openSnapshot()), baseAt(2, 3));
    expect(() => old.exec("select 1")).toThrow("replaced");
    store(storage, "c");

    const next = await restart(storage);
    expect(next).toMatchObject({ label: "mine", appliedIndex: 3, log: { term: 4, vote: "c", base: baseAt(2, 3) } });
    expect([textsOf(next), rowsOf(next)]).toEqual([["c"], [large("a"), "b", "c"]]);
  });

  test("a snapshot that is damaged, short, long or mixed with another is refused, and changes nothing", async () => {
    const { storage, restart } = await begun();
    store(storage, large("a"));
    const [good, other] = [bytesOf(storage.openSnapshot()), bytesOf(storage.openSnapshot())];
    const flipped = (at: number) => good.map((byte, offset) => (offset === at ? byte ^ 1 : byte));
    const mixed = Buffer.concat([good.subarray(0, 100), other.subarray(100)]);
    for (const bad of [flipped(20), flipped(200_000), good.subarray(0, -1), Buffer.concat([good, good]), mixed])
      expect(() => install(storage, bad, baseAt(9))).toThrow(BadSnapshotError);
    store(storage, "b");
    expect(rowsOf(await restart(storage))).toEqual([large("a"), "b"]);
  });

  test("a successor has all that its predecessor confirmed, and the predecessor confirms nothing more", async () => {
    const { storage: old, volume } = await begun();
    store(old, "a");
    old.log.append(1, [entryOf("b")]);
    await sync(old);
    old.sql.exec("insert into rows values ('b')");

    const next = await open(volume);
    expect([old.isHeld(), next.isHeld()]).toEqual([false, true]);
    old.log.append(1, [entryOf("late", 2)]);
    await expect(sync(old)).rejects.toThrow(FencedError);
    expect(() => old.commit(1)).toThrow(FencedError);
    old.close();
    store(next, "c");
    next.close();
    const last = await open(volume);
    expect([textsOf(last), rowsOf(last)]).toEqual([
      ["a", "b", "c"],
      ["a", "c"],
    ]);
  });

  test("files that a successor has continued are not written again", async () => {
    const { storage, volume } = await begun();
    store(storage, "a");
    store(await open(volume), "b");
    volume.writeAgain("");
    expect([rowsOf(await open(volume)), volume.asides()]).toEqual([["a", "b"], []]);
  });

  test("files that are set aside can still be read, and new ones take their place", async () => {
    const { storage, volume } = await begun();
    store(storage, "old");
    storage.close();
    const folder = volume.setAside("damaged");
    const next = await open(volume);
    expect([next.log.lastIndex, rowsOf(next)]).toEqual([0, []]);
    next.close();
    expect(volume.setAside("damaged")).not.toBe(folder);
    using sql = volume.openAside(folder);
    expect(rowsOf({ sql })).toEqual(["old"]);
    expect(() => sql.exec("delete from rows")).toThrow("can only be read");
    expect(() => volume.openAside(volume.setAside("empty"))).toThrow(DamageError);
    expect(() => volume.setAside("../up")).toThrow("must be a word");
  });

  test("a cleared volume is like a new one", async () => {
    const { storage, volume } = await begun();
    storage.setLabel("old");
    store(storage, "old");
    storage.close();
    volume.clear();
    const next = await open(volume);
    expect([next.label, next.log.lastIndex, rowsOf(next)]).toEqual([undefined, 0, []]);
  });

  test("closed storage refuses all calls", async () => {
    const { storage } = await begun();
    storage.close();
    expect(storage.isHeld()).toBe(false);
    await expect(sync(storage)).rejects.toThrow("closed");
    for (const call of [() => storage.write(), () => rowsOf(storage), () => storage.openSnapshot()])
      expect(call).toThrow("closed");
  });
}
