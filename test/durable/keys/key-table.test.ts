import { describe, expect, test } from "vitest";
import { KeyTable, recordsOfTransfer } from "../../../src/durable/queue/model/key-table.ts";
import { decodePage, encodePage } from "../../../src/durable/queue/protocol/codec.ts";
import { sample, seededRandom } from "../../../src/protocol/core/random.ts";

const origin = { lineage: "first", since: 1 };

/** A table with the log of what was applied to it. */
class Copy {
  readonly table = new KeyTable();
  readonly log = [];

  apply(records: Iterable<unknown>) {
    for (const record of decodePage(encodePage([...records], 0))) if (this.table.apply(record)) this.log.push(record);
    return this;
  }

  lead(writer: string) {
    return this.apply([{ type: "keys", step: "writer", writer, version: this.table.head.highest + 1, origin }]);
  }

  write(key: string, value: string, expiresAt = 0) {
    return this.apply([{ type: "value", key, version: this.table.version + 1, expiresAt, value }]);
  }

  /** @returns the number of keys that were sent */
  follow({ table }: Copy): number {
    const records = [...recordsOfTransfer(table.transferTo(this.table.head))];
    this.apply(records);
    return records.filter(({ type }) => type === "stagedValue").length;
  }

  get state() {
    const { index, lineage } = this.table;
    const keys = Array.from(index.from(""), ({ type, ...record }) => record);
    return { keys, lineage, bytes: index.bytes, next: index.nextToExpire?.key };
  }
}

function filled(count: number): [leader: Copy, follower: Copy] {
  const [leader, follower] = [new Copy().lead("1"), new Copy()];
  for (let index = 0; index < count; index++) leader.write(`k${index}`, "1");
  expect(follower.follow(leader)).toBe(count);
  return [leader, follower];
}

describe("a transfer", () => {
  test("has only the writes and deletions that a copy has missed, also under later leaders", () => {
    const [leader, follower] = filled(1_000);
    expect(follower.follow(leader)).toBe(0);
    leader.write("k1", "2").lead("2").write("k2", "").write("new", "3");
    expect(follower.follow(leader)).toBe(3);
    expect(follower.state).toEqual(leader.state);
  });

  test("has all keys for a copy with writes of its own, although its version is lower", () => {
    const [leader, follower] = filled(100);
    follower.write("unconfirmed", "1").write("k1", "");
    leader.lead("2").write("k2", "2").write("k3", "2");
    expect(follower.follow(leader)).toBe(100);
    expect(follower.state).toEqual(leader.state);
  });

  test("has all keys for a copy that has missed more deletions than are remembered, or was damaged", () => {
    const [leader, follower] = filled(9_000);
    for (let index = 0; index < 8_500; index++) leader.write(`k${index}`, "");
    expect(follower.follow(leader)).toBe(500);
    follower.table.markIncomplete();
    expect(follower.follow(leader)).toBe(500);
    expect(follower.state).toEqual(leader.state);
  });

  test("changes nothing before its end, and is of the moment at which it began", () => {
    const [leader, follower] = filled(10);
    const before = follower.state;
    const transfer = leader.write("k1", "2").table.transferTo()!;
    const sent = leader.state;
    leader.write("k2", "late");
    expect(follower.apply(transfer.staged).state).toEqual(before);
    expect(follower.apply([transfer.end]).state).toEqual(sent);
  });

  test("keeps the versions of the writes that it discards from being given again", () => {
    const [leader, follower] = filled(1);
    const { version } = follower.write("a", "1").write("b", "1").table;
    follower.follow(leader);
    expect(follower.table.head).toMatchObject({ version: leader.table.version, highest: version });
  });
});

test("in random histories, followers equal their leader, and a snapshot followed by any tail of the log restores a copy", () => {
  for (let seed = 1; seed <= 40; seed++) {
    const random = seededRandom(seed);
    const copies = [new Copy(), new Copy(), new Copy()];
    for (let term = 1; term <= 40; term++) {
      const [leader, follower] = sample(random, copies, 2);
      leader.lead(String(term));
      for (let count = random.below(6); count > 0; count--)
        leader.write(`k${random.below(12)}`, random.below(3) === 0 ? "" : String(term), random.below(3));
      const transfer = leader.table.transferTo(follower.table.head)!;
      follower.apply(transfer.staged);
      // A compaction may begin during a transfer, and is followed by records that it already reflects.
      const tailAt = follower.log.length - random.below(Math.min(8, follower.log.length) + 1);
      const restored = new Copy().apply(follower.table.snapshot());
      follower.apply([transfer.end]);
      expect(follower.state).toEqual(leader.state);
      expect(restored.apply(follower.log.slice(tailAt)).state).toEqual(leader.state);
    }
  }
});
