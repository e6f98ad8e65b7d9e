/** Each numbered step of the tutorial names an effect and its cause. The effect must show in its run, and not without that cause. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { peerDefaults } from "../../src/protocol/core/config.ts";
import type { Scenario, Step } from "../../src/sim/scenario/model.ts";
import { at, cut, freeze, these } from "../../src/sim/scenario/parts.ts";
import { OriginalPeer } from "../../web/playground/original-peer.ts";
import { recordingOf } from "../../web/playground/recording.ts";
import type { Playback } from "../../web/playground/story/playback.ts";
import { outcomeOf, shownOf } from "../../web/playground/story/shown.ts";
import { runOf, steps } from "../../web/playground/story/steps.ts";
import { countBehind } from "../../web/playground/story/tree-places.ts";

/** A step at the end of these choices, with the text that the reader then sees. */
function played(number: number, choices: number[], change = (all: readonly Step[]) => all, laterMs = 0) {
  const step = steps[number - 1]!;
  const { scenario, toMs } = runOf(step, choices);
  const changed: Scenario = { ...scenario, steps: change(scenario.steps) };
  const recording = recordingOf(changed, toMs + laterMs);
  const shown = shownOf(step, choices, recording);
  shown.ours.to(toMs + laterMs);
  shown.classic?.to(toMs + laterMs);
  const outcome = outcomeOf(shown);
  const { ours, classic } = shown;
  return { ...outcome, ours, classic, lines: recording.lines, text: shown.act?.explanation(outcome) };
}

const without = (fault: Step["do"]) => (all: readonly Step[]) => all.filter((step) => step.do !== fault);
const numbers = (last: number) => Array.from({ length: last }, (_, index) => index + 1);
const lastMs = ({ hadAt, publishedAt }: Playback["messages"][number]) => Math.max(...hadAt.values()) - publishedAt;

describe("1. Telling everybody", () => {
  test.each(numbers(3))("peer %i tells both others itself, in a twentieth of a second", (peer) => {
    const message = played(1, [peer]).ours.messages[0]!;
    expect([...message.tellers.values()]).toEqual([peer, peer]);
    expect(lastMs(message)).toBeCloseTo(50, -1);
  });

  test("without the click, nothing is sent", () => {
    expect(played(1, [1], without("publish"))).toMatchObject({ reached: 0, copies: 0 });
  });
});

describe("2. Neighbors pass it on", () => {
  test.each(numbers(20))(
    "the news of peer %i reaches all within a tenth of a second, and most copies are wasted",
    (peer) => {
      const { ours, reached, copies, wasted } = played(2, [peer]);
      expect([reached, wasted]).toEqual([20, copies - 19]);
      expect(wasted).toBeGreaterThan(copies / 2);
      expect(lastMs(ours.messages[0]!)).toBeLessThan(100);
      for (const sent of Map.groupBy(ours.copies, ({ from }) => from).values())
        expect(sent.length).toBeLessThanOrEqual(5);
    },
  );

  test("if the sender's neighbors pass nothing on, nobody else gets it", () => {
    const neighbors = played(2, [])
      .ours.links()
      .flatMap(([a, b]) => (a === 1 ? [b] : []));
    const others = numbers(20).filter((peer) => peer !== 1 && !neighbors.includes(peer));
    const { reached } = played(2, [1], (all) => [at(2_000, cut(these(...neighbors), these(...others))), ...all]);
    expect(reached).toBe(1 + neighbors.length);
  });
});

describe("3. No more wasted copies", () => {
  test.each(numbers(20))("the news of peer %i reaches each other peer once", (peer) => {
    expect(played(3, [peer])).toMatchObject({ reached: 20, copies: 19, wasted: 0 });
  });

  test("without the second copies of the earlier news, most copies are wasted", () => {
    const { copies, wasted } = played(3, [1], (all) => all.slice(1));
    expect(wasted).toBeGreaterThan(copies / 2);
  });
});

describe("4. A tree can break", () => {
  const hub = steps[3]!.acts[0]!.marked!;
  const { ours, behind, reached } = played(4, [hub]);
  const [before, after] = [ours.messages[0]!, ours.messages[1]!];
  const isBehind = (peer: number | undefined): boolean =>
    peer !== undefined && (before.tellers.get(peer) === hub || isBehind(before.tellers.get(peer)));
  const orphans = numbers(20).filter(isBehind);

  test("the peers behind the killed one get the news last, and over lines that are not in the tree", () => {
    expect([reached, behind]).toEqual([19, orphans.length]);
    expect(behind).toBeGreaterThan(2);
    expect(new Set([...after.hadAt.keys()].slice(-behind))).toEqual(new Set(orphans));
    const spare = played(4, [])
      .ours.links()
      .map((link) => link.join());
    const entries = [...after.tellers].filter(([peer, teller]) => isBehind(peer) && !isBehind(teller));
    for (const entry of entries) expect(spare).toContain(entry.toSorted((a, b) => a - b).join());
  });

  test("without the kill, they get it through that peer, and sooner", () => {
    const message = played(4, [hub], without("crash")).ours.messages[1]!;
    expect(countBehind(hub, message.tellers)).toBe(behind);
    expect(lastMs(message)).toBeLessThan(lastMs(after) / 2);
  });

  test("the cause is what their neighbors say, because they also get it if nobody notices a failure", () => {
    const frozen = (all: readonly Step[]) =>
      all.map((step) => (step.do === "crash" ? at(step.atMs, freeze(these(hub), 9_000)) : step));
    const { reached, lines } = played(4, [hub], frozen, 500);
    expect(reached).toBe(19);
    expect(lines.filter(({ at, event }) => at > after.publishedAt && ["unlink", "suspect"].includes(event))).toEqual(
      [],
    );
  });

  test("without the thin lines, they don't get it", () => {
    const others = numbers(20).filter((peer) => peer !== hub && !isBehind(peer));
    const { reached } = played(4, [hub], (all) => [at(2_400, cut(these(...others), these(...orphans))), ...all]);
    expect(reached).toBe(others.length);
  });
});

describe("5. Who is dead?", () => {
  const verdicts = (ours: Playback, on: number) =>
    (["doubted", "cleared", "dead"] as const).map((is) => ours.countVerdicts(on, is, 0));

  test("the cut line exists, everybody hears that its ends may be dead, and then that they are alive", () => {
    expect(played(5, []).ours.links()).toContainEqual(steps[4]!.acts[0]!.line);
    const { ours, lines } = played(5, [1]);
    const first = lines.filter(({ event }) => event === "suspect").slice(0, 2);
    expect(first.map(({ peer }) => peer).sort()).toEqual([1, 4]);
    for (const peer of [1, 4]) expect(verdicts(ours, peer)).toEqual([0, 7, 0]);
  });

  test("without the cut, nobody is doubted", () => {
    expect(played(5, [1], without("cut")).ours.verdictsAt).toEqual([]);
  });

  test("all agree that peer 4 is dead, but only if it is killed", () => {
    expect(verdicts(played(5, [1, 4]).ours, 4)).toEqual([0, 0, 7]);
    expect(verdicts(played(5, [1, 4], without("crash")).ours, 4)).toEqual([0, 7, 0]);
  });
});

describe("6. Cut in two", () => {
  const buildings = steps[5]!.buildings!;
  const knowing = ({ messages }: Playback) => messages.slice(1).map(({ hadAt }) => new Set(hadAt.keys()));
  const deadFor = (ours: Playback) => numbers(16).map((peer) => ours.countVerdicts(peer, "dead", 0));
  const [apart, everybody] = [buildings.map((peers) => new Set(peers)), Array(2).fill(new Set(numbers(16)))];

  test("each building knows only its own news, and believes that all peers of the other are dead", () => {
    const { ours } = played(6, [1]);
    expect([knowing(ours), deadFor(ours)]).toEqual([apart, Array(16).fill(8)]);
  });

  test("without the cut, everybody knows both, and nobody is thought dead", () => {
    const { ours } = played(6, [1], without("partition"));
    expect([knowing(ours), deadFor(ours)]).toEqual([everybody, Array(16).fill(0)]);
  });

  test("both reach everybody, but only if the cable is repaired", () => {
    expect(knowing(played(6, [1, 3]).ours)).toEqual(everybody);
    expect(knowing(played(6, [1, 3], without("heal")).ours)).toEqual(apart);
  });

  test("peers keep news for ten minutes", () => {
    expect(peerDefaults.history.retainedMaxAgeMs).toBe(10 * 60_000);
  });
});

describe("7. The older way", () => {
  /** The share of the news since a moment that reached a peer, apart from its own. */
  function heard({ messages }: Playback, peer: number, sinceMs = 0): number {
    const news = messages.filter(({ by, publishedAt }) => by !== peer && publishedAt >= sinceMs);
    return news.filter(({ hadAt }) => hadAt.has(peer)).length / news.length;
  }

  test("before the reader lets the news flow, neither network has a result", () => {
    const { ours, classic } = played(7, []);
    expect([ours.coveragePercent, classic!.coveragePercent]).toEqual([undefined, undefined]);
  });

  test("without any failure, the peers that miss news are those whose links to the rest all point away", () => {
    const { classic, unreachable, percent, classicPercent } = played(7, [1]);
    expect(percent).toBe(100);
    expect(classicPercent).toBeLessThan(80);
    expect(numbers(20).filter((peer) => heard(classic!, peer) < 0.5)).toEqual(unreachable);
    const crossing = classic!.links().filter(([a, b]) => unreachable.includes(a) !== unreachable.includes(b));
    const away = classic!.oneWayLinks().filter(([from, to]) => unreachable.includes(from) && !unreachable.includes(to));
    expect(away).toHaveLength(crossing.length);
    for (const peer of unreachable) expect(classic!.links().flat()).toContain(peer);
  });

  test("if no peer refuses a neighbor, no link is one-way, and all news arrives", () => {
    const refusals = vi.spyOn(OriginalPeer.prototype, "isFull", "get").mockReturnValue(false);
    onTestFinished(() => refusals.mockRestore());
    const { classic, classicPercent, unreachable } = played(7, [1]);
    expect([classic!.oneWayLinks(), unreachable, classicPercent]).toEqual([[], [], 100]);
  });

  test("the kill costs the named peer its only source of news, and without the kill it misses nothing", () => {
    const [killed, spared] = [played(7, [1, 1]), played(7, [1, 1], without("crash"))];
    const orphans = killed.unreachable.filter((peer) => !spared.unreachable.includes(peer));
    expect(orphans).toEqual([Number(/peer (\d+) has lost/.exec(killed.text!)![1])]);
    expect([killed, spared].map(({ classic }) => heard(classic!, orphans[0]!, 12_000))).toEqual([0, 1]);
    expect(killed.classicPercent).toBeLessThan(spared.classicPercent);
  });

  test("Hearsay has no one-way links, replaces lost neighbors, and loses no news", () => {
    const { ours, percent, lines } = played(7, [1, 1]);
    expect([ours.oneWayLinks(), percent]).toEqual([[], 100]);
    expect(lines.some(({ at, event }) => at > 11_900 && event === "link")).toBe(true);
  });
});
