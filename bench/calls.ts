/**
 * Counts the work for one message and for one request: JavaScript calls (those inside Node.js too), distinct functions,
 * writes and wake-ups. Unlike times, these counts hardly depend on what else the machine does.
 */
import { type ChildProcess, fork, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { missingProgram } from "./broadcast/systems.js";
import { ended } from "./ending.js";
import { prepare, type Setup } from "./everyday/systems.js";
import { freePorts } from "./everyday/turn.js";
import { columns } from "./figures.js";

/** What the first process does in each load, and which processes are counted. `idle` shows what upkeep adds. */
const loads = {
  message: { action: "publish", roles: { publisher: [0], reader: [1, 2, 3, 4, 5, 6, 7] } },
  request: { action: "request", roles: { caller: [0], responder: [1] } },
  bystander: { action: "publishToOne", roles: { "publisher to one": [0], bystander: [2, 3, 4, 5, 6, 7] } },
  idle: { action: undefined, roles: { idle: [0, 1, 2, 3, 4, 5, 6, 7] } },
} as const;

export type CallLoad = keyof typeof loads;
export const callLoads = Object.keys(loads) as CallLoad[];

const peers = 8;
/** 40 a second: so far apart that no two share a batch or a write. */
const gapMs = 25;
const goals: Readonly<Record<string, number>> = { publisher: 750, reader: 200 };
/** A turn that takes this much longer than its load hangs. */
const restMaxMs = 120_000;

/** Options of the benchmark. */
export interface CallsOptions {
  readonly loads: readonly CallLoad[];
  /** Messages or requests that are counted. As many go before them. */
  readonly count: number;
  /** The folder of a built checkout. */
  readonly build: string;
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
export async function benchCalls(options: CallsOptions): Promise<CallsRow[]> {
  if (process.platform !== "linux") throw new Error("this benchmark needs Linux: it reads the writes from /proc");
  const folder = mkdtempSync(join(tmpdir(), "hearsay-bench-"));
  try {
    const own = await prepare("hearsay", folder, options.progress);
    // `dist` has a file for each module, so the listing can name them.
    const library = pathToFileURL(resolve(options.build, "dist/index.js")).href;
    const rows = await turn("hearsay", { client: "./hearsay.mjs", options: { ...own.options, library } }, options);
    if (!options.rivals) return rows;
    if (missingProgram("nats") !== undefined) {
      options.progress("nats is left out: nats-server is not in PATH (Debian: apt install nats-server)");
      return rows;
    }
    const nats = { ...(await prepare("nats", folder, options.progress)), client: "../rivals/calls-nats.mjs" };
    return [...rows, ...(await turn("nats", nats, options))];
  } finally {
    rmSync(folder, { recursive: true });
  }
}

async function turn(system: string, setup: Setup, { loads: chosen, count, progress }: CallsOptions) {
  const [serverPort, ...ports] = (await freePorts(peers + 1)) as [number, ...number[]];
  const [program, ...words] = setup.server?.(serverPort) ?? [];
  const servers = program === undefined ? [] : [spawn(program, words, { stdio: "ignore" })];
  const env = { ...process.env, HEARSAY_SECRET: undefined };
  const workers = ports.map(() => fork(new URL("./calls/worker.mjs", import.meta.url), { env, execArgv: [] }));
  const failure = new AbortController();
  const limit = setTimeout(() => failure.abort("the turn hangs"), 2 * chosen.length * count * gapMs + restMaxMs);
  for (const child of [...workers, ...servers]) {
    child.once("exit", (code, signal) =>
      failure.abort(`${child.spawnargs.join(" ")} has ended with ${code ?? signal}`),
    );
  }
  const ask = async (worker: ChildProcess, order: string, value?: unknown): Promise<Counted> => {
    worker.send({ order, value });
    return (await once(worker, "message", { signal: failure.signal }))[0].result;
  };
  const askAll = (order: string) => Promise.all(workers.map((worker) => ask(worker, order)));
  try {
    const job = { client: setup.client, options: setup.options, serverPort, ports };
    // The others join through the first one.
    await ask(workers[0]!, "connect", { ...job, place: 0 });
    await Promise.all(workers.slice(1).map((worker, i) => ask(worker, "connect", { ...job, place: i + 1 })));
    await askAll("ready");
    const rows: CallsRow[] = [];
    for (const load of chosen) {
      progress(`${load}: ${system}`);
      const { action, roles } = loads[load];
      const run = () => ask(workers[0]!, "run", { action, count, gapMs });
      // The first run builds the links, and lets the news of the start settle.
      await run();
      await askAll("begin");
      await run();
      const counted = await askAll("end");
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
    clearTimeout(limit);
    await Promise.all(workers.map(ended));
    for (const server of servers) server.kill();
    await Promise.all(servers.map(ended));
  }
}

function rowOf(system: string, role: string, processes: readonly Counted[], count: number): CallsRow {
  const each = (total: number) => Number((total / processes.length / count).toFixed(3));
  const sum = (values: readonly number[]) => values.reduce((all, value) => all + value, 0);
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

/** A line for each file, the busiest first, with its functions that have at least so many calls. */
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
