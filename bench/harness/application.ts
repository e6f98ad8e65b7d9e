/** Application processes that run named commands, and the machines that they run on. */
import { type ChildProcess, fork } from "node:child_process";
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import type { PeerOptions } from "../../src/runtime/peer-options.ts";
import { allKilled, order } from "../children.ts";
import { freePorts } from "./ports.ts";
import { workerEnvironment } from "./workspace.ts";

/** A process whose program answers each message `{ command, ...plan }` with one message. */
export class Application {
  readonly child: ChildProcess;

  /** @param signal - kills the process */
  constructor(program: URL, execArgv: readonly string[], signal: AbortSignal) {
    signal.throwIfAborted();
    this.child = fork(program, {
      execArgv: [...execArgv],
      env: workerEnvironment(),
      stdio: ["ignore", "pipe", "inherit", "ipc"],
    });
    const kill = (): void => void this.kill();
    signal.addEventListener("abort", kill);
    this.child.once("exit", () => signal.removeEventListener("abort", kill));
  }

  /** Runs one command at a time. @throws BenchError as a rejection, if the process ends */
  run<Result>(command: string, plan: object = {}): Promise<Result> {
    return order(this.child, { command, ...plan }, `a process that was running "${command}"`);
  }

  kill(): Promise<void> {
    return allKilled([this.child], "SIGKILL");
  }
}

/** The options of peers that each have their own data directory, and form a network with a secret on loopback. */
export async function machinesIn(folder: string, count: number): Promise<PeerOptions[]> {
  const peers = (await freePorts(count)).map((port) => `127.0.0.1:${port}`);
  const shared = { network: "bench", secret: randomBytes(32).toString("base64url"), peers };
  return peers.map((listen, index) => ({ ...shared, listen, dataDir: join(folder, `machine-${index}`) }));
}
