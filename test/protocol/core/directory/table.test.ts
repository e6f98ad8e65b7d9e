import { describe, expect, test } from "vitest";
import { DigestIndex } from "../../../../src/protocol/core/anti-entropy/digest-index.ts";
import { peerDefaults } from "../../../../src/protocol/core/config.ts";
import { DirectoryTable, digestOf, endedMinAgeMs } from "../../../../src/protocol/core/directory/table.ts";
import { parseAddress } from "../../../../src/protocol/core/model/address.ts";
import { parsePeerId } from "../../../../src/protocol/core/model/identity.ts";
import type { PeerRecord } from "../../../../src/protocol/core/model/record.ts";
import { Timers } from "../../../../src/protocol/core/timing/timers.ts";
import { survivorsOf } from "../../../support/memory.ts";

function record(number: number, changes: Partial<PeerRecord> = {}): PeerRecord {
  const id = parsePeerId(number.toString(16).padStart(2, "0").repeat(16))!;
  const address = parseAddress(`10.0.0.${number}:5000`)!;
  return { id, address, epoch: 100, incarnation: 100, hasLeft: false, tags: {}, secrets: [], ...changes };
}

function scene(config: Partial<typeof peerDefaults.directory> = {}) {
  const told: string[] = [];
  const timers = new Timers();
  const table = new DirectoryTable({ ...peerDefaults.directory, ...config }, timers, (_now, type, { address }) => {
    told.push(`${type} ${address.split(":")[0]!.split(".")[3]}`);
  });
  return { table, told, timers };
}

/** What the table tells, counted anew. */
function expectSums(table: DirectoryTable): void {
  const anew = new DigestIndex();
  for (const one of table.records()) {
    if (table.isReplicated(one.id)) anew.tally(one.id, digestOf(one, table.statusOf(one.id) === "dead"), 1);
  }
  const { lower, upper, count } = anew;
  expect(table.digests).toMatchObject({ lower, upper, count });
}

describe("a member list's table", () => {
  test("the table reports each status change, and keeps its digest up to date", () => {
    const { table, told } = scene();
    const one = record(1);
    const newer = record(1, { incarnation: 101 });
    table.put(0, one);
    expect(table.put(0, one)).toBe(false);
    table.accuse(1, one, []);
    expect(table.statusOf(one.id)).toBe("suspect");
    table.put(2, newer);
    table.markDead(3, newer, []);
    expect([table.statusOf(one.id), table.present, table.sinceOf(newer)]).toEqual(["dead", 0, 3]);
    expectSums(table);
    table.put(4, record(1, { incarnation: 102, tags: { role: "x" } }));
    table.put(5, record(1, { incarnation: 103, hasLeft: true }));
    expect(told).toEqual(["join 1", "suspect 1", "alive 1", "dead 1", "alive 1", "update 1", "leave 1"]);
    expect([table.statusOf(one.id), table.present]).toEqual(["left", 0]);
    expectSums(table);
  });

  test("a restart is reported as a join, and as the death of the old process if that went unnoticed", () => {
    const { table, told } = scene();
    table.put(0, record(1));
    table.put(9, record(1, { epoch: 200, incarnation: 200 }));
    expect(told).toEqual(["join 1", "dead 1", "join 1"]);
  });

  test("with equal incarnations, the record of the later process wins", () => {
    const { table } = scene();
    table.put(0, record(1, { epoch: 200 }));
    expect(table.put(1, record(1, { epoch: 150 }))).toBe(false);
    expect(table.put(1, record(1, { epoch: 250 }))).toBe(true);
  });

  test("a tombstone is replicated for a time, blocks stale gossip for another minute, and is then forgotten", () => {
    const { table } = scene();
    const one = record(1);
    table.put(0, one);
    table.markDead(0, one, []);
    table.forget(endedMinAgeMs - 10_000);
    expect([table.isReplicated(one.id), table.endedAgo(1_000, one.id)]).toEqual([true, 1_000]);
    table.forget(endedMinAgeMs);
    expect([table.isReplicated(one.id), table.endedAgo(1_000, one.id), table.digests.count]).toEqual([
      false,
      undefined,
      0,
    ]);
    expect(table.put(endedMinAgeMs + 59_999, one)).toBe(false);
    table.forget(endedMinAgeMs + 60_000);
    expect(table.get(one.id)).toBeUndefined();
    expectSums(table);
  });

  test("a tombstone that arrives late expires at the same time as elsewhere", () => {
    const { table, told } = scene();
    table.putDead(1_000_000, record(1), [], endedMinAgeMs + 55_000);
    expect([table.statusOf(record(1).id), table.isReplicated(record(1).id)]).toEqual(["dead", false]);
    table.forget(1_010_000);
    expect(table.get(record(1).id)).toBeUndefined();
    expect(told).toEqual([]);
  });

  test("after invalidation, peers that are mentioned again cause no event, and the others are declared dead", () => {
    const { table, told, timers } = scene();
    for (const number of [1, 2, 3]) table.put(0, record(number));
    told.length = 0;
    table.invalidate(1_000, record(1).id);
    expect([table.statusOf(record(1).id), table.statusOf(record(2).id)]).toEqual(["alive", undefined]);
    table.put(1_100, record(2));
    table.expireUnconfirmed(timers.get("bury-unmentioned-peers").at);
    expect(told).toEqual(["dead 3"]);
    expectSums(table);
  });

  test("the table respects its size limit, and its cursor cycles through all peers", () => {
    const { table } = scene({ entriesMax: 2 });
    expect([1, 2, 3].map((number) => table.put(0, record(number)))).toEqual([true, true, false]);
    expect([table.next(), table.next(), table.next()].map((one) => one?.address)).toEqual([
      record(1).address,
      record(2).address,
      record(1).address,
    ]);
  });

  test("a record's digest differs between alive and dead", () => {
    expect(digestOf(record(1), true)).not.toEqual(digestOf(record(1), false));
    expect(digestOf(record(1), false)).not.toEqual(digestOf(record(1, { incarnation: 101 }), false));
  });
});

test("forgotten records are freed even if the cursor over the peers never advances", async () => {
  const { table } = scene();
  const records = Array.from({ length: 200 }, (_, index) => {
    const one = record(index + 6);
    table.put(0, one);
    table.remove(record(index + 1).id);
    return new WeakRef(one);
  });
  expect(await survivorsOf(records.slice(0, 150))).toBe(0);
  expect(table.next()).toBeDefined();
});
