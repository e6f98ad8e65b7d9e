import { describe, expect, test } from "vitest";
import { peerDefaults } from "../../../../src/protocol/core/config.ts";
import { FlapDamping, scoreNeeded } from "../../../../src/protocol/core/failure/flap-damping.ts";
import type { Neighbor } from "../../../../src/protocol/core/model/identity.ts";
import { parsePeerId } from "../../../../src/protocol/core/model/identity.ts";
import type { PeerRecord } from "../../../../src/protocol/core/model/record.ts";
import { seededRandom } from "../../../../src/protocol/core/random.ts";

const { flapDampingMs } = peerDefaults.directory;
const id = parsePeerId("ab".repeat(16))!;
const record: PeerRecord = {
  id,
  address: "10.0.0.1:5000" as PeerRecord["address"],
  epoch: 5,
  incarnation: 9,
  hasLeft: false,
  tags: {},
  secrets: [],
};

const neighbors = [0, 1].map((link) => ({ link, contact: record }) as unknown as Neighbor);
const neighbor = neighbors[0]!;

/** Flap damping, with the words that it believes and the neighbors that it probes. */
function scene() {
  const believed: PeerRecord[] = [];
  const probed: Neighbor[] = [];
  const damping = new FlapDamping(
    peerDefaults.directory,
    { probeNow: (_now, one) => void probed.push(one) },
    { emit: (_now, event) => void believed.push(event.record) },
  );
  return {
    damping,
    probed,
    /** @returns the word that is believed from now on */
    acked(now: number, isInTime: boolean, one = neighbor): PeerRecord | undefined {
      damping.onAck(now, one, isInTime);
      return believed.pop();
    },
    /** Answers each half second, without delay. @returns when the peer is believed */
    answerUntilBelieved(): number {
      let now = 0;
      while (this.acked(now, true) === undefined) now += 500;
      return now;
    },
  };
}

/** How many answers it takes a peer that answers a share of all probes in time; Infinity for more than 2,000. */
function answersNeeded(deaths: number, share: number, randomSeed = 1): number {
  const random = seededRandom(randomSeed);
  const { damping, acked } = scene();
  for (let i = 0; i < deaths; i++) damping.onDied(i, id, false);
  damping.onReturned(100, neighbor, record, false);
  for (let answers = 1; answers <= 2_000; answers++) {
    if (acked(100 + answers, random.below(1_000) < share * 1_000) !== undefined) return answers;
  }
  return Number.POSITIVE_INFINITY;
}

describe("a peer that was declared dead", () => {
  test("a dead peer is readmitted after a few prompt acks, and needs more after each further death", () => {
    expect(answersNeeded(1, 1)).toBe(scoreNeeded);
    expect(answersNeeded(2, 1)).toBeGreaterThan(scoreNeeded);
    expect(answersNeeded(3, 1)).toBeGreaterThan(answersNeeded(2, 1));
    expect(answersNeeded(50, 1)).toBeLessThan(30);
  });

  test("a dead peer is readmitted at 10 % loss, but not if most probes are lost", () => {
    for (let randomSeed = 1; randomSeed <= 30; randomSeed++) {
      expect(answersNeeded(1, 0.81, randomSeed)).toBeLessThan(200);
      expect(answersNeeded(1, 0.2, randomSeed)).toBe(Number.POSITIVE_INFINITY);
    }
  });

  test("a peer that is unresponsive again gets a probation, which doubles the next time", () => {
    for (const [deaths, factor] of [
      [2, 1],
      [3, 2],
    ] as const) {
      const flapping = scene();
      for (let i = 0; i < deaths; i++) flapping.damping.onDied(0, id, true);
      flapping.damping.onReturned(0, neighbor, record, false);
      expect(flapping.answerUntilBelieved()).toBe(factor * flapDampingMs);
    }
  });

  test.each([
    ["was unresponsive each time", [true, true], true],
    ["was unresponsive the first time only", [true, false], true],
    ["was unresponsive now, and just stopped before", [false, true], true],
    ["was stopped again and again", [false, false, false], false],
    ["was unresponsive once, and never died before", [true], false],
  ] as const)("a peer that %s gets the matching probation", (_what, deaths, isLong) => {
    const flapping = scene();
    for (const wasUnresponsive of deaths) flapping.damping.onDied(0, id, wasUnresponsive);
    flapping.damping.onReturned(0, neighbor, record, false);
    expect(flapping.answerUntilBelieved() >= flapDampingMs).toBe(isLong);
  });

  test("a peer with one late ack in twenty is eventually readmitted, however often it was unresponsive", () => {
    for (let randomSeed = 1; randomSeed <= 30; randomSeed++) {
      const random = seededRandom(randomSeed);
      const { damping, acked } = scene();
      for (let i = 0; i < 4; i++) damping.onDied(0, id, true);
      damping.onReturned(0, neighbor, record, false);
      let now = 0;
      while (acked(now, random.below(20) > 0) === undefined) now += 1_000;
      expect(now).toBeLessThan(5 * flapDampingMs);
    }
  });

  test("an unresponsive peer also gets a probation from a neighbor that only heard of its death", () => {
    const flapping = scene();
    flapping.damping.onReturned(0, neighbor, record, true);
    expect(flapping.answerUntilBelieved()).toBe(flapDampingMs);
  });

  test("a peer that renews its record during probation is readmitted with the newer one", () => {
    const { damping, acked, probed } = scene();
    damping.onDied(0, id, false);
    damping.onReturned(1, neighbor, record, false);
    damping.onReturned(1, neighbor, { ...record, incarnation: 10 }, false);
    let word: PeerRecord | undefined;
    while (word === undefined) word = acked(1, true);
    expect(word.incarnation).toBe(10);
    expect(probed).toHaveLength(scoreNeeded);
  });
});

test("the death of an earlier process does not prolong the probation", () => {
  const { damping, ...peer } = scene();
  damping.onDied(0, id, false);
  damping.onRestarted(id);
  damping.onDied(0, id, true);
  damping.onReturned(0, neighbor, record, true);
  expect(peer.answerUntilBelieved()).toBeLessThan(flapDampingMs);
});
