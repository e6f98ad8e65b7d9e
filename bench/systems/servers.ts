/** Private Redis and PostgreSQL servers on loopback, without TLS. */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { chownSync, existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { delimiter, join, resolve } from "node:path";
import { startRedisServer } from "../../tools/redis-server.ts";
import { freePorts } from "../harness/ports.ts";
import { killWithParent } from "../harness/watchdog.ts";
import { BenchError } from "../harness/workspace.ts";

/** A server that accepts connections. */
export interface Server {
  readonly pid: number;
  readonly port: number;
  /** BullMQ's option of that name. */
  readonly connection: object;
  /** Stops it, and deletes its files. */
  stop(): Promise<void>;
}

const host = "127.0.0.1";

/**
 * Starts Redis in a new folder under `parent`. Without `appendfsync`, it writes no file.
 *
 * @throws BenchError if it exits
 */
export function startRedis(parent: string, appendfsync?: "everysec" | "always"): Promise<Server> {
  return startServer("redis-server", parent, async (folder, port) => {
    const flags = appendfsync === undefined ? [] : ["--appendonly", "yes", "--appendfsync", appendfsync];
    const { child } = await startRedisServer({ folder, port, flags }, killWithParent).catch((error: Error) => {
      throw new BenchError(error.message);
    });
    return { child, connection: { host, port } };
  });
}

/** The folder that has `initdb` and `postgres`: the given one, or else one in PATH or from Debian's package. */
export function findPostgres(folder: string | undefined): string | undefined {
  const debian = "/usr/lib/postgresql";
  const packaged = existsSync(debian) ? readdirSync(debian).map((version) => join(debian, version, "bin")) : [];
  const candidates = folder === undefined ? [...(process.env.PATH ?? "").split(delimiter), ...packaged] : [folder];
  return candidates.find((one) => ["initdb", "postgres"].every((program) => existsSync(join(one, program))));
}

/** Starts PostgreSQL with its default durability, in a new folder under `parent`. @throws BenchError if it exits */
export function startPostgres(parent: string, programs: string): Promise<Server> {
  return startServer("postgres", parent, async (folder, port) => {
    // PostgreSQL refuses to run as root.
    const idOf = (flag: string): number => Number(execFileSync("id", [flag, "nobody"], { encoding: "utf8" }));
    const owner = process.getuid?.() === 0 ? { uid: idOf("-u"), gid: idOf("-g") } : undefined;
    if (owner !== undefined) chownSync(folder, owner.uid, owner.gid);
    const options = { ...owner, cwd: folder, env: { PATH: process.env.PATH, LC_ALL: "C" } };
    const [user, password] = ["bench", randomUUID()];
    writeFileSync(join(folder, "password"), password, { mode: 0o644 });
    const access = ["--username", user, "--pwfile", "password", "--auth", "scram-sha-256"];
    execFileSync(resolve(programs, "initdb"), ["-D", "data", "-E", "UTF8", "--no-sync", ...access], options);
    const child = spawn(resolve(programs, "postgres"), ["-D", "data", "-h", host, "-p", `${port}`, "-k", ""], options);
    killWithParent(child);
    await untilAccepting(child);
    return { child, connection: { host, port, user, password, database: "postgres", migrate: true } };
  });
}

async function startServer(
  name: string,
  parent: string,
  launch: (folder: string, port: number) => Promise<{ child: ChildProcess; connection: object }>,
): Promise<Server> {
  const [port] = (await freePorts(1)) as [number];
  const folder = mkdtempSync(resolve(parent, `hearsay-bench-${name}-`));
  try {
    const { child, connection } = await launch(folder, port);
    const stop = async (): Promise<void> => {
      if (child.kill("SIGINT")) await once(child, "exit");
      rmSync(folder, { recursive: true });
    };
    return { pid: child.pid!, port, connection, stop };
  } catch (error) {
    rmSync(folder, { recursive: true });
    throw error;
  }
}

function untilAccepting(child: ChildProcess): Promise<void> {
  return new Promise((resolve, reject) => {
    let log = "";
    const read = (chunk: Buffer): void => {
      log = log.slice(-2_000) + chunk;
      if (/ready to accept connections/i.test(log)) resolve();
    };
    child.stdout!.on("data", read);
    child.stderr!.on("data", read);
    child.once("error", reject).once("close", () => reject(new BenchError(`postgres did not start:\n${log.trim()}`)));
  });
}
