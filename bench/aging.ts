/**
 * Ages a BullMQ application by a year, on real files and sockets, and checks that nothing keeps growing.
 *
 * Only the nights are virtual: each moves `Date.now()` on by a day. Hearsay is told that the heap has 20 MiB, so the
 * retained jobs and events reach their limits within a week. Each day has 20 jobs and a deployment, which replaces the
 * peer but not its process, so that anything a closed peer leaves behind adds up. Four periods find different leaks:
 *
 * 1. A week's jobs are deleted right after a rollout. This finds jobs that a session between replicas keeps.
 * 2. A year with deployments finds leaks in files, and in a process's global state.
 * 3. A sixth as long without a restart finds leaks that each restart resets. It has only about 1,300 jobs, so such a
 * leak of less than a kilobyte per job can pass.
 * 4. All jobs are deleted. This finds memory that outlasts its jobs, even if it never grows.
 *
 * The figures are sums over all processes and directories, after garbage collection, and `aging/growth.ts` decides
 * whether one keeps growing. Startup time drifts with the host, so that rule applies to a deployment's CPU time
 * instead, divided by that of a fixed computation. The run also fails if a confirmed job never runs, a call fails, or a
 * process ends by itself.
 */
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { seededRandom } from "../src/protocol/core/random.ts";
import { Days, type Deployment } from "./aging/days.ts";
import { type AgingRow, deploymentRows, emptiedRows, usageRows } from "./aging/rows.ts";
import { Site, type Usage } from "./aging/site.ts";
import { machinesIn } from "./harness/application.ts";
import { BenchError, inWorkspace } from "./harness/workspace.ts";

/** Two servers that share a directory, or three with a directory each. */
export const agingLayouts = ["one", "three"] as const;
/** In a shorter period, a quarter would not span a cycle of compaction. */
export const periodMinDays = 28;

type Layout = (typeof agingLayouts)[number];

/** Options of the benchmark. */
export interface AgingOptions {
  readonly days: number;
  readonly layouts: readonly Layout[];
  readonly randomSeed: number;
  /** The folder of a built checkout. */
  readonly build: string;
  readonly progress: (line: string) => void;
}

const titles: Readonly<Record<Layout, string>> = { one: "one machine", three: "three machines" };
const warmUpDays = 7;
const crashEveryDays = 28;
/** A sample collects the garbage of all processes, which costs as much as the rest of a day. */
const samplesPerPeriod = 28;
/** This timeout only ends hangs. */
const dayTimeoutMs = 300_000;

/** Runs the layouts side by side. @throws BenchError if a process fails or hangs */
export function benchAging(options: AgingOptions): Promise<AgingRow[]> {
  const library = pathToFileURL(`${resolve(options.build, "lib")}/`).href;
  return inWorkspace(async (workspace, signal) => {
    const sites: Site[] = [];
    try {
      for (const layout of options.layouts) {
        const folder = join(workspace, layout);
        const peers = layout === "one" ? [{ dataDir: folder }, { dataDir: folder }] : await machinesIn(folder, 3);
        sites.push(new Site({ folder, library, peers, signal }));
      }
      return (await Promise.all(options.layouts.map((layout, index) => age(sites[index]!, layout, options)))).flat();
    } finally {
      await Promise.all(sites.map((site) => site.end()));
    }
  });
}

async function age(site: Site, layout: Layout, options: AgingOptions): Promise<AgingRow[]> {
  const title = titles[layout];
  const servers = site.servers.length;
  const random = seededRandom(options.randomSeed);
  const days = new Days(site, random);
  // Three machines take turns, so each day brings a handover, a new leader and a snapshot.
  const deploy = (day: number): Promise<Deployment> => days.deploy(layout === "one" ? [0, 1] : [day % servers]);

  async function period(scene: string, length: number, evening?: (day: number) => Promise<void>): Promise<AgingRow[]> {
    const usages: Usage[] = [];
    for (let day = 1; day <= length; day++) {
      await step(`${scene}, day ${day}`, async () => {
        await days.work();
        if (usages.length < Math.floor((day * samplesPerPeriod) / length)) usages.push(await site.usage());
        await evening?.(day);
      });
      if (day % 14 === 0) options.progress(`${scene}: day ${day} of ${length}`);
    }
    return usageRows(scene, length, servers, usages);
  }

  // These deployments load the code for later ones. They come before the first job, so they can't leak one.
  await step(`${title}, first start`, async () => {
    await site.nextDay();
    await Promise.all(site.servers.map((_, server) => site.start(server)));
    await site.script(0, []);
    for (let day = 1; day <= servers; day++) await deploy(day);
  });
  for (let day = 1; day <= warmUpDays; day++) await step(`${title}, warm-up`, () => days.work());
  const emptied = (): Promise<Usage> => step(`${title}, emptying`, () => days.empty().then(() => site.usage(true)));
  const young = await emptied();

  // A night is a jump of the clocks, which can end the sessions between replicas, and free what those have kept. So the
  // jobs of a rollout are deleted on the same day.
  const cleaned = (rollsOut: boolean): Promise<Usage> =>
    step(`${title}, first rollout`, async () => {
      await days.fill(warmUpDays);
      for (let day = 1; rollsOut && day <= servers; day++) await deploy(day);
      await site.servers[0]!.run("clean");
      return await site.usage(true);
    });
  const rolloutRows = emptiedRows(
    `${title}, emptied after a rollout`,
    servers,
    await cleaned(false),
    await cleaned(true),
  );

  const daily = `${title}, daily deployments`;
  const deployments: Deployment[] = [];
  const crashDay = random.below(crashEveryDays);
  const dailyRows = await period(daily, options.days, async (day) => {
    if (day % crashEveryDays === crashDay) await days.crash();
    deployments.push(await deploy(day));
  });
  const frozenRows = await period(`${title}, then no restart`, Math.max(periodMinDays, Math.round(options.days / 6)));
  const old = await emptied();
  const lost = days.missingJobs;
  return [
    ...rolloutRows,
    ...dailyRows,
    ...deploymentRows(daily, deployments),
    ...frozenRows,
    ...emptiedRows(`${title}, emptied`, servers, young, old),
    { scene: title, figure: "jobs", values: { ran: site.jobsThatRan.size, lost }, met: lost === 0 },
  ];
}

/** Runs one step. If it fails or hangs, the error names the step. */
async function step<Result>(when: string, work: () => Promise<Result>): Promise<Result> {
  let timer: NodeJS.Timeout | undefined;
  const hang = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new BenchError(`no result after ${dayTimeoutMs / 1_000} s`)), dayTimeoutMs);
  });
  try {
    return await Promise.race([work(), hang]);
  } catch (error) {
    throw error instanceof BenchError ? new BenchError(`${when}: ${error.message}`) : error;
  } finally {
    clearTimeout(timer);
  }
}
