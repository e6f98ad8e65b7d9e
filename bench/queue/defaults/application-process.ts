/** A process of the application, as the benchmark sees it. */

import type { ChildProcess } from "node:child_process";
import { readdirSync, readlinkSync } from "node:fs";
import { ended, nextMessage } from "../../children.ts";
import { unlessGone } from "../../fleet/proc.ts";
import { killWithParent } from "../../harness/watchdog.ts";
import type { Commands } from "./program/application.ts";

/** Enough to close a large queue and to write a large profile. */
const exitTimeoutMs = 60_000;

/** An application process, which runs one command at a time. */
export class ApplicationProcess {
  /** Resolves when its BullMQ objects are ready. */
  readonly ready: Promise<unknown>;
  readonly #child: ChildProcess;

  constructor(child: ChildProcess) {
    this.#child = child;
    // A failed send or an abort ends in an exit, which is reported.
    child.on("error", () => {});
    killWithParent(child);
    this.ready = this.#reply();
  }

  get pid(): number {
    return this.#child.pid!;
  }

  /** Whether it is the holder of its data directory. */
  get hasQueueFiles(): boolean {
    const folder = `/proc/${this.pid}/fd`;
    const paths = readdirSync(folder).flatMap((fd) => unlessGone(() => readlinkSync(`${folder}/${fd}`)) ?? []);
    return paths.some((path) => /\.(?:queue|raft)$/.test(path));
  }

  /** Runs a command. @throws BenchError if the process ends, as it does when a command fails */
  call<Name extends keyof Commands>(command: Name, ...args: Parameters<Commands[Name]>): ReturnType<Commands[Name]> {
    this.#child.send({ command, args });
    return this.#reply() as ReturnType<Commands[Name]>;
  }

  /** Lets the process close its objects and exit, and kills it if it hangs. @returns its exit code or signal */
  async stop(): Promise<number | string> {
    await ended(this.#child, exitTimeoutMs);
    return this.#child.exitCode ?? this.#child.signalCode!;
  }

  async #reply(): Promise<unknown> {
    return (await nextMessage<{ result?: unknown }>(this.#child, "a process of the application")).result;
  }
}
