/** Runs the processes of an application with a data directory, and reads their log. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect } from "vitest";
import type { Machine } from "../peer/net/namespaces/machines.ts";
import { killedAtEnd, tempFolder } from "../support/cleanup.ts";
import { until } from "../support/patience.ts";

export const memberProgram = fileURLToPath(new URL("member.mjs", import.meta.url));

/** `setsid` gives `unshare` and its child a process group, by which both can be killed. */
const inOwnPidNamespace = ["setsid", "unshare", "--pid", "--fork", "--kill-child", "--mount-proc"];

export interface Role {
  readonly adds?: boolean;
  readonly works?: boolean;
  /** The process adds a backlog, and each of its jobs blocks the event loop for this long. */
  readonly blockMs?: number;
  /** A copy of `memberProgram` that imports another release. */
  readonly program?: string;
  /** The process first adds a job that is not due before the test ends. */
  readonly parks?: boolean;
  /** Whether the process also uses a BullMQ queue in the same way. */
  readonly usesBullmq?: boolean;
  /** The name of its queue, if that is not `mail`. */
  readonly queue?: string;
  /** The time between two of its jobs. */
  readonly pauseMs?: number;
  /** The entry of the last release that it runs. */
  readonly release?: string | undefined;
  readonly options?: object;
  /** The container in which the process runs, with its own PID namespace. */
  readonly container?: Machine;
}

export class Application {
  readonly folder = tempFolder();
  readonly dataDir = join(this.folder, "data");
  readonly #log = join(this.folder, "log");
  readonly #killed = new Set<string>();
  #count = 0;

  constructor() {
    writeFileSync(this.#log, "");
  }

  setupOf({ container, options, ...role }: Role) {
    return {
      name: `p${++this.#count}`,
      log: this.#log,
      ...role,
      options: { dataDir: this.dataDir, ...options },
    };
  }

  start(role: Role) {
    const setup = this.setupOf(role);
    const { name } = setup;
    const args = [role.program ?? memberProgram, JSON.stringify(setup)];
    const child: ChildProcess =
      role.container?.start(...inOwnPidNamespace, process.execPath, ...args) ??
      killedAtEnd(spawn(process.execPath, args, { stdio: ["ignore", "inherit", "inherit"] }));
    // Listening from the start would hide a crash from `killedAtEnd`.
    const exited = async () =>
      (child.exitCode ?? child.signalCode) === null ? once(child, "exit") : [child.exitCode, child.signalCode];
    const count = (what: string) => this.lines(what).filter((line) => line.name === name).length;
    return {
      name,
      child,
      get exited() {
        return exited();
      },
      started: async () => {
        await until(() => count("started") > 0, `the start of ${name}`);
        return this.lines("started").find((line) => line.name === name)!.value;
      },
      /** Waits until the process has added, or run, ten more jobs. */
      goesOn: (what: "added" | "ran") => {
        const goal = count(what) + 10;
        return until(
          () => count(what) >= goal,
          () => `${name} has ${what} more jobs: ${this.troubles()}`,
        );
      },
      kill: async () => {
        this.markKilled(name);
        child.kill("SIGKILL");
        expect(await exited(), `the end of ${name}`).toEqual([null, "SIGKILL"]);
        // A child that `unshare` has only just forked has not yet arranged to die with it.
        if (role.container !== undefined) killGroup(child.pid!);
      },
      stop: async () => {
        child.kill("SIGTERM");
        expect(await exited()).toEqual([0, null]);
      },
    };
  }

  markKilled(name: string): void {
    this.#killed.add(name);
  }

  lines(wanted: string) {
    return readFileSync(this.#log, "utf8")
      .split("\n")
      .slice(0, -1)
      .flatMap((line) => {
        const [what, name, ...rest] = line.split(" ");
        return what === wanted ? { name: name!, value: rest.join(" ") } : [];
      });
  }

  troubles(): string[] {
    return [...this.lines("failed"), ...this.lines("storage")].map(({ value }) => value);
  }

  /** The id of the peer that has the lock. */
  holder(): string {
    const folder = readdirSync(this.dataDir).includes("hearsay.lock") ? "hearsay.lock" : "holder";
    return readdirSync(join(this.dataDir, folder))[0]!.split(/[.-]/)[1]!;
  }

  /** Waits until all accepted jobs have run. Only those of a killed worker may run twice. @returns their number */
  async expectAllRun(): Promise<number> {
    const added = this.lines("added").map(({ value }) => value);
    const missing = () => {
      const ran = new Set(this.lines("ran").map(({ value }) => value));
      return added.filter((job) => !ran.has(job));
    };
    await until(
      () => missing().length === 0,
      () => `the runs of ${missing().slice(0, 10)}`,
    );
    const lastRunner = new Map<string, string>();
    const repeated = [];
    for (const { name, value } of this.lines("ran")) {
      if (lastRunner.has(value) && !this.#killed.has(lastRunner.get(value)!)) repeated.push(value);
      lastRunner.set(value, name);
    }
    expect(repeated).toEqual([]);
    return added.length;
  }
}

function killGroup(leader: number): void {
  try {
    process.kill(-leader, "SIGKILL");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}

export type Member = ReturnType<Application["start"]>;
