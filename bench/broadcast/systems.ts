/**
 * The measured systems: Hearsay, a bare tree of sockets as lower limit, and the alternatives for Node.js. Each runs as
 * a program of its own.
 */
import { spawn } from "node:child_process";
import { existsSync, statSync } from "node:fs";
import { createRequire } from "node:module";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";

/** Names of the systems, in the order of measuring. */
export const systemNames = [
  "hearsay",
  "hearsay-secret",
  "bare-tree",
  "nats",
  "nats-tls",
  "redis",
  "gossipsub",
  "gossipsub-fast",
] as const;

/** The name of a system. */
export type SystemName = (typeof systemNames)[number];

/** How to run a system. */
export interface System {
  readonly name: SystemName;
  readonly program: string;
  readonly args: readonly string[];
  /** Path of the Node.js that runs the system. */
  readonly runtime: string;
  /** Most deliveries under way at full speed. More would not speed up a slow system, but take minutes to finish. */
  readonly underWayMax: number;
}

/** Oldest version of Node.js that js-libp2p supports. */
const rivalsNeed = 22;
const installLimitMs = 300_000;

/** Folder of the rivals. They have their own lock file, because the project itself does not need them. */
const rivalsDir = fileURLToPath(new URL("../rivals/", import.meta.url));

/** The system with this name. Rivals must be installed first: see {@link installRivals}. */
export function system(name: SystemName): System {
  const fast = { runtime: process.execPath, underWayMax: Number.POSITIVE_INFINITY };
  if (!isRival(name)) {
    const [program, ...args] = name === "hearsay-secret" ? ["hearsay", "secret"] : [name];
    return { name, program: fileURLToPath(new URL(`./${program}.mjs`, import.meta.url)), args, ...fast };
  }
  if (name in servers) return { name, program: `${rivalsDir}broker.mjs`, args: [name], ...fast };
  const args = [name === "gossipsub" ? "defaults" : "fast"];
  return { name, program: `${rivalsDir}gossipsub.mjs`, args, runtime: rivalsRuntime(), underWayMax: 1_024 };
}

/** Server programs of the brokers. */
const servers: { readonly [Name in SystemName]?: string } = {
  nats: "nats-server",
  "nats-tls": "nats-server",
  redis: "redis-server",
};

/** Whether a system must be installed first. */
export function isRival(name: SystemName): boolean {
  return name.startsWith("gossipsub") || name in servers;
}

/** The server program of a system, if this machine does not have it. The benchmark does not install brokers. */
export function missingProgram(name: SystemName): string | undefined {
  const program = servers[name];
  if (program === undefined) return undefined;
  const folders = (process.env.PATH ?? "").split(delimiter);
  return folders.some((folder) => existsSync(join(folder, program))) ? undefined : program;
}

/** Installs the rivals from their lock file, if necessary. Throws if npm fails, or takes more than five minutes. */
export async function installRivals(progress: (line: string) => void): Promise<void> {
  if (isInstalled()) return;
  progress("installing js-libp2p and others into bench/rivals (about 160 MB; --no-rivals does without)");
  const flags = ["ci", "--prefix", rivalsDir, "--ignore-scripts", "--no-audit", "--no-fund"];
  const isNewEnough = major(process.version) >= rivalsNeed;
  const npm = spawn("npm", [...flags, ...(isNewEnough ? ["--omit=optional"] : [])], {
    stdio: ["ignore", "ignore", "pipe"],
    signal: AbortSignal.timeout(installLimitMs),
  });
  let complaint = "";
  npm.stderr.setEncoding("utf8").on("data", (text: string) => {
    complaint = (complaint + text).slice(-2_000);
  });
  const code = await new Promise((resolve, reject) => npm.once("error", reject).once("close", resolve)).catch(
    (error: unknown) => {
      complaint += String(error);
    },
  );
  if (code === 0 && isInstalled()) return;
  throw new Error(`the rivals can't be installed; --no-rivals measures without them. npm says:\n${complaint.trim()}`);
}

/** npm copies the lock file when it has finished. */
function isInstalled(): boolean {
  const done = `${rivalsDir}node_modules/.package-lock.json`;
  if (!existsSync(done) || statSync(done).mtimeMs < statSync(`${rivalsDir}package-lock.json`).mtimeMs) return false;
  return existsSync(rivalsRuntime());
}

/** This Node.js if it is new enough, otherwise the one that is installed with the rivals. */
function rivalsRuntime(): string {
  if (major(process.version) >= rivalsNeed) return process.execPath;
  const name = `node-${process.platform}-${process.arch}`;
  try {
    return createRequire(`${rivalsDir}package.json`).resolve(`${name}/bin/node`);
  } catch {
    return `${rivalsDir}node_modules/${name}/bin/node`;
  }
}

function major(version: string): number {
  return Number.parseInt(version.slice(1), 10);
}
