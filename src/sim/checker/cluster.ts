/** The interface of a back end: the simulator, or real processes. */
import type { History } from "./history.js";
import type { Command } from "./host.js";
import type { Entry } from "./lines.js";
import type { Outage } from "./plan.js";
import type { Disk } from "./queues/disk.js";

/** Runs the processes of one plan, which are numbered from 1 in the order of their start. */
export interface Cluster {
  readonly history: History;
  /** Milliseconds since the start. */
  readonly now: number;
  /** Appends to the history in the name of a process, or with 0 of the checker. */
  record(process: number, entry: Entry): void;
  /** Starts a process, and records `spawned`. */
  spawn(slot: number, volume: number): void;
  /** The command waits while the process starts, computes or is frozen. */
  sendCommand(process: number, command: Command): void;
  kill(process: number): void;
  /** The queue's file on a volume. Each slot has one with its number. */
  diskOf(volume: number): Disk;
  /** Replaces the outages that are in effect. */
  setOutages(outages: readonly Outage[]): void;
  /** Lets time pass, and brings the history up to date. */
  advance(forMs: number): Promise<void>;
}
