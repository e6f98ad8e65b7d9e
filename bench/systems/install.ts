/** Installs the packages of the rivals, and finds their servers. */
import { spawn } from "node:child_process";
import { existsSync, statSync } from "node:fs";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { isThirdParty, type System, type Systems, select } from "./catalog.ts";

const installLimitMs = 300_000;

/** Folder of the rivals. They have their own lock file, because the project itself does not need them. */
const rivalsDir = fileURLToPath(new URL("../rivals/", import.meta.url));

/** Server programs of the brokers. */
const servers: { readonly [Name in System["adapter"]]?: string } = {
  nats: "nats-server",
  jetstream: "nats-server",
  redis: "redis-server",
};

/** Leaves out third-party systems unless `rivals` is set. It reports and leaves out a broker that is not installed. */
export function availableOf(systems: Systems, rivals: boolean, progress: (line: string) => void): Systems {
  return select(systems, (name, system) => {
    if (!rivals) return !isThirdParty(system);
    const missing = missingProgram(system.adapter);
    if (missing !== undefined)
      progress(`${name} is left out: ${missing} is not in PATH (Debian: apt install ${missing})`);
    return missing === undefined;
  });
}

/** The server program of a system, if this machine does not have it. The benchmark does not install brokers. */
export function missingProgram(name: System["adapter"]): string | undefined {
  const program = servers[name];
  return program === undefined || isInPath(program) ? undefined : program;
}

/** Whether a folder of `PATH` has this program. */
export function isInPath(program: string): boolean {
  return (process.env.PATH ?? "").split(delimiter).some((folder) => existsSync(join(folder, program)));
}

/** Installs the rivals from their lock file, if necessary. Throws if npm fails, or takes more than five minutes. */
export async function installRivals(progress: (line: string) => void): Promise<void> {
  if (isInstalled()) return;
  progress("installing js-libp2p and others into bench/rivals (--no-rivals does without)");
  const flags = ["ci", "--prefix", rivalsDir, "--ignore-scripts", "--no-audit", "--no-fund"];
  const npm = spawn("npm", flags, {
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
  return existsSync(done) && statSync(done).mtimeMs >= statSync(`${rivalsDir}package-lock.json`).mtimeMs;
}
