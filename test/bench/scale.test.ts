import { expect, test } from "vitest";
import { scalePicture } from "../../bench/scale/picture.ts";
import { rowOf, scaleTable } from "../../bench/scale/rows.ts";

const sound = {
  phase: "kill",
  seconds: 3,
  rightSeconds: 0.6,
  cpuMs: 12,
  bytes: 34_000,
  connections: 5,
  heapBytes: 500_000,
  falseDeaths: 0,
  deliveries: 86,
  lost: 0,
} as const;
const ours = { system: "hearsay", peers: 64, clock: "stepped" } as const;

test.each([{ lost: 1 }, { falseDeaths: 1 }, { rightSeconds: null }])(
  "a phase with %o fails only for Hearsay",
  (flaw) => {
    expect(rowOf(ours, sound).met).toBe(true);
    expect(scaleTable([rowOf(ours, { ...sound, ...flaw })])).toContain("MISSED");
    expect(rowOf({ ...ours, system: "memberlist" }, { ...sound, ...flaw }).met).toBe(null);
  },
);

test("the table and the chart say where memberlist's timers were slowed", () => {
  const rows = [rowOf({ system: "memberlist", peers: 256, clock: "slowed 3×" }, sound)];
  expect(scaleTable(rows)).toContain("slowed 3×");
  expect(scalePicture(rows).subtitle).toContain("slowed from 256 peers");
});

test("the chart names a stepped clock, and leaves out what was not measured", () => {
  const { subtitle, panels } = scalePicture([
    rowOf(ours, sound),
    rowOf({ ...ours, peers: 256 }, { ...sound, rightSeconds: null }),
  ]);
  expect(subtitle).toContain("stepped");
  expect(panels).toMatchObject([{ series: [{ label: "hearsay", points: [[64, 0.6]] }] }]);
});
