import { describe, expect, test, vi } from "vitest";
import { peerDefaults } from "../../../../src/protocol/core/config.ts";
import { DirectoryTable } from "../../../../src/protocol/core/directory/table.ts";
import type { LinkId } from "../../../../src/protocol/core/effects.ts";
import { AccusationDamping } from "../../../../src/protocol/core/failure/accusation-damping.ts";
import {
  type HealthCheckEvent,
  HealthChecker,
  type HealthCheckSources,
} from "../../../../src/protocol/core/failure/health-checker.ts";
import { UntestedPeers } from "../../../../src/protocol/core/failure/untested-peers.ts";
import { joinAddress } from "../../../../src/protocol/core/model/address.ts";
import type { Neighbor } from "../../../../src/protocol/core/model/identity.ts";
import { parsePeerId } from "../../../../src/protocol/core/model/identity.ts";
import type { Hello } from "../../../../src/protocol/core/model/message.ts";
import type { Evidence, PeerRecord } from "../../../../src/protocol/core/model/record.ts";
import { reservedTags } from "../../../../src/protocol/core/model/reserved-tags.ts";
import { IdleDetector } from "../../../../src/protocol/core/timing/idle-detector.ts";
import { Timers } from "../../../../src/protocol/core/timing/timers.ts";
import { partIo } from "../../../support/component/context.ts";
import { runUnder } from "../../../support/component/loads.ts";
import { addressOf, idOf } from "../../../support/numbered.ts";

const [ownId, subject, ...others] = ["a", "b", "c", "d"].map((digit) => parsePeerId(digit.repeat(32))!);
const record: PeerRecord = {
  id: subject!,
  address: joinAddress("10.0.0.2", 5000)!,
  epoch: 1,
  incarnation: 1,
  hasLeft: false,
  tags: {},
  secrets: [],
};

function helloOf(id = ownId!): Hello {
  const self = { id, address: record.address };
  return { type: "hello", version: 1, network: "test", capabilities: 0, self, epoch: 1 };
}

/** A checker with two neighbors that it never hears, and one other peer. The time starts at 1,000. */
function scene() {
  const accused: Evidence[] = [];
  const found: PeerRecord[] = [];
  const table = new DirectoryTable(peerDefaults.directory, new Timers(), () => {});
  table.put(1_000, record);
  const neighbors = others.map((id, index) => ({ link: 100 + index, contact: { id } }) as unknown as Neighbor);
  const links = { isStanding: false, wasHeard: false };
  const sources = {
    members: table,
    suspicion: {
      damping: new AccusationDamping(),
      accuse: (_now: number, _record: PeerRecord, evidence: Evidence) => void accused.push(evidence),
      onCheckPassed: (_now: number, one: PeerRecord) => void found.push(one),
      isReportedGone: () => false,
      hasEnoughAccusers: () => false,
    },
    keepalive: { isUnresponsive: () => false },
    idleDetector: new IdleDetector(),
    untested: new UntestedPeers(),
    isDirectoryKnown: () => true,
    links: {
      isPooledTo: () => links.isStanding,
      wasHeardSince: () => links.wasHeard,
      isConnecting: () => false,
      lastProgressWith: () => Number.NEGATIVE_INFINITY,
    },
  } as unknown as HealthCheckSources;
  const part = partIo<HealthCheckEvent>();
  part.neighbors.push(...neighbors);
  const self = { contact: helloOf().self, epoch: 1, network: "test" };
  const checker = new HealthChecker(peerDefaults.directory, self, sources, part.io);
  part.io.clock.beginInput(1_000);
  checker.start(1_000);
  part.io.timers.get("check-next-peer").clear();
  const run = (until: number) => part.run(until, 1_000);
  return {
    checker,
    damping: sources.suspicion.damping,
    table,
    links,
    accused,
    found,
    ...part,
    run,
  };
}

/** The first link that is dialed. */
const link = 0 as LinkId;

describe("a health check", () => {
  test("a health check accuses no peer that says hello", () => {
    const { checker, found, accused, closed, run } = scene();
    checker.check(1_000, record.id);
    checker.linkUp(1_010, link);
    checker.receive(1_020, link, helloOf(subject));
    run(60_000);
    expect([found, accused, closed]).toEqual([[record], [], [link]]);
    expect(checker.sightingOf(subject!)).toEqual({ seenAt: 1_020, rttMs: 10 });
  });

  test("a health check dials three times within its timeout, and then accuses the peer of silence", () => {
    const { checker, dialed, accused, run } = scene();
    checker.check(1_000, record.id);
    run(1_000 + peerDefaults.directory.checkTimeoutMs - 1);
    expect([dialed.length, accused]).toEqual([3, []]);
    run(1_000 + peerDefaults.directory.checkTimeoutMs);
    expect(accused).toEqual(["silent"]);
  });

  test("a health check starts on a pooled connection if there is one, and then dials new ones", () => {
    const { checker, io, run } = scene();
    const dial = vi.spyOn(io, "dial");
    checker.check(1_000, record.id);
    run(10_000);
    expect(dial.mock.calls.map(([, id, isFresh = false]) => [id, isFresh])).toEqual(
      [false, true, true].map((isFresh) => [record.id, isFresh]),
    );
  });

  test.each([
    ["four times as long", false, 4],
    ["as long as a probe and a check once a neighbor asks for it", true, 1.5],
  ])("a health check started by the periodic sweep waits %s", (_name, isAsked, factor) => {
    const { checker, io, accused, dialed, run } = scene();
    io.timers.get("check-next-peer").set(1_000);
    run(1_000);
    io.timers.get("check-next-peer").clear();
    if (isAsked) checker.probe(1_000, record.id, { indirect: false });
    run(1_000 + factor * peerDefaults.directory.checkTimeoutMs - 1);
    expect([accused, dialed.length]).toEqual([[], 3]);
    run(1_000 + factor * peerDefaults.directory.checkTimeoutMs);
    expect(accused).toEqual(["silent"]);
  });

  test("an unanswered health check does not speed up the sweep, which only a death does", () => {
    const { checker, io, run } = scene();
    const sweep = io.timers.get("check-next-peer");
    sweep.set(100_000);
    checker.check(1_000, record.id);
    run(1_000 + peerDefaults.directory.checkTimeoutMs);
    expect(sweep.at).toBe(100_000);
    checker.speedUpSweep(3_000);
    expect(sweep.at).toBeLessThan(3_000 + peerDefaults.directory.sweepIntervalMs / 4);
  });

  test("a health check dials once if the rate limit for hedged dials is exhausted", () => {
    const { checker, io, dialed, accused, run } = scene();
    vi.spyOn(io.admission, "takeHedge").mockReturnValue(false);
    checker.check(1_000, record.id);
    run(10_000);
    expect([dialed.length, accused]).toEqual([1, ["silent"]]);
  });

  test.each([
    ["a neighbor", (checker) => checker.check(1_000, record.id), 4_800],
    ["another peer's suspect", (checker) => checker.probe(1_000, record.id, { indirect: true }), 28_800],
  ])("a health check of %s dials once under overload, and waits for the handshake", (_name, begin, forMs) => {
    const { checker, io, dialed, accused, run } = scene();
    io.load.penalize(1_000);
    begin(checker);
    for (let now = 1_000; now < 1_000 + forMs; now += 100) {
      io.load.penalize(now);
      run(now);
    }
    expect([dialed.length, accused]).toEqual([1, []]);
    run(1_000 + forMs);
    expect(accused).toEqual(["silent"]);
  });

  test.each([
    [{}, 1_500],
    [{ [reservedTags.relays]: "10.0.0.9:5000" }, 4_500],
  ])("a health check waits for the round trips that its dial needs (tags %j)", (tags, forMs) => {
    const { checker, table, io, accused, run } = scene();
    table.put(1_000, { ...record, incarnation: 2, tags });
    for (let sample = 0; sample < 200; sample++) io.delays.measured(0, others[0], 250);
    checker.check(1_000, record.id);
    run(1_000 + forMs - 1);
    expect(accused).toEqual([]);
    run(1_000 + forMs);
    expect(accused).toEqual(["silent"]);
  });

  test("many dials that time out together trigger only one health check", () => {
    const { checker, table } = scene();
    const all = others.map((id, index) => ({ ...record, id, address: joinAddress("10.0.1.1", 5000 + index)! }));
    for (const one of all) table.put(1_000, one);
    for (const one of all) checker.onDialFailed(1_000, one, "timeout");
    expect(checker.checkCount).toBe(1);
  });

  test.each(["the sweep returns to it", "it names its relays"])(
    "a health check of the sweep does not accuse a newcomer behind NAT if %s meanwhile",
    (what) => {
      const { checker, io, table, accused, dialed, run } = scene();
      const sweep = (at) => {
        io.timers.get("check-next-peer").set(at);
        run(at);
      };
      checker.onPeerAppeared(1_000, record);
      sweep(1_000);
      checker.linkUp(1_010, link);
      if (what === "the sweep returns to it") sweep(1_500);
      else table.put(1_500, { ...record, incarnation: 2, tags: { [reservedTags.relays]: addressOf(9) } });
      // Its private address belongs to another peer here.
      checker.receive(1_600, link, helloOf(others[0]));
      expect([dialed, accused]).toEqual([[record.address], []]);
    },
  );

  test.each(["calm", "overloaded"])(
    "a newcomer that has refused a dial gets its health check only after 3.6 s if %s",
    (load) => {
      const { checker, io, dialed, accused, run } = scene();
      if (load === "overloaded") io.timers.load.penalize(1_000);
      io.delays.joined(1_000, record.id, 20, 60_000);
      checker.onPeerAppeared(1_000, record);
      checker.onDialFailed(1_500, record, "refused");
      run(4_599);
      expect([dialed, accused]).toEqual([[], []]);
      run(4_600);
      checker.linkDown(4_601, link, "refused");
      expect([dialed, accused]).toEqual([[record.address], ["refused"]]);
    },
  );

  test("a newcomer that has refused a dial is not checked if it has since named its relays", () => {
    const { checker, table, dialed, run } = scene();
    checker.onPeerAppeared(1_000, record);
    checker.onDialFailed(1_500, record, "refused");
    table.put(2_000, { ...record, incarnation: 2, tags: { [reservedTags.relays]: addressOf(9) } });
    run(60_000);
    expect(dialed).toEqual([]);
  });

  test("with NAT, a dial refused by a new peer counts as evidence only after a link to that peer has ended", () => {
    const { checker, io, table, accused } = scene();
    table.put(1_000, {
      ...record,
      id: others[0],
      address: addressOf(8),
      tags: { [reservedTags.relays]: addressOf(9) },
    });
    io.delays.joined(1_000, record.id, 20, 60_000);
    checker.onPeerAppeared(1_000, record);
    checker.onDialFailed(5_000, record, "refused");
    expect(accused).toEqual([]);
    checker.check(5_000, record.id);
    checker.linkDown(5_001, link, "refused");
    expect(accused).toEqual(["refused"]);
  });

  test.each([
    [false, ["silent"]],
    [true, []],
  ])("a health check under overload accuses only a peer that sends nothing (heard: %s)", (wasHeard, expected) => {
    const { checker, links, io, accused, run } = scene();
    links.wasHeard = wasHeard;
    io.timers.load.penalize(1_000);
    checker.check(1_000, record.id);
    run(1_000 + peerDefaults.directory.checkTimeoutMs * 4);
    expect(accused).toEqual(expected);
  });

  test("a health check does not accuse a peer that has sent data, even if only that peer is overloaded", () => {
    const { checker, links, accused, run } = scene();
    links.wasHeard = true;
    checker.check(1_000, record.id);
    run(10_000);
    expect(accused).toEqual([]);
  });

  test("a health check's timeout restarts after a slow handshake", () => {
    const { checker, accused, run } = scene();
    checker.check(1_000, record.id);
    checker.linkUp(2_000, link);
    run(2_000 + peerDefaults.directory.checkTimeoutMs - 1);
    expect(accused).toEqual([]);
    run(2_000 + peerDefaults.directory.checkTimeoutMs);
    expect(accused).toEqual(["silent"]);
  });

  test("health checks on behalf of other peers are rate-limited", () => {
    const { checker } = scene();
    for (let asked = 0; asked < 100; asked++) {
      checker.probe(1_000, record.id, { indirect: false });
      checker.linkUp(1_000, asked);
      checker.receive(1_000, asked, helloOf(subject));
    }
    expect(checker.checkCount).toBe(16);
  });

  test("a health check that is refused, or answered by another peer, accuses at once", () => {
    const { checker, accused } = scene();
    checker.check(1_000, record.id);
    checker.linkDown(1_001, link, "refused");
    checker.check(1_002, record.id);
    checker.linkUp(1_003, 1 as LinkId);
    checker.receive(1_004, 1 as LinkId, helloOf(others[0]));
    expect(accused).toEqual(["refused", "replaced"]);
  });

  test("neighbors are asked to repeat a failed health check, unless a neighbor had requested that check", () => {
    const { checker, neighbors, accused, sent, run } = scene();
    checker.probe(1_000, subject!, { indirect: false });
    run(10_000);
    expect([accused, sent]).toEqual([["silent"], []]);
    checker.check(10_000, subject!);
    run(20_000);
    const request = { type: "probe-request", subject };
    expect(new Set(sent)).toEqual(new Set(neighbors.map(({ link: one }) => [one, request])));
  });
});

describe("a peer whose connections close without any data", () => {
  const hangUp = ({ checker, run }: ReturnType<typeof scene>, number: number) => {
    run(1_000 + 200 * number);
    checker.linkUp(1_000 + 200 * number, number);
    checker.linkDown(1_000 + 200 * number, number, "closed");
  };

  test("a peer that hangs up three times before its hello is accused of silence, and can refute that", () => {
    const made = scene();
    made.checker.check(1_000, record.id, true);
    for (const number of [0, 1]) hangUp(made, number);
    expect(made.accused).toEqual([]);
    hangUp(made, 2);
    expect(made.accused).toEqual(["silent"]);
  });

  test("a peer that hangs up is not accused if it accepts the next connection", () => {
    const made = scene();
    made.checker.check(1_000, record.id);
    hangUp(made, 0);
    made.run(1_200);
    made.checker.linkUp(1_200, 1);
    made.checker.receive(1_210, 1, helloOf(subject));
    made.run(60_000);
    expect([made.found, made.accused]).toEqual([[record], []]);
  });
});

test("a peer whose accusation was just refuted accuses no other peer of silence for a while", () => {
  const { checker, damping, accused, run } = scene();
  damping.onOwnAccusationRefuted(1_000);
  checker.check(1_000, record.id);
  run(10_000);
  expect(accused).toEqual([]);
  checker.check(10_000, record.id);
  run(20_000);
  expect(accused).toEqual(["silent"]);
});

test("a busy peer of a large network puts off its sweep", () => {
  const { table, io, dialed } = scene();
  for (let number = 10; number < 40; number++)
    table.put(1_000, { ...record, id: idOf(number), address: addressOf(number) });
  io.timers.get("check-next-peer").set(1_000);
  runUnder("busy", io.timers, 1_000, 300_000);
  expect(dialed).toHaveLength(0);
  runUnder("calm", io.timers, 300_000, 600_000);
  expect(dialed.length).toBeGreaterThan(0);
});

test("after many deaths at once, the sweep runs fast for no longer than after one", () => {
  const checksAfter = (deaths: number): number => {
    const { checker, table, io, run } = scene();
    for (let number = 10; number < 60; number++)
      table.put(1_000, { ...record, id: idOf(number), address: addressOf(number) });
    io.timers.get("check-next-peer").set(100_000);
    for (let left = deaths; left > 0; left--) checker.speedUpSweep(1_000);
    run(6_000);
    return checker.checkCount;
  };
  expect([checksAfter(1), checksAfter(20)]).toEqual([8, 8]);
});
