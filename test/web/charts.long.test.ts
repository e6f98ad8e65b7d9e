/** The playground's charts and numbers say what has happened in the run, and each caption says what its chart shows. */
import { describe, expect, test } from "vitest";
import {
  at,
  crash,
  cut,
  freeze,
  join,
  publish,
  type ScenarioParts,
  scenario,
  slow,
  these,
} from "../../src/sim/scenario/scenario.ts";
import { copiesChart, coverageChart, spreadChart } from "../../web/playground/charts.ts";
import { statuses } from "../../web/playground/frames.ts";
import { ofScene, scenes } from "../../web/playground/scenes.ts";
import { LiveStage } from "../../web/playground/stage.ts";

const staged = (name: string) => new LiveStage(ofScene(scenes.find((scene) => scene.name === name)!, 1));
const quiet = (parts: ScenarioParts) => new LiveStage(scenario({ peers: 10, workload: { everyMs: 0 }, ...parts }));
const says = (atMs: number) => at(atMs, publish(these(1), 1, 64));

describe("the charts", () => {
  test("the comparison names the ends of its lines, and a message on its way does not look lost", () => {
    const stage = staged("beside-classic");
    const captions = new Set<string>();
    for (let time = 4_020; time < 44_000; time += 250) {
      stage.to(time);
      const { points, caption } = coverageChart(stage.chronicle.recent, stage.twin!.chronicle.recent, time);
      const { ours, classic } = points.at(-1)!;
      expect(caption.match(/\d+/g)!.map(Number)).toEqual([ours, classic]);
      if (time < 35_000) expect(new Set(points.map(({ ours }) => ours))).toEqual(new Set([100]));
      captions.add(`${ours} ${classic}`);
    }
    expect(captions).toContain("53 20");
  });

  test("peers that start later change neither the curve of a message, nor its caption's time and hops", () => {
    const stage = quiet({ steps: [says(3_000), says(4_000), at(4_500, join(10))] });
    stage.to(4_500);
    const { chronicle } = stage;
    const [before, copies] = [spreadChart(chronicle), copiesChart(chronicle.recent, 4_500)];
    expect(before.points.at(-1)!.share).toBe(1);
    expect(before.caption).toContain(`after ${before.points.at(-1)!.ms} ms and 1 hop. It came directly to each`);
    stage.to(9_000);
    expect([chronicle.delivered, chronicle.arrived, chronicle.expected]).toEqual([40, 20, 20]);
    expect(spreadChart(chronicle)).toEqual({ ...before, caption: `${before.caption} Newer peers don't count.` });
    expect(copiesChart(chronicle.recent, 9_000)).toEqual(copies);
  });

  test("a message that has reached one peer through others did not come directly to each", () => {
    const stage = quiet({ steps: [says(3_000), at(3_900, cut(these(1), these(5))), says(4_000)] });
    stage.to(15_000);
    expect(spreadChart(stage.chronicle).caption).toMatch(/^10 of 10 .* It came directly to 8 of them\.$/);
  });

  test("no moment of a growing network has both several hops and a direct copy for each peer", () => {
    const stage = staged("straight");
    const seen = new Set<string>();
    for (let time = 0; time < 30_000; time += 50) {
      stage.to(time);
      const { caption } = spreadChart(stage.chronicle);
      seen.add([/hops/.exec(caption), /directly to each/.exec(caption)].join(""));
    }
    expect([...seen].sort()).toEqual(["", "directly to each", "hops"]);
  });
});

describe("the numbers of deaths", () => {
  function deathsAt(stage: LiveStage, time: number) {
    stage.to(time);
    const { size, deaths } = stage.chronicle;
    const states = new Uint8Array(size);
    stage.chronicle.statusesInto(states, new Float32Array(size), new Uint8Array(size));
    return [deaths, statuses[states[2]!]];
  }

  test("a frozen peer counts until it returns, and again when it is killed", () => {
    const stage = quiet({ steps: [at(3_000, freeze(these(3), 12_000)), at(25_000, crash(these(3)))] });
    expect([14_000, 24_000, 25_010, 35_000].map((time) => deathsAt(stage, time))).toEqual([
      [1, "frozen"],
      [0, "alive"],
      [0, "killed"],
      [1, "dead"],
    ]);
    expect(stage.chronicle.remarks.filter(({ text }) => text === "most peers know that peer 3 is dead")).toHaveLength(
      2,
    );
  });

  test("a death stays known, in the number and in the picture, when many new peers start", () => {
    const stage = quiet({ steps: [at(3_000, crash(these(3))), at(10_000, join(20))] });
    expect(deathsAt(stage, 13_000)).toEqual([1, "dead"]);
  });

  test("a freeze that the recovery period cuts short ends in the number too", () => {
    const stage = quiet({ forMs: 15_000, steps: [at(3_000, freeze(these(3), 60_000))] });
    expect(deathsAt(stage, 14_000)).toEqual([1, "frozen"]);
    expect(deathsAt(stage, 25_000)).toEqual([0, "alive"]);
  });

  test("a peer that is wrongly declared dead on two occasions counts on both", () => {
    const stage = quiet({ steps: [3_000, 35_000].map((atMs) => at(atMs, slow(these(3), 2_000, 10_000))) });
    stage.to(55_000);
    const times = stage.chronicle.remarks.filter(({ text }) => text.endsWith("wrongly declares peer 3 dead"));
    expect(new Set(times.map((remark) => remark.at > 35_000))).toEqual(new Set([false, true]));
  });
});
