/** The results of the aging benchmark, their verdicts, and their table. */
import { columns } from "../figures.ts";
import { median, threeDigits } from "../statistics.ts";
import type { Deployment } from "./days.ts";
import { trendOf } from "./growth.ts";
import type { Usage } from "./site.ts";

/** One figure by age. */
export interface AgingRow {
  /** The layout and the period. */
  readonly scene: string;
  readonly figure: string;
  /** By the title of their column. */
  readonly values: Readonly<Record<string, number>>;
  readonly samples?: readonly number[];
  readonly met: boolean | null;
}

const titles: Readonly<Record<keyof Usage, string>> = {
  storedJobs: "stored jobs",
  heapMiB: "heap, MiB",
  codeMiB: "compiled code, MiB",
  buffersMiB: "buffers, MiB",
  descriptors: "descriptors",
  diskMiB: "disk, MiB",
  files: "files",
};

/**
 * The largest insignificant differences, per server. A tenant has a file and a lock, a file grows by a mebibyte a day
 * between its compactions, and connections come with buffers.
 */
const resolutions: Partial<Usage> = { heapMiB: 0.5, buffersMiB: 0.5, descriptors: 4, diskMiB: 4, files: 4 };
/** The largest insignificant rise in a deployment's work, as a share of the median. */
const workResolution = 0.25;

/** The usage in each quarter of a period, and whether it keeps growing. */
export function usageRows(scene: string, days: number, servers: number, usages: readonly Usage[]): AgingRow[] {
  // A part of new code counts as heap, so the heap may rise by as much as the code does.
  const code = trendOf(
    usages.map(({ codeMiB }) => codeMiB),
    0,
  );
  const compiledMiB = Math.max(0, code.rise);
  return (Object.keys(titles) as (keyof Usage)[]).map((name) => {
    const samples = usages.map((usage) => usage[name]);
    const resolution = resolutions[name] && servers * resolutions[name] + (name === "heapMiB" ? compiledMiB : 0);
    return { scene, ...trendRow(titles[name], days, samples, resolution) };
  });
}

/** Like {@link usageRows}, for the daily deployments. Their time depends on the host, so only their work is judged. */
export function deploymentRows(scene: string, deployments: readonly Deployment[]): AgingRow[] {
  const times = deployments.map(({ startupMs }) => startupMs);
  const works = deployments.map(({ work }) => work);
  return [
    { scene, ...trendRow("startup, ms", times.length, times, undefined) },
    { scene, ...trendRow("CPU of a deployment, relative", works.length, works, workResolution * median(works)) },
  ];
}

/**
 * Compares an old site with a young one, both without jobs. A leak that each restart resets never grows, but it is
 * still there when the jobs are gone.
 */
export function emptiedRows(scene: string, servers: number, young: Usage, old: Usage): AgingRow[] {
  return (Object.keys(resolutions) as (keyof Usage)[]).map((name) => {
    const limit = young[name] + servers * resolutions[name]!;
    return {
      scene,
      figure: titles[name],
      values: { young: young[name], old: old[name], limit },
      met: old[name] <= limit,
    };
  });
}

/** Formats the rows as one table for each scene. */
export function agingTable(rows: readonly AgingRow[]): string {
  const tables = Array.from(new Set(rows.map(({ scene }) => scene)), (scene) => {
    const own = rows.filter((row) => row.scene === scene);
    const cells = own.map(({ figure, values, met }) => [
      figure,
      ...Object.values(values).map((value) => value.toLocaleString("en", { maximumFractionDigits: 1 })),
      met === null ? "" : met ? "met" : "MISSED",
    ]);
    return columns([scene, ...Object.keys(own[0]!.values), ""], cells);
  });
  return tables.join("\n\n");
}

function trendRow(
  figure: string,
  days: number,
  samples: number[],
  resolution: number | undefined,
): Omit<AgingRow, "scene"> {
  const { quarters, keepsGrowing } = trendOf(samples, resolution ?? 0);
  const values = Object.fromEntries(
    quarters.map((value, index) => [`to day ${Math.round(((index + 1) * days) / 4)}`, value]),
  );
  return { figure, values, samples: samples.map(threeDigits), met: resolution === undefined ? null : !keepsGrowing };
}
