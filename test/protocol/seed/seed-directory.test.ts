import { describe, expect, test } from "vitest";
import { type Address, parseAddress } from "../../../src/protocol/core/model/address.ts";
import {
  type DirectoryEntry,
  type DirectoryPage,
  entryKey,
  type Message,
  type Registered,
} from "../../../src/protocol/core/model/message.ts";
import { seedAddress } from "../../support/core/world.ts";
import { idOf } from "../../support/numbered.ts";
import { helloOf, peerAddress, SeedWorld } from "./registering-peers.ts";

const secondMs = 1_000;
const seed = seedAddress(0);
const register: Message = { type: "register" };
const everything: Message = { type: "directory-request", after: "" };

/** What a stranger hears within a second of saying this, right after its hello. */
function answers(world: SeedWorld, ...lines: Message[]): { heard: readonly Message[]; ends: readonly string[] } {
  const speaker = world.startSpeaker("10.3.0.1:7001");
  speaker.call((core) => core.say(seed, ...helloOf(999_999, { address: "0.0.0.0:1" as Address }), ...lines));
  world.run(secondMs);
  const { heard, ends } = speaker.core;
  const said = { heard: (heard as Message[]).filter(({ type }) => type !== "hello"), ends: [...ends] };
  speaker.process.crash();
  return said;
}

function pagesOf(messages: readonly Message[]): DirectoryPage[] {
  return messages.filter((message): message is DirectoryPage => message.type === "directory-page");
}

/** Reads page after page, as `hearsay peers` does. */
function directoryOf(world: SeedWorld): DirectoryEntry[] {
  const entries: DirectoryEntry[] = [];
  for (let after = ""; ; after = entryKey(entries.at(-1)!)) {
    const [page] = pagesOf(answers(world, { type: "directory-request", after }).heard);
    entries.push(...page!.entries);
    if (page!.isLast) return entries;
  }
}

function report(world: SeedWorld, from: string, dead: Address, reporterIp: string): void {
  const reporter = world.startSpeaker(from);
  reporter.call((core) => core.say(seed, { type: "death-report", dead, timestamp: "1700000000.5", reporterIp }));
}

describe("a seed's member list", () => {
  test("lists each registered peer once across its pages, and classic peers by address", () => {
    const world = new SeedWorld(1, { seeds: 1, seed: { leaseMs: 3_600_000 } });
    for (let i = 0; i < 300; i++) world.startPeer(i);
    const classic = world.startSpeaker("10.4.0.1:7002");
    classic.call((core) => core.say(seed, { type: "registration", address: parseAddress("0.0.0.0:7002")! }));
    world.run(5 * secondMs);
    const entries = directoryOf(world);
    expect(entries).toHaveLength(301);
    expect(new Set(entries.map(entryKey)).size).toBe(301);
    expect(entries[7]).toMatchObject({
      id: idOf(7),
      address: peerAddress(7),
      status: "alive",
      dialect: "native",
      epoch: 1,
    });
    expect(entries[7]).toMatchObject({ incarnation: 0, tags: {}, rttMs: undefined });
    expect(entries.at(-1)).toMatchObject({ id: undefined, address: "10.4.0.1:7002", dialect: "classic", epoch: 0 });
    for (const { forMs, seenAgoMs } of entries) expect(seenAgoMs).toBeLessThanOrEqual(forMs);
    world.run(60 * secondMs);
    expect(directoryOf(world)[7]!.forMs).toBeGreaterThan(60 * secondMs);
  });

  test("can be queried repeatedly on one link, until the connection's timeout", () => {
    const world = new SeedWorld(2, { seeds: 1 });
    world.startPeer(1);
    world.run(secondMs);
    const { heard, ends } = answers(world, everything, everything, { type: "directory-request", after: idOf(1) });
    expect(pagesOf(heard).map(({ entries, isLast }) => [entries.length, isLast])).toEqual([
      [1, true],
      [1, true],
      [0, true],
    ]);
    expect(ends).toEqual([]);
    const idler = world.startSpeaker("10.3.0.2:7001");
    idler.call((core) => core.say(seed, ...helloOf(5), everything));
    world.run(6 * secondMs);
    expect(idler.core.ends).toEqual(["closed"]);
  });

  test("can be queried without registering, but not after a registration on the same link", () => {
    const world = new SeedWorld(3, { seeds: 1 });
    expect(pagesOf(answers(world, everything).heard)).toMatchObject([{ entries: [], isLast: true }]);
    expect(world.seeds[0]!.core.size).toBe(0);
    expect(answers(world, everything, register).heard.map(({ type }) => type)).toEqual([
      "directory-page",
      "registered",
    ]);
    const { heard, ends } = answers(world, register, everything);
    expect(heard.map(({ type }) => type)).toEqual(["registered"]);
    expect(ends).toHaveLength(1);
    expect(world.seeds[0]!.eventsOf("refused")).toMatchObject([{ what: "directory-request", why: "unexpected" }]);
  });

  test("is rate-limited under a flood of queries", () => {
    const world = new SeedWorld(8, { seeds: 1 });
    const { heard, ends } = answers(world, ...Array.from({ length: 2_000 }, () => everything));
    expect(pagesOf(heard).length).toBeGreaterThan(100);
    expect(pagesOf(heard).length).toBeLessThanOrEqual(500);
    expect(ends).toHaveLength(1);
    expect(world.seeds[0]!.eventsOf("refused")).toMatchObject([
      { what: "directory-request", why: "conversations-full" },
    ]);
    world.run(secondMs);
    expect(pagesOf(answers(world, everything).heard)).toHaveLength(1);
  });

  test("is refused to peers of another network, and to clients that send no hello", () => {
    const world = new SeedWorld(4, { seeds: 1 });
    const other = world.startSpeaker("10.3.0.2:7001");
    other.call((core) => core.say(seed, ...helloOf(1, { network: "other" }), everything));
    const mute = world.startSpeaker("10.3.0.3:7001");
    mute.call((core) => core.say(seed, everything));
    world.run(secondMs);
    expect(other.core.heard.map(({ type }) => type)).toEqual(["hello"]);
    expect(mute.core.heard).toEqual([]);
    expect([other.core.ends.length, mute.core.ends.length]).toEqual([1, 1]);
  });
});

describe("a seed that receives a death report", () => {
  /** A network in which probes of the victim take long, because its address neither answers nor refuses. */
  function worldWithVictim(randomSeed: number): SeedWorld {
    const world = new SeedWorld(randomSeed, { seeds: 1, seed: { checkTimeoutMs: 20_000, leaseMs: 3_600_000 } });
    for (let i = 0; i < 3; i++) world.startPeer(i);
    world.run(secondMs);
    world.peers[0]!.process.freeze();
    return world;
  }

  test("counts each reporter once, however often it reports, and calls the peer suspect while it is tested", () => {
    const world = worldWithVictim(5);
    const victim = peerAddress(0);
    for (let time = 0; time < 5; time++) report(world, `10.5.0.1:${8_000 + time}`, victim, "10.5.0.1");
    world.run(secondMs);
    report(world, "10.5.0.2:8000", victim, "10.5.0.2");
    world.run(secondMs);
    expect(directoryOf(world).map(({ id, status }) => [id, status])).toEqual([
      [idOf(0), "suspect"],
      [idOf(1), "alive"],
      [idOf(2), "alive"],
    ]);
    world.run(120 * secondMs);
    expect(world.seeds[0]!.eventsOf("reported")).toHaveLength(6);
    expect(world.seeds[0]!.eventsOf("removed")).toMatchObject([{ peer: victim, evidence: "silent", reporters: 2 }]);
  });

  test("dismisses all reports if the peer answers, and lists it as alive again", () => {
    const world = new SeedWorld(6, { seeds: 1, seed: { leaseMs: 3_600_000 } });
    world.startPeer(0);
    world.run(secondMs);
    for (let i = 1; i <= 20; i++) report(world, `10.5.0.${i}:8000`, peerAddress(0), `10.5.0.${i}`);
    world.run(5 * secondMs);
    expect(world.seeds[0]!.eventsOf("removed")).toEqual([]);
    expect(world.seeds[0]!.eventsOf("kept").length).toBeGreaterThan(0);
    expect(directoryOf(world)).toMatchObject([{ id: idOf(0), status: "alive" }]);
  });

  test("gives newcomers reported peers as contacts only if there are too few others", () => {
    const world = new SeedWorld(7, { seeds: 1, seed: { checkTimeoutMs: 20_000, leaseMs: 3_600_000 } });
    for (let i = 0; i < 80; i++) world.startPeer(i);
    world.run(2 * secondMs);
    const doubted = new Set<string>();
    const doubt = (index: number) => {
      world.peers[index]!.process.freeze();
      report(world, `10.6.0.${index + 1}:8000`, peerAddress(index), "10.9.9.9");
      doubted.add(idOf(index));
      world.run(secondMs / 4);
    };
    const named = () => {
      const { heard } = answers(world, register);
      return heard.find((one): one is Registered => one.type === "registered")!.contacts.map(({ id }) => id as string);
    };
    for (let index = 0; index < 12; index++) doubt(index);
    const sample = named();
    expect(sample).toHaveLength(64);
    expect(sample.filter((id) => doubted.has(id))).toEqual([]);
    for (let index = 12; index < 20; index++) doubt(index);
    const scarce = named();
    expect(new Set(scarce).size).toBe(64);
    expect(scarce.filter((id) => !doubted.has(id))).toHaveLength(60);
  });
});
