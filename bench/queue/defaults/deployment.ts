/**
 * The application on one backend: its installation, its server or data directory, and its processes.
 *
 * The application is unchanged, and its workers take one job at a time. On Hearsay, its processes load
 * `hearsay/bullmq/register`, and `NODE_OPTIONS` reaches them. Each rival is a single server on loopback, without TLS.
 * Under root, PostgreSQL runs as `nobody`, who must be able to reach `--postgres` and `--dir`.
 */

import { spawn } from "node:child_process";
import { setMaxListeners } from "node:events";
import { mkdirSync, mkdtempSync, symlinkSync } from "node:fs";
import { createRequire } from "node:module";
import { basename, dirname, join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { buildSync } from "esbuild";
import { createSecret } from "../../../src/peer/net/security/secret.ts";
import { profileFlags } from "../../children.ts";
import { freePorts } from "../../harness/ports.ts";
import { usageOf } from "../../harness/usage.ts";
import { inWorkspace, workerEnvironment } from "../../harness/workspace.ts";
import { sum } from "../../statistics.ts";
import { type Server, startPostgres, startRedis } from "../../systems/servers.ts";
import { ownBuild } from "../../systems/setup.ts";
import { ApplicationProcess } from "./application-process.ts";
import type { Role } from "./program/application.ts";

/** Where the application keeps its jobs. `baseline` is another build of Hearsay. */
export type Backend = "hearsay" | "baseline" | "redis-everysec" | "redis-always" | "postgres";

/** What the deployments of one measurement have in common. */
export interface DeploymentOptions {
  /** Where the temporary files go. */
  readonly dir: string;
  /** The folder of the build that runs as `baseline`. */
  readonly baseline?: string;
  /** The folder of PostgreSQL's programs. */
  readonly postgres?: string | undefined;
  /** A folder for CPU profiles, which gets a subfolder for each backend and role. */
  readonly profile?: string;
  readonly progress: (line: string) => void;
}

/** Creates a deployment that has no jobs and no processes yet. Its server, if it has one, is running. */
export type Deploy = (backend: Backend) => Promise<Deployment>;

/** Runs a measurement, and then ends its deployments and deletes their files. The signal aborts on Ctrl-C. */
export function withDeployments<Result>(
  options: DeploymentOptions,
  measure: (deploy: Deploy, signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  return inWorkspace(async (workspace, signal) => {
    // Each process of each deployment listens to the signal.
    setMaxListeners(0, signal);
    const deployments: Deployment[] = [];
    const deploy: Deploy = async (backend) => {
      signal.throwIfAborted();
      const folder = mkdtempSync(join(workspace, `${backend}-`));
      install(folder, backend === "baseline" ? options.baseline! : ownBuild);
      const server = await startServerOf(backend, options);
      deployments.push(new Deployment({ ...options, backend, folder, server, signal }));
      return deployments.at(-1)!;
    };
    try {
      return await measure(deploy, signal);
    } catch (error) {
      throw signal.aborted ? signal.reason : error;
    } finally {
      await Promise.all(deployments.map((deployment) => deployment.end()));
    }
  }, options.dir);
}

interface Setup extends DeploymentOptions {
  readonly backend: Backend;
  /** Where the program is installed. */
  readonly folder: string;
  readonly server: Server | undefined;
  readonly signal: AbortSignal;
}

/** The application on one backend. Jobs survive restarts of its processes until the deployment ends. */
export class Deployment {
  readonly #setup: Setup;
  readonly #processes: ApplicationProcess[] = [];
  #ending: Promise<void> | undefined;

  constructor(setup: Setup) {
    this.#setup = setup;
  }

  get backend(): Backend {
    return this.#setup.backend;
  }

  /** Spawns a process, and resolves when its BullMQ objects are ready. */
  start(role: Role): Promise<ApplicationProcess> {
    return this.#spawn(role, {});
  }

  /** Starts each role as if on its own machine: on Hearsay, it is a replica with its own directory. */
  async startApart(roles: readonly Role[]): Promise<ApplicationProcess[]> {
    const addresses = (await freePorts(roles.length)).map((port) => `127.0.0.1:${port}`);
    const network = { HEARSAY_SECRET: createSecret(), HEARSAY_PEERS: addresses.join(",") };
    const starts = roles.map((role, index) => {
      const dataDir = join(this.#setup.folder, `data-${index}`);
      return this.#spawn(role, { ...network, HEARSAY_LISTEN: addresses[index], HEARSAY_DATA_DIR: dataDir });
    });
    return Promise.all(starts);
  }

  /** The CPU time of its running processes so far, including Redis. It misses PostgreSQL's child processes. */
  cpuMs(): number {
    const { server } = this.#setup;
    return sum([...this.#processes, ...(server ? [server] : [])].map(({ pid }) => usageOf(pid).cpuMs));
  }

  /** Stops the application's processes gracefully. */
  async stop(): Promise<void> {
    const ends = await Promise.all(this.#processes.splice(0).map((application) => application.stop()));
    for (const end of ends) if (end !== 0) this.#setup.progress(`a process on ${this.backend} has ended with ${end}`);
  }

  /** Stops the application, and then its server. */
  end(): Promise<void> {
    this.#ending ??= this.stop().then(() => this.#setup.server?.stop());
    return this.#ending;
  }

  async #spawn(role: Role, overrides: NodeJS.ProcessEnv): Promise<ApplicationProcess> {
    const { backend, folder, server, profile, signal } = this.#setup;
    const { preload, variables } = this.#backendSelection();
    const profileDir = profile && resolve(profile, backend, role.name);
    if (profileDir !== undefined) mkdirSync(profileDir, { recursive: true });
    const flags = [...(preload === undefined ? [] : ["--import", preload]), ...profileFlags(profileDir)];
    const child = spawn(process.execPath, [...flags, "application.mjs", JSON.stringify(role)], {
      cwd: folder,
      env: {
        ...workerEnvironment(),
        ...variables,
        ...overrides,
        BENCH_CONNECTION: JSON.stringify(server?.connection ?? {}),
      },
      // Stdout is reserved for the results.
      stdio: ["ignore", process.stderr, "inherit", "ipc"],
      signal,
    });
    const application = new ApplicationProcess(child);
    this.#processes.push(application);
    await application.ready;
    return application;
  }

  #backendSelection(): { preload?: string; variables?: NodeJS.ProcessEnv } {
    const { backend, folder } = this.#setup;
    if (backend === "postgres") return { preload: "./postgres.mjs" };
    if (backend !== "hearsay" && backend !== "baseline") return {};
    const [dataDir, network] = [join(folder, "data"), { HEARSAY_NETWORK: `bench-${basename(folder).toLowerCase()}` }];
    return { preload: "hearsay/bullmq/register", variables: { ...network, HEARSAY_DATA_DIR: dataDir } };
  }
}

/** Compiles the program, so that no loader slows its start, and links the build and the BullMQ that the build loads. */
function install(folder: string, build: string): void {
  const entryPoints = [join(fileURLToPath(new URL("program/", import.meta.url)), "*.ts")];
  buildSync({ entryPoints, outdir: folder, outExtension: { ".js": ".mjs" }, format: "esm", platform: "node" });
  const bullmq = dirname(createRequire(resolve(build, "package.json")).resolve("bullmq/package.json"));
  mkdirSync(join(folder, "node_modules"));
  symlinkSync(resolve(build), join(folder, "node_modules/hearsay"));
  symlinkSync(bullmq, join(folder, "node_modules/bullmq"));
}

async function startServerOf(backend: Backend, { dir, postgres }: DeploymentOptions): Promise<Server | undefined> {
  if (backend === "redis-everysec") return startRedis(dir, "everysec");
  if (backend === "redis-always") return startRedis(dir, "always");
  return backend === "postgres" ? startPostgres(dir, postgres!) : undefined;
}
