/**
 * Counts the work for one message and for one request: JavaScript calls (those inside Node.js too), distinct functions,
 * writes and wake-ups. Unlike times, these counts hardly depend on what else the machine does.
 */

import { resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { columns } from "./figures.js";
import { Group } from "./harness/group.js";
import { loopback } from "./harness/network.js";
import { inWorkspace } from "./harness/workspace.js";
import { sum } from "./statistics.js";
import type { Topology } from "./systems/adapter.js";
import { catalog, hasRequests, isOwn, select } from "./systems/catalog.js";
import { availableOf } from "./systems/install.js";
import { prepare } from "./systems/setup.js";

/** What the first process does in each load, and which processes are counted. `idle` shows what upkeep adds. */
const loads = {
  message: { action: "publish", roles: { publisher: [0], reader: [1, 2, 3, 4, 5, 6, 7] } },
  request: { action: "request", roles: { caller: [0], responder: [1] } },
  bystander: { action: "publishToOne", roles: { "publisher to one": [0], bystander: [2, 3, 4, 5, 6, 7] } },
  idle: { action: undefined, roles: { idle: [0, 1, 2, 3, 4, 5, 6, 7] } },
} as const;

export type CallLoad = keyof typeof loads;
export const callLoads = Object.keys(loads) as CallLoad[];

/** The first of eight processes publishes and requests. The second responds, and all but the first subscribe. */
const topology: Topology = {
  reads: [[], ["all", "one"], ...Array.from({ length: 6 }, () => ["all"])],
  responders: [1],
  payloadBytes: 256,
};
const worker = new URL("./calls/worker.mjs", import.meta.url);
/** 40 a second: so far apart that no two share a batch or a write. */
const gapMs = 25;
const goals: Readonly<Record<string, number>> = { publisher: 750, reader: 200 };

/** Options of the benchmark. */
export interface CallsOptions {
  readonly loads: readonly CallLoad[];
  /** The number of messages or requests to count. An equal number is sent first as a warm-up. */
  readonly count: number;
  /** The folder of a built checkout. */
  readonly build: string;
  /** The workers' Node.js binary. */
  readonly node: string;
  readonly systems: readonly string[];
  readonly rivals: boolean;
  readonly progress: (line: string) => void;
}

/** The work of one process in a role, for each message or request. That of an idle process is for each 25 ms. */
export interface CallsRow {
  readonly system: string;
  readonly role: string;
  readonly calls: number;
  /** Functions that run for nearly every message. */
  readonly functions: number;
  readonly writes: number;
  readonly wakeUps: number;
  readonly goal: number | null;
  readonly met: boolean | null;
  /** Calls by file and function, sorted by name. */
  readonly listing: readonly (readonly [name: string, calls: number])[];
}

interface Counted {
  readonly writes: number;
  readonly wakeUps: number;
  readonly calls: readonly (readonly [name: string, calls: number])[];
}

/** Leaves out NATS if its server is not installed, and says so. */
export function benchCalls(options: CallsOptions): Promise<CallsRow[]> {
  const { node, rivals, progress } = options;
  const systems = availableOf(
    select(catalog, (name) => options.systems.includes(name)),
    rivals,
    progress,
  );
  // `dist` has a file for each module, so the listing can name them.
  const library = pathToFileURL(resolve(options.build, "dist/index.js")).href;
  return inWorkspace(async (folder, signal) => {
    const rows: CallsRow[] = [];
    for (const [name, system] of Object.entries(systems)) {
      const prepared = await prepare(system, folder, progress);
      const setup = isOwn(system) ? { ...prepared, options: { ...prepared.options, library } } : prepared;
      const group = new Group({ name, setup, topology, network: loopback, worker, node, signal });
      const possible = options.loads.filter((load) => load !== "request" || hasRequests(system));
      rows.push(...(await countCalls(group, { ...options, loads: possible })));
    }
    return rows;
  });
}

async function countCalls(group: Group, { loads: chosen, count, progress }: CallsOptions): Promise<CallsRow[]> {
  const system = group.plan.name;
  try {
    await group.start();
    const rows: CallsRow[] = [];
    for (const load of chosen) {
      progress(`${load}: ${system}`);
      const { action, roles } = loads[load];
      const run = () => group.order(0, "run", { action, count, gapMs }, 2 * count * gapMs);
      // The first run opens the connections, and lets the startup gossip settle.
      await run();
      await group.orderAll("begin");
      await run();
      const counted = await group.orderAll<Counted>("end");
      for (const [role, places] of Object.entries<readonly number[]>(roles)) {
        rows.push(
          rowOf(
            system,
            role,
            places.map((place) => counted[place]!),
            count,
          ),
        );
      }
    }
    return rows;
  } finally {
    await group.end();
  }
}

function rowOf(system: string, role: string, processes: readonly Counted[], count: number): CallsRow {
  const each = (total: number) => Number((total / processes.length / count).toFixed(3));
  const all = processes.flatMap(({ calls }) => calls);
  const byName = new Map<string, number>();
  for (const [name, calls] of all) byName.set(name, (byName.get(name) ?? 0) + calls);
  const calls = Math.round(each(sum([...byName.values()])));
  const goal = (system === "hearsay" ? goals[role] : undefined) ?? null;
  return {
    system,
    role,
    calls,
    functions: Math.round(all.filter(([, calls]) => calls >= 0.9 * count).length / processes.length),
    writes: each(sum(processes.map(({ writes }) => writes))),
    wakeUps: each(sum(processes.map(({ wakeUps }) => wakeUps))),
    goal,
    met: goal === null ? null : calls <= goal,
    listing: [...byName]
      .map(([name, total]) => [name, each(total)] as const)
      .filter(([, calls]) => calls > 0)
      .sort(([a], [b]) => (a < b ? -1 : 1)),
  };
}

/** Formats the rows as a table. */
export function callsTable(rows: readonly CallsRow[]): string {
  return columns(
    ["role", "system", "calls", "functions", "writes", "wake-ups", "goal", ""],
    rows.map(({ role, system, calls, functions, writes, wakeUps, goal, met }) => [
      ...[role, system, calls, functions, writes.toFixed(1), wakeUps.toFixed(1)].map(String),
      goal === null ? "" : `≤ ${goal}`,
      met === null ? "" : met ? "met" : "MISSED",
    ]),
  );
}

/** A line for each file, the busiest first, with its functions that have at least `callsMin` calls. */
export function callsListing({ system, role, listing }: CallsRow, callsMin: number): string {
  const files = new Map<string, { calls: number; functions: string[] }>();
  for (const [name, calls] of listing) {
    const [file, ...words] = name.split(" ") as [string, ...string[]];
    const entry = files.get(file) ?? { calls: 0, functions: [] };
    files.set(file, entry);
    entry.calls += calls;
    if (calls >= callsMin) entry.functions.push(`${words.join(" ")} ${Number(calls.toFixed(1)) || calls}`);
  }
  const lines = [...files]
    .filter(([, { calls }]) => calls >= callsMin)
    .sort(([, a], [, b]) => b.calls - a.calls)
    .map(([file, { calls, functions }]) => `${calls.toFixed(1).padStart(7)}  ${file}: ${functions.join(", ")}`);
  return [`${role}, ${system}`, ...lines].join("\n");
}
