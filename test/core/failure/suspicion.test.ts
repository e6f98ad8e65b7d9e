import { describe, expect, test } from "vitest";
import { peerDefaults } from "../../../src/core/config.js";
import {
  accusersNeeded,
  Credibility,
  Suspicion,
  type SuspicionEvent,
  suspicionMaxMs,
} from "../../../src/core/failure/suspicion.js";
import type { PeerId } from "../../../src/core/identity.js";
import type { Members } from "../../../src/core/members.js";
import type { Accusation, Evidence, PeerRecord } from "../../../src/core/record.js";
import { noSignatures } from "../../../src/core/signatures.js";
import { LocalHealth } from "../../../src/core/timing/local-health.js";
import { Pace } from "../../../src/core/timing/pace.js";
import { relaysTag } from "../../../src/core/undialable.js";
import { addressOf, idOf } from "../../support/numbered.js";
import { partIo } from "../part-io.js";

const { refusedGraceMs, silentGraceMs } = peerDefaults.directory;

const subject = idOf(0);

function by(accuser: number, evidence: Evidence, incarnation = 7): Accusation {
  return { subject, incarnation, accuser: idOf(accuser), evidence };
}

/** One peer's suspicion, in a network in which everybody is there until it is judged. The time starts at 0. */
class Scene {
  readonly told: SuspicionEvent[] = [];
  readonly died: [id: PeerId, at: number][] = [];
  readonly suspicion: Suspicion;
  readonly #io = partIo<SuspicionEvent>((now, event) => {
    this.told.push(event);
    if (event.type === "died") this.died.push([event.record.id, now]);
  });
  readonly timers = this.#io.io.timers;
  readonly health = new LocalHealth(this.timers);
  readonly queuedPace = new Pace();
  isDirectoryKnown = true;
  #now = 0;

  constructor(observers = 100, pace = new Pace(), hears = true) {
    const isPresent = (one: PeerId) => !this.died.some(([dead]) => dead === one);
    const members: Members = {
      observers,
      present: observers + 1,
      summary: { type: "summary", set: "directory", lower: 0, upper: 0, count: 0 },
      next: () => undefined,
      get: (one) => ({ id: one, epoch: 5, incarnation: 7, tags: {} }) as PeerRecord,
      isPresent,
      statusOf: (one) => (isPresent(one) ? "alive" : "dead"),
      accusationsOf: () => [],
    };
    if (hears) for (let now = -suspicionMaxMs; now <= 0; now += 1_000) this.health.heard(now);
    const self = {
      contact: { id: idOf(99), address: addressOf(99) },
      epoch: 5,
      network: "test",
      signatures: noSignatures,
    };
    const { health, queuedPace } = this;
    queuedPace.measured(1);
    const sources = { members, health, pace, queuedPace, isDirectoryKnown: () => this.isDirectoryKnown };
    this.suspicion = new Suspicion(self, peerDefaults.directory, sources, this.#io.io);
  }

  /** @returns whether it is news */
  accuse(accusation: Accusation, now = this.#now): boolean {
    const before = this.told.length;
    this.suspicion.weigh(now, accusation, undefined);
    return this.told.slice(before).some(({ type }) => type === "accused");
  }

  /** Lets time pass; others are heard all the time, or never. */
  run(until: number, hears = true): void {
    for (let now = this.#now; now <= until; now = Math.min(now + 1_000, until)) {
      if (hears) this.health.heard(now);
      this.#io.run(now, this.#now);
      this.#now = now;
      if (now === until) break;
    }
  }

  /** @returns the last list of accusations that was told */
  get accusations(): readonly Accusation[] {
    return this.told.flatMap((event) => (event.type === "accused" ? [event.accusations] : [])).at(-1) ?? [];
  }
}

describe("how many must agree", () => {
  test.each([
    [3, 100, 3],
    [3, 3, 3],
    [3, 2, 2],
    [3, 1, 1],
    [2, 0, 1],
  ])("of %i that decide in a large network, with %i others: %i", (most, others, needed) => {
    expect(accusersNeeded(most, others)).toBe(needed);
  });
});

describe("an accused peer", () => {
  test.each<[string, number, readonly Evidence[], number]>([
    ["one refusal", 100, ["refused"], suspicionMaxMs],
    ["two refusals", 100, ["refused", "refused"], refusedGraceMs],
    ["a refusal and somebody else in its place", 100, ["refused", "replaced"], refusedGraceMs],
    ["two silences", 100, ["silent", "silent"], suspicionMaxMs],
    ["three silences", 100, ["silent", "silent", "silent"], silentGraceMs],
    ["silence, unresponsiveness, a refusal", 100, ["silent", "unresponsive", "refused"], silentGraceMs],
    ["one silence among three", 2, ["silent"], suspicionMaxMs],
    ["two silences among three", 2, ["silent", "silent"], silentGraceMs],
    ["one silence between two", 1, ["silent"], silentGraceMs],
  ])("of %s, with %i others, is dead in time", (_what, others, evidences, afterMs) => {
    const scene = new Scene(others);
    for (const [index, evidence] of evidences.entries()) expect(scene.accuse(by(index + 1, evidence))).toBe(true);
    scene.run(suspicionMaxMs);
    expect(scene.died).toEqual([[subject, afterMs]]);
  });

  test("has four round trips of those measured lately to refute, up to four times the grace", () => {
    for (const [rttMs, graceMs] of [
      [20, refusedGraceMs],
      [250, 1_000],
      [5_000, 4 * refusedGraceMs],
    ] as const) {
      const pace = new Pace();
      pace.measured(rttMs);
      const scene = new Scene(100, pace);
      for (const accuser of [1, 2]) scene.accuse(by(accuser, "refused"));
      scene.run(suspicionMaxMs);
      expect(scene.died).toEqual([[subject, graceMs]]);
    }
  });

  test("is accused once by each accuser; another word is news only when it says more", () => {
    const scene = new Scene();
    expect(scene.accuse(by(1, "silent"))).toBe(true);
    expect(scene.accuse(by(1, "silent"))).toBe(false);
    expect(scene.accuse(by(1, "refused"))).toBe(true);
    expect(scene.accuse(by(1, "silent"))).toBe(false);
    expect(scene.accusations).toEqual([by(1, "refused")]);
  });

  test("is called unresponsive by an accuser that had heard only silence, and not twice", () => {
    const scene = new Scene();
    expect(scene.accuse(by(1, "silent"))).toBe(true);
    expect(scene.accuse(by(1, "unresponsive"))).toBe(true);
    expect(scene.accuse(by(1, "silent"))).toBe(false);
    expect(scene.accusations).toEqual([by(1, "unresponsive")]);
  });

  test("that too few accuse has until this peer has heard others for long enough", () => {
    const backAt = 20_000;
    const scene = new Scene(100, new Pace(), false);
    scene.accuse(by(1, "silent"));
    scene.run(backAt - 1, false);
    scene.run(200_000);
    expect(scene.died).toHaveLength(1);
    expect(scene.died[0]![1] - (backAt - 1 + suspicionMaxMs)).toBeLessThanOrEqual(1);
  });

  test("that too few accuse has four times as long where this peer hears nobody", () => {
    const scene = new Scene(100, new Pace(), false);
    scene.accuse(by(1, "silent"));
    scene.run(200_000, false);
    expect(scene.died).toEqual([[subject, 4 * suspicionMaxMs]]);
  });

  test("lives when it says something newer", () => {
    const scene = new Scene();
    for (const accuser of [1, 2, 3]) scene.accuse(by(accuser, "silent"));
    scene.suspicion.renewed(100, { id: subject, epoch: 5, incarnation: 8, tags: {} } as PeerRecord, false);
    scene.run(2 * suspicionMaxMs);
    expect(scene.died).toEqual([]);
  });

  test("has longer for a minute after another peer that was said to be gone has refuted", () => {
    const scene = new Scene();
    const other = (accuser: number) => ({ ...by(accuser, "refused"), subject: idOf(9) });
    for (const accuser of [1, 2]) scene.accuse(other(accuser));
    for (const accuser of [1, 2]) scene.accuse(by(accuser, "refused"));
    scene.suspicion.renewed(300, { id: idOf(9), epoch: 5, incarnation: 8, tags: {} } as PeerRecord, false);
    scene.run(70_000);
    expect(scene.died).toEqual([[subject, 10 * refusedGraceMs]]);
  });

  test("is checked by every observer before its death, while accusations that it is gone are in doubt", () => {
    const scene = new Scene(200);
    const accuse = (id: PeerId) => [1, 2].map((accuser) => scene.accuse({ ...by(accuser, "refused"), subject: id }));
    accuse(idOf(9));
    scene.suspicion.renewed(0, { id: idOf(9), epoch: 5, incarnation: 8, tags: {} } as PeerRecord, false);
    const suspects = [10, 11, 12, 13, 14].map(idOf);
    for (const id of suspects) accuse(id);
    scene.run(10 * refusedGraceMs - 1);
    const checked = scene.told.flatMap((event) => (event.type === "unclear" ? [event.record.id] : []));
    expect([new Set(checked), scene.died]).toEqual([new Set(suspects), []]);
  });

  test("that answers this peer is suspected no longer", () => {
    const record = { id: subject, epoch: 5, incarnation: 7 } as PeerRecord;
    const scene = new Scene();
    for (const accuser of [1, 2]) scene.accuse(by(accuser, "refused"));
    scene.suspicion.found(0, record);
    expect(scene.told.at(-1)).toEqual({ type: "cleared", record });
    scene.run(2 * suspicionMaxMs);
    expect(scene.died).toEqual([]);
  });

  test("that too few accuse is to be checked again and again, not at once", () => {
    const scene = new Scene(10);
    scene.accuse(by(1, "silent"));
    scene.run(suspicionMaxMs / 30 - 1);
    const checks = () => scene.told.filter(({ type }) => type === "unclear").length;
    expect(checks()).toBe(0);
    scene.run(suspicionMaxMs - 1);
    expect(checks()).toBeGreaterThanOrEqual(3);
  });

  test.each([
    ["another peer", 1],
    ["this peer, which may have been cut off,", 99],
  ])("that only %s accuses is checked by this peer before its death", (_who, accuser) => {
    const scene = new Scene(100_000);
    scene.accuse(by(accuser, "silent"));
    scene.run(suspicionMaxMs / 2 - 1);
    const checks = () => scene.told.filter(({ type }) => type === "unclear");
    expect(checks()).toEqual([]);
    scene.run(suspicionMaxMs);
    expect(checks()[0]).toMatchObject({ mustDial: false });
  });

  test("does not die by the word of a newcomer that waits for the directory", () => {
    const scene = new Scene(1);
    scene.isDirectoryKnown = false;
    scene.accuse(by(99, "silent"));
    scene.run(suspicionMaxMs);
    expect(scene.died).toEqual([[subject, suspicionMaxMs]]);
  });

  test("with one accuser has two minutes under overload, and is dialed in the second one", () => {
    const scene = new Scene();
    scene.accuse(by(1, "silent"));
    const mustDial = () => scene.told.some((event) => event.type === "unclear" && event.mustDial);
    for (let now = 0; now <= 120_000; now += 1_000) {
      scene.timers.noteOverload(now);
      scene.run(now);
      if (now === 59_000) expect(mustDial()).toBe(false);
    }
    expect([mustDial(), scene.died]).toEqual([true, [[subject, 120_000]]]);
  });

  test.each<[string, Evidence, number, number]>([
    ["is silent while an overloaded fleet joins", "silent", 5, 10_000],
    ["is killed then", "refused", 5, refusedGraceMs],
    ["is silent in an overloaded rollout", "silent", 60_000, 4 * silentGraceMs],
  ])("that %s is dead in its time", (_name, evidence, epoch, at) => {
    const scene = new Scene();
    const joinedAt = epoch + 10_000;
    scene.run(joinedAt);
    scene.timers.noteOverload(joinedAt);
    scene.suspicion.renewed(joinedAt, { id: idOf(50), epoch, tags: {} } as PeerRecord, true);
    for (const accuser of [1, 2, 3]) scene.accuse(by(accuser, evidence));
    scene.run(joinedAt + 20_000);
    expect(scene.died).toEqual([[subject, joinedAt + at]]);
  });

  test.each([1, 100])("in a slow start has time also from a peer that runs in time again, and knows %i", (others) => {
    const scene = new Scene(others);
    scene.timers.noteOverload(0);
    scene.run(20_005);
    scene.timers.run(20_005);
    scene.suspicion.renewed(20_005, { id: idOf(50), epoch: 5, tags: {} } as PeerRecord, true);
    for (const accuser of [1, 2, 3]) scene.accuse(by(accuser, "silent"));
    scene.run(60_000);
    expect(scene.died).toEqual([[subject, 40_005]]);
  });

  test.each([
    [100, 4 * silentGraceMs],
    [2_000, 12_000],
    [9_000, 15_000],
  ])("under overload, with acks that take %i ms, has %i ms to refute", (rttMs, graceMs) => {
    const scene = new Scene();
    scene.timers.noteOverload(0);
    scene.queuedPace.measured(rttMs);
    for (const accuser of [1, 2, 3]) scene.accuse(by(accuser, "silent"));
    scene.run(20_000);
    expect(scene.died).toEqual([[subject, graceMs]]);
  });

  test("that does not refute its only accuser has the accusation passed on once more", () => {
    const scene = new Scene();
    const passedOn = () => scene.told.filter(({ type }) => type === "accused").length;
    scene.accuse(by(1, "silent"));
    scene.run(3_999);
    expect(passedOn()).toBe(1);
    scene.run(suspicionMaxMs);
    expect(passedOn()).toBe(2);
  });

  test("whose only accuser has died is suspected no longer, and costs no check", () => {
    const scene = new Scene(1_000);
    scene.accuse(by(1, "silent"));
    scene.died.push([idOf(1), 0]);
    scene.run(2 * suspicionMaxMs);
    expect(scene.told.map(({ type }) => type)).toEqual(["accused", "cleared"]);
  });

  test("has more time when this peer was away itself", () => {
    const scene = new Scene();
    for (const accuser of [1, 2, 3]) scene.accuse(by(accuser, "silent"));
    scene.suspicion.wasAway(10_000);
    scene.suspicion.timeout(10_000);
    expect(scene.died).toEqual([]);
    scene.run(20_000);
    expect(scene.died).toEqual([[subject, 10_000 + silentGraceMs]]);
  });
});

describe("accusations", () => {
  test("are credible at first: the accused have no more time than usual", () => {
    const credibility = new Credibility();
    expect(credibility.factor(0, true, 20)).toBe(1);
    expect(credibility.factor(0, false, 20)).toBe(1);
  });

  test("are less credible for a minute after a peer that was said to be gone has refuted", () => {
    const credibility = new Credibility();
    credibility.refuted(1_000, idOf(1), true);
    expect(credibility.factor(61_000, true, 20)).toBeGreaterThan(1);
    expect(credibility.factor(61_001, true, 20)).toBe(1);
    expect(credibility.factor(1_000, false, 20)).toBe(1);
  });

  test.each([
    [20, 3],
    [100, 5],
    [10_000, 64],
  ])("of silence are less credible, among %i peers, after %i have refuted", (others, refuters) => {
    const credibility = new Credibility();
    for (let number = 1; number < refuters; number++) credibility.refuted(number, idOf(number), false);
    // One that hears badly refutes again and again.
    for (let again = 0; again < 10; again++) credibility.refuted(900, idOf(1), false);
    expect(credibility.factor(1_000, false, others)).toBe(1);
    credibility.refuted(1_000, idOf(refuters), false);
    expect(credibility.factor(1_000, false, others)).toBeGreaterThan(1);
    expect(credibility.factor(1_000, true, others)).toBe(1);
    expect(credibility.factor(70_000, false, others)).toBe(1);
  });
});

test("an overload that shows after the accusations gives four times the grace, and later accusers add none", () => {
  const scene = new Scene();
  for (const accuser of [1, 2, 3]) scene.accuse(by(accuser, "silent"));
  for (let now = 100; now <= 10_000; now += 100) {
    scene.timers.noteOverload(now);
    if (now === 3_000) scene.accuse(by(4, "silent"), now);
    scene.run(now);
  }
  expect(scene.died).toEqual([[subject, 4 * silentGraceMs]]);
});

test.each([
  [10_000, 4],
  [16_000, 1],
])("among undialable peers, one that is accused %i ms after its start gets %i times the grace", (at, factor) => {
  const scene = new Scene();
  scene.suspicion.renewed(0, { id: idOf(50), tags: { [relaysTag]: "10.0.0.1:5000" } } as never, false);
  scene.run(at);
  scene.timers.run(at);
  for (const accuser of [1, 2, 3]) scene.accuse(by(accuser, "silent"));
  scene.run(at + 5_000);
  expect(scene.died).toEqual([[subject, at + factor * silentGraceMs]]);
});
