/**
 * Lets new processes connect to a process whose jobs block its event loop.
 *
 * Joining takes a dozen round trips, and such a process has only one turn of the event loop between two jobs. With jobs
 * of a few seconds, a new API or a script would never reach it, although it may hold the files. So the busy process
 * briefly stops starting jobs when it finds an unknown process in the directory, or a process whose connection has
 * broken during a stall. A process that does not stall never pauses.
 */
import { setTimeout as sleep } from "node:timers/promises";
import type { ProcessEntry } from "./entries.ts";
import type { ProcessList } from "./processes.ts";

/** A process counts as busy for this long after a stall. */
const busyMs = 10_000;
/** Listing the directory before each of many short jobs would slow them. */
const lookIntervalMs = 100;
/** A stall of this length may break connections. Other peers tolerate shorter ones. */
const unlinkingMs = 1_000;
const joinMaxMs = 2_000;
/**
 * How long jobs stay paused after a new process has joined, so that it can make its first calls. A short script makes
 * no others.
 */
const firstCallsMs = 500;
const pollMs = 10;
/** A process that can't be reached must not keep pausing the jobs. */
const pausesMax = 3;

/** What the pauses need of their peer. */
export interface Host {
  /** Whether a process is this one, or a member of its network. */
  knows(process: string): boolean;
  /** Whether a process is this one, or is connected so that its messages need no handshake. */
  isLinkedTo(process: string): boolean;
  /**
   * Whether this process is the holder. Only the holder must pause for broken links: any other process gets no jobs
   * while it is disconnected from the holder.
   */
  isHolder(): boolean;
  connect(process: ProcessEntry): void;
}

/** The pauses of one process. */
export class Newcomers {
  readonly #list: ProcessList;
  readonly #host: Host;
  #stalledAt = Number.NEGATIVE_INFINITY;
  #lookedAt = Number.NEGATIVE_INFINITY;
  /** For each listed process, the pauses in a row in which it has not joined. */
  #pauses = new Map<string, number>();
  /** Set after a stall that may have broken links, until the directory is next listed. */
  #mayBeUnlinked = false;
  #pause: Promise<void> | undefined;

  constructor(list: ProcessList, host: Host) {
    this.#list = list;
    this.#host = host;
  }

  noteStall(forMs: number): void {
    this.#mayBeUnlinked ||= forMs >= unlinkingMs;
    this.#stalledAt = performance.now();
  }

  /** @returns what the next job must wait for, if anything. It never rejects */
  pause(): Promise<void> | undefined {
    const now = performance.now();
    if (this.#pause !== undefined || now > this.#stalledAt + busyMs || now < this.#lookedAt + lookIntervalMs)
      return this.#pause;
    this.#lookedAt = now;
    this.#pause = this.#admit().finally(() => {
      this.#pause = undefined;
    });
    return this.#pause;
  }

  #newcomers(): string[] {
    try {
      const listed = this.#list.names();
      const host = this.#host;
      this.#mayBeUnlinked &&= host.isHolder();
      const isNew = (name: string): boolean => !host.knows(name) || (this.#mayBeUnlinked && !host.isLinkedTo(name));
      const names = listed.filter((name) => isNew(name) && (this.#pauses.get(name) ?? 0) < pausesMax);
      this.#mayBeUnlinked = false;
      this.#pauses = new Map(
        listed.map((name) => [name, (this.#pauses.get(name) ?? 0) + Number(names.includes(name))]),
      );
      return names;
    } catch {
      // The next check of the directory reports the error.
      return [];
    }
  }

  async #admit(): Promise<void> {
    // These waits let the peer notice the stall that the last job has caused, and the links that have closed meanwhile.
    await sleep(0);
    await sleep(0);
    const running = await this.#list.running(this.#newcomers());
    if (running.length === 0) return;
    // This process dials the newcomers, because their own dials may have timed out and be backing off.
    for (const entry of running) this.#host.connect(entry);
    const hasJoined = ({ name }: ProcessEntry): boolean => this.#host.knows(name) && this.#host.isLinkedTo(name);
    const endsAt = performance.now() + joinMaxMs;
    while (performance.now() < endsAt && !running.every(hasJoined)) await sleep(pollMs);
    for (const { name } of running.filter(hasJoined)) this.#pauses.delete(name);
    await sleep(firstCallsMs);
  }
}
