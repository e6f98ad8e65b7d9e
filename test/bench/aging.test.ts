import { describe, expect, it } from "vitest";
import { trendOf } from "../../bench/aging/growth.ts";
import { deploymentRows, emptiedRows, usageRows } from "../../bench/aging/rows.ts";
import { seededRandom } from "../../src/protocol/core/random.ts";

const series = <Value>(valueAt: (day: number) => Value) => Array.from({ length: 28 }, (_, day) => valueAt(day));
const missed = (rows: { figure: string; met: boolean | null }[]) =>
  rows.filter(({ met }) => met === false).map(({ figure }) => figure);
const usage = { storedJobs: 0, heapMiB: 50, codeMiB: 20, buffersMiB: 1, descriptors: 80, diskMiB: 5, files: 12 };

describe("the growth rule of the aging benchmark", () => {
  const random = seededRandom(1);

  it.each<[string, (day: number) => number]>([
    ["steady growth", (day) => 100 + day / 10],
    ["growth under noise", (day) => day + random.below(10)],
    ["growth under a sawtooth", (day) => day + 2 * (day % 5)],
    ["growth that slows down", (day) => Math.sqrt(10 * day)],
    ["growth that begins late", (day) => Math.max(0, day - 20)],
  ])("reports %s", (_, valueAt) => {
    expect(trendOf(series(valueAt), 1).keepsGrowing).toBe(true);
  });

  it.each<[string, (day: number) => number]>([
    ["a cache that fills", (day) => Math.min(day, 16)],
    ["a single step", (day) => (day < 15 ? 10 : 50)],
    ["a sawtooth", (day) => 10 * (day % 6)],
    ["a rise within the noise", (day) => day / 5 + 20 * (day % 7)],
    ["outliers at the end", (day) => (day > 25 ? 1_000 : 10)],
    ["a rise below the resolution", (day) => day / 20],
  ])("accepts %s", (_, valueAt) => {
    expect(trendOf(series(valueAt), 1).keepsGrowing).toBe(false);
  });

  it("refuses too few samples, which would always pass", () => {
    expect(() => trendOf([1, 2, 3], 0)).toThrow(RangeError);
  });
});

describe("the verdicts of the aging benchmark", () => {
  it("name the resource that grows", () => {
    const usages = series((day) => ({ ...usage, descriptors: 80 + day }));
    expect(missed(usageRows("scene", 28, 3, usages))).toEqual(["descriptors"]);
  });

  it("distinguish compilation from a leak", () => {
    const withHeap = (dailyMiB: number) => series((day) => ({ ...usage, heapMiB: dailyMiB * day, codeMiB: day }));
    expect(missed(usageRows("scene", 28, 3, withHeap(0.5)))).toEqual([]);
    expect(missed(usageRows("scene", 28, 3, withHeap(1.5)))).toEqual(["heap, MiB"]);
  });

  it("distinguish a slowing host from a startup that does more work", () => {
    const slowHost = series((day) => ({ startupMs: 100 + 10 * day, work: 50 }));
    const moreWork = series((day) => ({ startupMs: 100, work: 50 + 5 * day }));
    expect(missed(deploymentRows("scene", slowHost))).toEqual([]);
    expect(missed(deploymentRows("scene", moreWork))).toEqual(["CPU of a deployment, relative"]);
  });

  it("report memory that outlasts the jobs", () => {
    expect(missed(emptiedRows("scene", 3, usage, { ...usage, heapMiB: 58 }))).toEqual(["heap, MiB"]);
  });
});
