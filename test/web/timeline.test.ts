import { describe, expect, test } from "vitest";
import type { DirectoryEntryAnswer, PeerRef, StreamEvent } from "../../src/operate/http/schemas.ts";
import { countsByKind, linesMax, Timeline } from "../../web/dashboard/timeline.ts";

const someone = (name: string): PeerRef => ({ id: null, name, address: "127.0.0.1:1" });
const entry = (name: string): DirectoryEntryAnswer => ({
  ...someone(name),
  dialect: "native",
  status: "dead",
  epoch: 1,
  incarnation: 0,
  tags: {},
  since: 0,
  seenAt: null,
  rttMs: null,
  isSelf: false,
});
const dead = (observer: string, name: string, at: number): StreamEvent => {
  return { type: "dead", at, observer: someone(observer), peer: entry(name) };
};

describe("the timeline", () => {
  test("reports about one peer within seconds share a line, and a later report starts a new one", () => {
    const timeline = new Timeline();
    for (const [observer, at] of [
      ["p1", 0],
      ["p2", 900],
      ["p1", 950],
      ["p4", 4_000],
      ["p1", 60_000],
    ] as const) {
      timeline.onEvent(dead(observer, "p3", at));
    }
    timeline.onEvent(dead("p1", "p7", 61_000));
    expect(timeline.latest.map(({ text, observers }) => [text, observers])).toEqual([
      ["p7 is dead", ["p1"]],
      ["p3 is dead", ["p1"]],
      ["p3 is dead", ["p1", "p2", "p4"]],
    ]);
  });

  test("a line is updated with a peer name that arrives after its event", () => {
    let name = "10.0.0.3:7946";
    const timeline = new Timeline(() => name);
    timeline.onEvent(dead("p1", "p3", 0));
    name = "cart";
    expect(timeline.latest.map(({ text }) => text)).toEqual(["cart is dead"]);
  });

  test("both ends of a link make one line", () => {
    const timeline = new Timeline();
    for (const [a, b] of [
      ["p1", "p2"],
      ["p2", "p1"],
    ] as const) {
      timeline.onEvent({ type: "link", at: 0, observer: someone(a), neighbor: someone(b), dialect: "native" });
    }
    expect(timeline.latest.map(({ text }) => text)).toEqual(["p1 and p2 are linked"]);
  });

  test("is bounded, and still merges lines when it is full", () => {
    const timeline = new Timeline();
    for (let i = 0; i < linesMax + 5; i++) timeline.onEvent(dead("p1", `p${i}`, i));
    timeline.onEvent(dead("p2", `p${linesMax}`, linesMax + 10));
    expect(timeline.latest.length).toBe(linesMax);
    expect(timeline.latest.find(({ text }) => text === `p${linesMax} is dead`)!.observers).toEqual(["p1", "p2"]);
  });

  test("changes without a retained event are taken from the member list, with their original time", () => {
    const timeline = new Timeline();
    timeline.onEvent(dead("p1", "p3", 9_000));
    const recalled = [dead("p1", "p3", 8_990), dead("p1", "p2", 1_000), dead("p1", "p4", 5_000)];
    timeline.recall(recalled);
    // Recalling the same events again changes nothing.
    timeline.recall(recalled);
    expect(timeline.latest.map(({ text, at }) => [text, at])).toEqual([
      ["p3 is dead", 9_000],
      ["p4 is dead", 5_000],
      ["p2 is dead", 1_000],
    ]);
  });

  test("peers that predate the observer are not shown as joining when it learns of them", () => {
    const timeline = new Timeline();
    const join = { type: "join", observer: someone("p1") } as const;
    timeline.onEvent({ ...join, at: 100_000, peer: { ...entry("p2"), since: 10_000 } });
    timeline.onEvent({ ...join, at: 100_000, peer: { ...entry("p3"), since: 99_000 } });
    expect(timeline.latest.map(({ text }) => text)).toEqual(["p3 has joined"]);
  });

  test("two peers that had the same address get separate lines", () => {
    const timeline = new Timeline();
    for (const id of ["a", "b"]) {
      const peer = { ...entry("p3"), id, name: null };
      timeline.onEvent({ type: "dead", at: 1, observer: someone("p1"), peer });
    }
    expect(timeline.latest.map(({ subject, text }) => [subject, text])).toEqual([
      ["b", "127.0.0.1:1 is dead"],
      ["a", "127.0.0.1:1 is dead"],
    ]);
  });

  const removed = (reason: string, at: number): StreamEvent => {
    return { type: "registration", at, seed: someone("s1"), peer: someone("p3"), change: "removed", reason };
  };
  const deaths = (timeline: Timeline) => countsByKind(timeline.latest).get("death") ?? 0;

  test("a peer that a seed has removed counts as dead only if it refuses connections", () => {
    const timeline = new Timeline();
    timeline.onEvent(removed("expired", 0));
    timeline.onEvent(removed("silent", 1));
    expect([deaths(timeline), timeline.latest[1]!.text]).toEqual([
      0,
      "p3 is no longer registered: its lease has ended",
    ]);
    timeline.onEvent(removed("refused", 2));
    expect(deaths(timeline)).toBe(1);
  });

  test("a death counts once however many notice it, and again after a restart", () => {
    const timeline = new Timeline();
    timeline.onEvent(dead("p1", "p3", 0));
    timeline.onEvent({ type: "mourned", at: 1, peer: someone("p3"), afterMs: 1 });
    timeline.onEvent(removed("refused", 2));
    expect([timeline.latest.length, deaths(timeline)]).toEqual([3, 1]);
    timeline.onEvent({ type: "join", at: 9_000, observer: someone("p1"), peer: entry("p3") });
    timeline.onEvent(dead("p1", "p3", 20_000));
    expect(deaths(timeline)).toBe(2);
  });

  test("a death is taken back when the same process is alive again", () => {
    const timeline = new Timeline();
    const alive = { type: "alive", at: 9_000, observer: someone("p1") } as const;
    timeline.onEvent(dead("p1", "p3", 0));
    timeline.onEvent({ ...alive, peer: { ...entry("p3"), epoch: 2 } });
    expect(deaths(timeline)).toBe(1);
    timeline.onEvent({ ...alive, peer: entry("p3") });
    expect([deaths(timeline), timeline.latest.at(-1)!.text]).toEqual([0, "p3 was declared dead, but was alive"]);
  });

  test("a peer that is known to have run is not counted as dead at that time", () => {
    const timeline = new Timeline(undefined, (_peer, at) => at < 10_000);
    timeline.onEvent(dead("p1", "p3", 0));
    timeline.onEvent(dead("p2", "p3", 10_400));
    expect(timeline.latest.map(({ kind }) => kind)).toEqual(["death", "suspicion"]);
  });

  test("omits messages and their hops", () => {
    const timeline = new Timeline();
    const hop = { message: "m", origin: "p1", from: "p1", to: "p2", round: 1, isLast: false } as const;
    expect(timeline.onEvent({ type: "hop", at: 0, ...hop })).toBe(false);
    expect(timeline.latest).toEqual([]);
  });
});
