import { describe, expect, test, vi } from "vitest";
import { peerDefaults } from "../../../../src/protocol/core/config.ts";
import { AccusationDamping } from "../../../../src/protocol/core/failure/accusation-damping.ts";
import { accusersNeeded } from "../../../../src/protocol/core/failure/accuser-quorum.ts";
import { Suspicion, type SuspicionEvent, suspicionMaxMs } from "../../../../src/protocol/core/failure/suspicion.ts";
import { UntestedPeers } from "../../../../src/protocol/core/failure/untested-peers.ts";
import type { PeerId } from "../../../../src/protocol/core/model/identity.ts";
import type { Members } from "../../../../src/protocol/core/model/members.ts";
import type { Accusation, Evidence, PeerRecord } from "../../../../src/protocol/core/model/record.ts";
import { reservedTags } from "../../../../src/protocol/core/model/reserved-tags.ts";
import { noSignatures } from "../../../../src/protocol/core/model/signatures.ts";
import { partIo } from "../../../support/component/context.ts";
import { addressOf, idOf } from "../../../support/numbered.ts";

const { refusedGraceMs, silentGraceMs } = peerDefaults.directory;

const subject = idOf(0);

function by(accuser: number, evidence: Evidence, incarnation = 7): Accusation {
  return { subject, incarnation, accuser: idOf(accuser), evidence };
}

/** One peer's suspicion component. Every other peer is present until it is declared dead. Time starts at 0. */
class Scene {
  readonly told: SuspicionEvent[] = [];
  readonly died: [id: PeerId, at: number][] = [];
  readonly suspicion: Suspicion;
  readonly #io = partIo<SuspicionEvent>((now, event) => {
    this.told.push(event);
    if (event.type === "died") this.died.push([event.record.id, now]);
  });
  readonly timers = this.#io.io.timers;
  readonly delays = this.#io.io.delays;
  readonly keepalive = { lastHeardAt: -Infinity };
  readonly untested = new UntestedPeers();
  /** The number of each peer's address, if that is not the peer's own number. */
  readonly addresses = new Map<number, number>();
  subjectTags = {};
  isDirectoryKnown = true;
  isLarge = false;
  progressAt = Number.NEGATIVE_INFINITY;
  /** When a frame of the subject last arrived. */
  heardAt = Number.NEGATIVE_INFINITY;
  #now = 0;

  constructor(observers = 100, hears = true, config = peerDefaults.directory) {
    const isPresent = (one: PeerId) => !this.died.some(([dead]) => dead === one);
    const numbers = [0, ...Array.from({ length: observers - 1 }, (_none, index) => index + 1), 99];
    const recordOf = (one: PeerId) => {
      const number = numbers.find((other) => idOf(other) === one) ?? 0;
      const address = addressOf(this.addresses.get(number) ?? number);
      return {
        id: one,
        address,
        epoch: 5,
        incarnation: 7,
        tags: one === subject ? this.subjectTags : {},
      } as PeerRecord;
    };
    const isLarge = () => this.isLarge;
    const members: Members = {
      get isLarge() {
        return isLarge();
      },
      possibleAccusers: observers,
      present: observers + 1,
      summary: { type: "summary", set: "directory", lower: 0, upper: 0, count: 0 },
      next: () => undefined,
      get: recordOf,
      records: () => numbers.map((number) => recordOf(idOf(number))),
      isPresent,
      statusOf: (one) => (isPresent(one) ? "alive" : "dead"),
      accusationsOf: () => [],
    };
    if (hears) this.keepalive.lastHeardAt = 0;
    const self = {
      contact: { id: idOf(99), address: addressOf(99) },
      epoch: 5,
      network: "test",
      signatures: noSignatures,
    };
    const links = {
      lastProgressWith: () => this.progressAt,
      wasHeardSince: (_id: PeerId, since: number) => this.heardAt >= since,
    };
    const { keepalive, untested } = this;
    const sources = { members, links, keepalive, untested, isDirectoryKnown: () => this.isDirectoryKnown };
    this.suspicion = new Suspicion(self, config, sources, this.#io.io);
  }

  /** @returns whether it is news */
  accuse(accusation: Accusation, now = this.#now): boolean {
    const before = this.told.length;
    this.suspicion.onAccusation(now, accusation, undefined);
    return this.told.slice(before).some(({ type }) => type === "accused");
  }

  /** Lets time pass; others are heard all the time, or never. */
  run(until: number, hears = true): void {
    for (let now = this.#now; now <= until; now = Math.min(now + 1_000, until)) {
      if (hears) this.keepalive.lastHeardAt = now;
      this.#io.run(now, this.#now);
      this.#now = now;
      if (now === until) break;
    }
  }

  /** @returns the last list of accusations that was emitted */
  get accusations(): readonly Accusation[] {
    return this.told.flatMap((event) => (event.type === "accused" ? [event.accusations] : [])).at(-1) ?? [];
  }
}

describe("the accusation quorum", () => {
  test.each([
    [3, 100, 3],
    [3, 3, 3],
    [3, 2, 2],
    [3, 1, 1],
    [2, 0, 1],
  ])("a quorum of %i, with %i possible accusers, needs %i", (most, others, needed) => {
    expect(accusersNeeded(most, others)).toBe(needed);
  });
});

describe("a silent peer that only the local peer accuses", () => {
  const appear = (scene: Scene, numbers: number[]) => {
    for (const number of numbers) scene.untested.add(idOf(number), 3_600);
  };
  const diedAt = (scene: Scene) => {
    scene.accuse(by(99, "silent"));
    scene.run(suspicionMaxMs);
    return scene.died.find(([id]) => id === subject)?.[1];
  };

  test.each<[string, (scene: Scene) => void, number]>([
    ["could confirm it", () => {}, suspicionMaxMs],
    ["is its successor", (scene) => scene.addresses.set(1, 0), silentGraceMs],
    ["has only just appeared", (scene) => scene.untested.add(idOf(1), 3_600), suspicionMaxMs],
    ["has only just appeared, like the accused", (scene) => appear(scene, [0, 1]), silentGraceMs],
    ["is suspect too", (scene) => scene.accuse({ ...by(99, "silent"), subject: idOf(1) }), suspicionMaxMs],
    [
      "was accused when it had only just appeared",
      (scene) => {
        scene.untested.add(idOf(1), 1);
        scene.accuse({ ...by(99, "silent"), subject: idOf(1) });
        scene.untested.add(idOf(1), 0);
      },
      silentGraceMs,
    ],
    ["has started together with both", (scene) => appear(scene, [0, 1, 99]), suspicionMaxMs],
  ])("a silent peer with one accuser is dead in time if the third peer %s", (_what, prepare, atMs) => {
    const scene = new Scene(2);
    prepare(scene);
    expect(diedAt(scene)).toBe(atMs);
  });

  test.each([
    ["this peer", 99, "full", silentGraceMs],
    ["gone", 50, "full", suspicionMaxMs],
    ["not a neighbor", 50, "neighbors", silentGraceMs],
  ])(
    "a silent peer behind NAT with one accuser is declared dead in time if its relay is %s",
    (_what, relay, directory, atMs) => {
      const scene = new Scene(1, true, { ...peerDefaults.directory, directory });
      scene.subjectTags = { [reservedTags.relays]: addressOf(relay) };
      expect(diedAt(scene)).toBe(atMs);
    },
  );

  test("a peer that has just joined needs confirmation of a silent peer, even if all others are suspects", () => {
    const scene = new Scene(2);
    appear(scene, [0, 1, 99]);
    scene.accuse({ ...by(99, "silent"), subject: idOf(1) });
    scene.accuse(by(99, "silent"));
    scene.run(10_000);
    expect(scene.died).toEqual([]);
  });

  test("in a large network, a single accusation of silence still needs confirmation from newcomers", () => {
    const scene = new Scene(20);
    appear(scene, [...Array(20).keys()]);
    expect(diedAt(scene)).toBe(suspicionMaxMs);
  });

  test("a silent peer with one accuser is dead soon after the only other witness has ended", () => {
    const scene = new Scene(2);
    scene.accuse(by(99, "silent"));
    scene.died.push([idOf(1), 0]);
    expect(diedAt(scene)).toBeLessThan(4_000);
  });
});

describe("an accused peer", () => {
  test.each<[Evidence, number]>([
    ["refused", 3],
    ["silent", 9],
  ])("a peer accused with %s is dead after %i event loop turns of a peer whose handlers block", (evidence, turns) => {
    const scene = new Scene(1);
    const { load } = scene.timers;
    scene.accuse(by(1, evidence));
    for (let now = 1_500; now < 200_000; now += 1_500) {
      load.timerFired(now, 1_500);
      scene.suspicion.timeout(now);
    }
    expect(scene.died).toEqual([[subject, turns * 1_500]]);
  });

  test("a suspect is still checked if its grace period is unlimited", () => {
    const scene = new Scene(3, true, { ...peerDefaults.directory, silentGraceMs: Infinity });
    scene.accuse(by(1, "silent"));
    scene.run(5_000);
    expect(scene.told.map(({ type }) => type)).toContain("check-needed");
  });

  test.each<[string, number, readonly Evidence[], number]>([
    ["one refusal", 100, ["refused"], suspicionMaxMs],
    ["two refusals", 100, ["refused", "refused"], refusedGraceMs],
    ["a refusal and somebody else in its place", 100, ["refused", "replaced"], refusedGraceMs],
    ["two silences", 100, ["silent", "silent"], 11_577],
    ["three silences", 100, ["silent", "silent", "silent"], silentGraceMs],
    ["silence, unresponsiveness, a refusal", 100, ["silent", "unresponsive", "refused"], silentGraceMs],
    ["one silence among three", 2, ["silent"], suspicionMaxMs],
    ["two silences among three", 2, ["silent", "silent"], silentGraceMs],
    ["one silence between two", 1, ["silent"], silentGraceMs],
  ])("a peer accused with %s, among %i others, is dead in time", (_what, others, evidences, afterMs) => {
    const scene = new Scene(others);
    for (const [index, evidence] of evidences.entries()) expect(scene.accuse(by(index + 1, evidence))).toBe(true);
    scene.run(suspicionMaxMs);
    expect(scene.died).toEqual([[subject, afterMs]]);
  });

  test("a suspect gets four recent round-trip times to refute, up to four grace periods", () => {
    for (const [rttMs, graceMs] of [
      [20, refusedGraceMs],
      [250, 1_000],
      [5_000, 4 * refusedGraceMs],
    ] as const) {
      const scene = new Scene();
      for (const now of [-1_000, 0]) scene.delays.measured(now, idOf(1), rttMs);
      for (const accuser of [1, 2]) scene.accuse(by(accuser, "refused"));
      scene.run(suspicionMaxMs);
      expect(scene.died).toEqual([[subject, graceMs]]);
    }
  });

  test("a second accusation by the same accuser counts only if its evidence is stronger", () => {
    const scene = new Scene();
    expect(scene.accuse(by(1, "silent"))).toBe(true);
    expect(scene.accuse(by(1, "silent"))).toBe(false);
    expect(scene.accuse(by(1, "refused"))).toBe(true);
    expect(scene.accuse(by(1, "silent"))).toBe(false);
    expect(scene.accusations).toEqual([by(1, "refused")]);
  });

  test("an accuser can raise its evidence from silent to unresponsive once", () => {
    const scene = new Scene();
    expect(scene.accuse(by(1, "silent"))).toBe(true);
    expect(scene.accuse(by(1, "unresponsive"))).toBe(true);
    expect(scene.accuse(by(1, "silent"))).toBe(false);
    expect(scene.accusations).toEqual([by(1, "unresponsive")]);
  });

  test("a suspect with too few accusers is declared dead only after this peer has long been hearing others", () => {
    const backAt = 20_000;
    const scene = new Scene(100, false);
    scene.accuse(by(1, "silent"));
    scene.run(backAt - 1, false);
    scene.run(200_000);
    expect(scene.died).toHaveLength(1);
    expect(scene.died[0]![1] - (backAt - 1 + suspicionMaxMs)).toBeLessThanOrEqual(1);
  });

  test("a suspect with too few accusers gets four times as long if this peer hears from no other", () => {
    const scene = new Scene(100, false);
    scene.accuse(by(1, "silent"));
    scene.run(200_000, false);
    expect(scene.died).toEqual([[subject, 4 * suspicionMaxMs]]);
  });

  test("a suspect is cleared by a newer record", () => {
    const scene = new Scene();
    for (const accuser of [1, 2, 3]) scene.accuse(by(accuser, "silent"));
    scene.suspicion.onRecordRenewed(100, { id: subject, epoch: 5, incarnation: 8, tags: {} } as PeerRecord, false);
    scene.run(2 * suspicionMaxMs);
    expect(scene.died).toEqual([]);
  });

  test("suspects get more time for a minute after another peer has refuted a report that it is gone", () => {
    const scene = new Scene();
    const other = (accuser: number) => ({ ...by(accuser, "refused"), subject: idOf(9) });
    for (const accuser of [1, 2]) scene.accuse(other(accuser));
    for (const accuser of [1, 2]) scene.accuse(by(accuser, "refused"));
    scene.suspicion.onRecordRenewed(300, { id: idOf(9), epoch: 5, incarnation: 8, tags: {} } as PeerRecord, false);
    scene.run(70_000);
    expect(scene.died).toEqual([[subject, 10 * refusedGraceMs]]);
  });

  test("while reports of gone peers are in doubt, every observer checks a suspect before declaring it dead", () => {
    const scene = new Scene(200);
    const accuse = (id: PeerId) => [1, 2].map((accuser) => scene.accuse({ ...by(accuser, "refused"), subject: id }));
    accuse(idOf(9));
    scene.suspicion.onRecordRenewed(0, { id: idOf(9), epoch: 5, incarnation: 8, tags: {} } as PeerRecord, false);
    const suspects = [10, 11, 12, 13, 14].map(idOf);
    for (const id of suspects) accuse(id);
    scene.told.length = 0;
    scene.run(10 * refusedGraceMs - 1);
    const checked = scene.told.flatMap((event) => (event.type === "check-needed" ? [event.record.id] : []));
    expect([new Set(checked), scene.died]).toEqual([new Set(suspects), []]);
  });

  test.each<[Evidence, number]>([
    ["refused", 1],
    ["replaced", 0],
  ])("a suspect that others have found %s is dialed %i times within the grace", (evidence, dials) => {
    const scene = new Scene(200);
    for (const accuser of [1, 2, 3]) scene.accuse(by(accuser, evidence));
    scene.run(refusedGraceMs);
    expect(scene.told.filter(({ type }) => type === "check-needed")).toHaveLength(dials);
  });

  test.each([
    ["before", 600],
    ["after", refusedGraceMs],
  ])("a suspect that refuses connections, with a slow round trip %s the accusations, is dead at %i ms", (when, at) => {
    const scene = new Scene();
    scene.delays.measured(0, idOf(1), when === "before" ? 150 : 1);
    for (const accuser of [1, 2]) scene.accuse(by(accuser, "refused"));
    scene.delays.measured(150, idOf(2), 150);
    scene.run(1_000);
    expect(scene.died).toEqual([[subject, at]]);
  });

  test("a busy nearby neighbor does not extend the grace period of a suspect that refuses connections", () => {
    const scene = new Scene();
    for (const rttMs of [1, 150]) scene.delays.measured(0, idOf(1), rttMs);
    for (const accuser of [1, 2]) scene.accuse(by(accuser, "refused"));
    scene.run(1_000);
    expect(scene.died).toEqual([[subject, refusedGraceMs]]);
  });

  test("a suspect that is far away keeps its longer grace period when its link has closed", () => {
    const scene = new Scene();
    scene.delays.measured(0, idOf(1), 1);
    for (const rttMs of [250, 250]) scene.delays.measured(0, subject, rttMs);
    scene.delays.forget(subject);
    for (const accuser of [1, 2]) scene.accuse(by(accuser, "refused"));
    scene.run(2_000);
    expect(scene.died).toEqual([[subject, 1_000]]);
  });

  test("a suspect that answers this peer is cleared", () => {
    const record = { id: subject, epoch: 5, incarnation: 7 } as PeerRecord;
    const scene = new Scene();
    for (const accuser of [1, 2]) scene.accuse(by(accuser, "refused"));
    scene.suspicion.onCheckPassed(0, record);
    expect(scene.told.at(-1)).toEqual({ type: "cleared", record });
    scene.run(2 * suspicionMaxMs);
    expect(scene.died).toEqual([]);
  });

  test("a suspect with too few accusers is checked repeatedly, but not immediately", () => {
    const scene = new Scene(10);
    scene.accuse(by(1, "silent"));
    scene.run(suspicionMaxMs / 30 - 1);
    const checks = () => scene.told.filter(({ type }) => type === "check-needed").length;
    expect(checks()).toBe(0);
    scene.run(suspicionMaxMs - 1);
    expect(checks()).toBeGreaterThanOrEqual(3);
  });

  test.each([
    ["another peer", 1],
    ["this peer, which may have been cut off,", 99],
  ])("a suspect that only %s accuses is checked by this peer before its death", (_who, accuser) => {
    const scene = new Scene(100_000);
    scene.accuse(by(accuser, "silent"));
    scene.run(suspicionMaxMs / 2 - 1);
    const checks = () => scene.told.filter(({ type }) => type === "check-needed");
    expect(checks()).toEqual([]);
    scene.run(suspicionMaxMs);
    expect(checks()).not.toEqual([]);
  });

  test("a joining peer declares no peer dead on its own before it has the member list", () => {
    const scene = new Scene(1);
    scene.isDirectoryKnown = false;
    scene.accuse(by(99, "silent"));
    scene.run(suspicionMaxMs);
    expect(scene.died).toEqual([[subject, suspicionMaxMs]]);
  });

  test.each<[number, Evidence, number]>([
    [3, "silent", 40_000 + silentGraceMs],
    [1, "silent", 40_000 + suspicionMaxMs],
    [2, "refused", refusedGraceMs],
  ])(
    "a suspect whose data arrives for 40 s, and that %i peers find %s, is dead after %i ms",
    (accusers, evidence, diedAt) => {
      const scene = new Scene();
      for (let accuser = 1; accuser <= accusers; accuser++) scene.accuse(by(accuser, evidence));
      for (let now = 0; now <= 80_000; now += 500) {
        scene.run(now);
        scene.progressAt = Math.min(now, 40_000);
      }
      expect(scene.died).toEqual([[subject, diedAt]]);
    },
  );

  test("a suspect with one accuser has two minutes under overload", () => {
    const scene = new Scene();
    scene.accuse(by(1, "silent"));
    for (let now = 0; now <= 120_000; now += 1_000) {
      scene.timers.load.penalize(now);
      scene.run(now);
    }
    expect(scene.died).toEqual([[subject, 120_000]]);
  });

  test.each<[Evidence, number]>([
    ["silent", 4 * silentGraceMs],
    ["refused", refusedGraceMs],
  ])("a suspect that has just joined a large network and is %s has %i ms to refute", (evidence, graceMs) => {
    const scene = new Scene();
    scene.delays.joined(0, subject, 100, 60_000);
    for (const accuser of [1, 2, 3]) scene.accuse(by(accuser, evidence));
    scene.run(20_000);
    expect(scene.died).toEqual([[subject, graceMs]]);
  });

  test.each([
    [100, 4 * silentGraceMs],
    [2_000, 12_000],
    [9_000, 16 * silentGraceMs],
  ])("a suspect under overload, with acks that take %i ms, has %i ms to refute", (rttMs, graceMs) => {
    const scene = new Scene();
    scene.timers.load.penalize(0);
    scene.delays.measured(0, idOf(1), rttMs);
    for (const accuser of [1, 2, 3]) scene.accuse(by(accuser, "silent"));
    scene.run(20_000);
    expect(scene.died).toEqual([[subject, graceMs]]);
  });

  test("a single accusation is gossiped once more if the suspect does not refute it", () => {
    const scene = new Scene();
    const passedOn = () => scene.told.filter(({ type }) => type === "accused").length;
    scene.accuse(by(1, "silent"));
    scene.run(3_999);
    expect(passedOn()).toBe(1);
    scene.run(suspicionMaxMs);
    expect(passedOn()).toBe(2);
  });

  test("a suspect whose only accuser has died is cleared without a health check", () => {
    const scene = new Scene(1_000);
    scene.accuse(by(1, "silent"));
    scene.died.push([idOf(1), 0]);
    scene.run(2 * suspicionMaxMs);
    expect(scene.told.map(({ type }) => type)).toEqual(["accused", "cleared"]);
  });

  test("a suspect gets more time if this peer has stalled itself", () => {
    const scene = new Scene();
    for (const accuser of [1, 2, 3]) scene.accuse(by(accuser, "silent"));
    scene.timers.run(10_000);
    expect(scene.died).toEqual([]);
    scene.run(20_000);
    expect(scene.died).toEqual([[subject, 9_950 + silentGraceMs]]);
  });
});

describe("accusations", () => {
  test("accusations are credible at first: the accused have no more time than usual", () => {
    const damping = new AccusationDamping();
    expect(damping.factor(0, true, 20)).toBe(1);
    expect(damping.factor(0, false, 20)).toBe(1);
  });

  test("accusations are less credible for a minute after a peer that was said to be gone has refuted", () => {
    const damping = new AccusationDamping();
    damping.onRefuted(1_000, idOf(1), true);
    expect(damping.factor(61_000, true, 20)).toBeGreaterThan(1);
    expect(damping.factor(61_001, true, 20)).toBe(1);
    expect(damping.factor(1_000, false, 20)).toBe(1);
  });

  test.each([
    [20, 3],
    [100, 5],
    [10_000, 64],
  ])("accusations of silence are less credible, among %i peers, after %i have refuted", (others, refuters) => {
    const damping = new AccusationDamping();
    for (let number = 1; number < refuters; number++) damping.onRefuted(number, idOf(number), false);
    // One that hears badly refutes again and again.
    for (let again = 0; again < 10; again++) damping.onRefuted(900, idOf(1), false);
    expect(damping.factor(1_000, false, others)).toBe(1);
    damping.onRefuted(1_000, idOf(refuters), false);
    expect(damping.factor(1_000, false, others)).toBeGreaterThan(1);
    expect(damping.factor(1_000, true, others)).toBe(1);
    expect(damping.factor(70_000, false, others)).toBe(1);
  });
});

test("an overload noticed after the accusations quadruples the grace period, and later accusers add no time", () => {
  const scene = new Scene();
  for (const accuser of [1, 2, 3]) scene.accuse(by(accuser, "silent"));
  for (let now = 100; now <= 10_000; now += 100) {
    scene.timers.load.penalize(now);
    if (now === 3_000) scene.accuse(by(4, "silent"), now);
    scene.run(now);
  }
  expect(scene.died).toEqual([[subject, 4 * silentGraceMs]]);
});

test("a peer whose accusations are refuted is muted with backoff, which resets after a long time", () => {
  const damping = new AccusationDamping();
  let now = 0;
  const pauses: number[] = [];
  for (let mistake = 0; mistake < 9; mistake++) {
    // What comes from the same fault counts once.
    damping.onOwnAccusationRefuted(now);
    damping.onOwnAccusationRefuted(now);
    const begin = now;
    while (!damping.mayAccuse(now)) now += 1_000;
    pauses.push(now - begin);
  }
  expect(pauses).toEqual([2_000, 4_000, 8_000, 16_000, 32_000, 64_000, 120_000, 120_000, 120_000]);
  now += 1_000_000;
  damping.onOwnAccusationRefuted(now);
  expect(damping.mayAccuse(now + 2_000)).toBe(true);
});

test("after three peers have refuted their silence, a fourth survives although its refutation is late", () => {
  const scene = new Scene(20);
  for (const [slow, refutesAt] of [
    [10, 100],
    [11, 200],
    [12, 300],
    [13, 300 + 2 * silentGraceMs],
  ]) {
    for (const accuser of [1, 2, 3]) scene.accuse({ ...by(accuser, "silent"), subject: idOf(slow) });
    scene.run(refutesAt);
    scene.suspicion.onRecordRenewed(refutesAt, { id: idOf(slow) }, false);
  }
  expect(scene.died).toEqual([]);
});

test("many suspects share their reviews, and each still dies within a moment of its own deadline", () => {
  const scene = new Scene(3);
  const suspects = 320;
  const reviews = vi.spyOn(scene.suspicion, "timeout");
  for (let at = 0; at < suspects; at++) {
    for (const accuser of [1, 2, 99]) scene.accuse({ ...by(accuser, "silent"), subject: idOf(100 + at) }, at);
  }
  scene.run(suspicionMaxMs);
  const delays = scene.died.map(([, at], index) => at - index - silentGraceMs);
  expect(delays).toHaveLength(suspects);
  expect(Math.min(...delays)).toBeGreaterThanOrEqual(0);
  expect(Math.max(...delays)).toBeLessThan(20);
  expect(reviews.mock.calls.length).toBeLessThan(suspects / 2);
});

describe("a silent suspect whose accuser has died since", () => {
  const accused = (isLarge: boolean, accusers = [1, 2, 3]) => {
    const scene = new Scene();
    scene.isLarge = isLarge;
    for (const accuser of accusers) scene.accuse(by(accuser, "silent"));
    scene.died.push([idOf(1), 0]);
    scene.run(silentGraceMs);
    return scene;
  };
  const diedAt = ({ died }: Scene) => died.find(([id]) => id === subject)?.[1];

  test("stays alive in a large network if it passes this peer's own check", () => {
    const scene = accused(true);
    const request = scene.told.at(-1)!;
    expect(request).toMatchObject({ type: "check-needed", record: { id: subject } });
    scene.suspicion.onCheckPassed(silentGraceMs + 10, request.record);
    scene.run(2 * suspicionMaxMs);
    expect(diedAt(scene)).toBeUndefined();
  });

  test("stays alive if any other frame of it arrives during that check", () => {
    const scene = accused(true);
    scene.heardAt = silentGraceMs + 10;
    scene.run(2 * suspicionMaxMs);
    expect(diedAt(scene)).toBeUndefined();
  });

  test("dies 3 s later than usual if it does not answer", () => {
    const scene = accused(true);
    scene.heardAt = silentGraceMs - 10;
    scene.run(suspicionMaxMs);
    expect(diedAt(scene)).toBe(silentGraceMs + 3_000);
  });

  test("dies as usual in a small network, or if the other accusers are a quorum", () => {
    expect(diedAt(accused(false))).toBe(silentGraceMs);
    expect(diedAt(accused(true, [1, 2, 3, 4]))).toBe(silentGraceMs);
  });
});

describe.each<[string, (scene: Scene, id: PeerId) => void]>([
  ["joined", ({ untested }, id) => untested.add(id, 3_600)],
  ["returned", ({ suspicion }, id) => suspicion.onReturned(0, id)],
])("a silent suspect in a large network, one of whose three accusers has %s,", (_how, appear) => {
  const accusedAt = (at: number) => {
    const scene = new Scene();
    scene.isLarge = true;
    appear(scene, idOf(1));
    scene.run(at);
    for (const accuser of [1, 2, 3]) scene.accuse(by(accuser, "silent"));
    scene.run(at + silentGraceMs);
    return scene;
  };

  test("gets 3 s for this peer's own check if the accusation follows at once", () => {
    const scene = accusedAt(0);
    expect(scene.told.at(-1)).toMatchObject({ type: "check-needed", record: { id: subject } });
    scene.run(suspicionMaxMs);
    expect(scene.died).toEqual([[subject, silentGraceMs + 3_000]]);
  });

  test("dies as usual if the accusation comes later", () => {
    expect(accusedAt(4_000).died).toEqual([[subject, 4_000 + silentGraceMs]]);
  });
});

describe("a suspect with a pause of a minute and a single accuser", () => {
  const diedAt = (evidence: Evidence, hearsPeers: boolean) => {
    const scene = new Scene();
    scene.subjectTags = { [reservedTags.maxPauseMs]: "60000" };
    scene.accuse(by(99, evidence));
    for (let now = 0; now <= 2 * suspicionMaxMs; now += 1_000) {
      scene.run(now, hearsPeers);
      scene.suspicion.connectivity.onSeedAnswered(now);
    }
    return scene.died[0]?.[1];
  };

  test.each<Evidence>(["unresponsive", "refused"])(
    "gets no pause from a last survivor that finds it %s",
    (evidence) => {
      expect(diedAt(evidence, false)).toBe(suspicionMaxMs);
    },
  );

  test("gets its pause if it is only silent, or if other peers could confirm the accusation", () => {
    expect([diedAt("silent", false), diedAt("unresponsive", true)]).toEqual([60_000, 60_000]);
  });
});
