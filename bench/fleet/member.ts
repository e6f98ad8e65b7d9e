/** One process of a fleet, as the benchmark sees it: sends commands to `worker.mjs`, and keeps its history. */

import { type ChildProcess, fork } from "node:child_process";
import { allKilled, ended } from "../children.ts";
import { machineMs } from "../clock.ts";
import { killWithParent } from "../harness/watchdog.ts";
import { workerEnvironment } from "../harness/workspace.ts";
import { type Call, type Counts, emptyHistory, type History } from "./history.ts";

interface Report {
  readonly counts: Counts;
  readonly calls: readonly Call[];
  readonly deliveries: readonly [id: number, at: number][];
}

type Said = { readonly number: number; readonly result: never } | { readonly death: History["deaths"][number] };

/** Delivery is not guaranteed to a process that is starting or ending. This margin is far above the normal latency. */
export const readingMarginMs = 1_000;

/** A running worker. A command to one that has ended never resolves, so each wait needs a timeout. */
export class Member {
  readonly history: History;
  readonly child: ChildProcess;
  /** False once the process has been told to end. */
  isRunning = true;
  readonly #answers = new Map<number, (result: never) => void>();
  #orders = 0;

  /** @param fail - called if the process ends unexpectedly */
  constructor(index: number, execPath: string, execArgv: string[], fail: (why: string) => void) {
    this.history = emptyHistory(index);
    const worker = new URL("./worker.mjs", import.meta.url);
    this.child = fork(worker, {
      env: workerEnvironment(),
      execPath,
      execArgv,
      stdio: ["ignore", "ignore", "inherit", "ipc"],
    });
    this.child.on("error", ({ message }) => this.isRunning && fail(`process ${index}: ${message}`));
    this.child.once("exit", (code, signal) => {
      if (this.isRunning) fail(`process ${index} has ended with ${code ?? signal}`);
      this.isRunning = false;
    });
    this.child.on("message", (said: Said) => {
      if ("death" in said) this.history.deaths.push(said.death);
      else {
        this.#answers.get(said.number)?.(said.result);
        this.#answers.delete(said.number);
      }
    });
  }

  /** Resolves with the result of one of the worker's `orders`. */
  order<Result = void>(order: string, value?: unknown): Promise<Result> {
    const number = this.#orders++;
    // Sending fails only if the process has ended, which its exit reports.
    this.child.send({ number, order, value }, () => {});
    return new Promise((resolve) => this.#answers.set(number, resolve));
  }

  /** Connects, and waits until `atLeast` processes are known. */
  async join(atLeast: number): Promise<void> {
    const { id, present = [] } = await this.order<{ id?: string; present?: string[] }>("join", atLeast);
    Object.assign(this.history, { id, present });
  }

  /** Begins its share of the load. */
  load(readingFrom: number): void {
    this.history.reading = { from: readingFrom, to: Infinity };
    void this.order("load", machineMs());
  }

  /** Brings the history up to date. */
  async collect(at: number): Promise<void> {
    this.#record(at, await this.order<Report>("report"));
  }

  /** Ends its load, and drains its client. The process stays until {@link end}. */
  async drain(): Promise<void> {
    const at = this.#noteEnd("drain");
    const { reports, error } = await this.order<{ reports: Report[]; error?: string }>("drain");
    for (const report of reports) this.#record(at, report);
    this.history.drainError = error;
  }

  /** Kills or freezes the process. */
  signal(signal: "SIGKILL" | "SIGSTOP"): void {
    this.#noteEnd("signal");
    this.isRunning = false;
    // A running worker ends when its channel closes. A frozen one can't.
    if (signal === "SIGSTOP") killWithParent(this.child);
    this.child.kill(signal);
  }

  /** Ends the process, even if it is frozen. With `gently`, it gets time to write a profile. */
  async end(gently: boolean): Promise<void> {
    const { child } = this;
    this.isRunning = false;
    await (gently ? ended(child) : allKilled([child], "SIGKILL"));
  }

  #noteEnd(ending: "drain" | "signal"): number {
    const endedAt = machineMs();
    const reading = { ...this.history.reading, to: endedAt - readingMarginMs };
    Object.assign(this.history, { reading, endedAt, ending });
    return endedAt;
  }

  #record(at: number, { counts, calls, deliveries }: Report): void {
    const { history } = this;
    history.samples.push({ at, counts });
    for (const call of calls) history.calls.push(call);
    for (const [id, arrivedAt] of deliveries) {
      if (!history.arrivals.has(id)) history.arrivals.set(id, arrivedAt);
    }
  }
}
