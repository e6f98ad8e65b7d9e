/** The interface of a back end: the simulator, or real processes. */
import type { History } from "./history.ts";
import type { Command } from "./host.ts";
import type { Entry } from "./lines.ts";
import type { DiskFault, Outage } from "./plan.ts";

/** Carries out the steps of a plan that concern disks. */
export interface DiskFaults {
  /** Copies the data directory on the volume that a slot has mounted, for a later fault `stale` of that slot. */
  backUp(slot: number, volume: number): void;
  /** Changes the data directory on a volume before the slot's next process starts. */
  inject(fault: DiskFault, slot: number, volume: number, randomSeed: number): void;
}

/** Runs the processes of one plan, which are numbered from 1 in the order of their start. */
export interface Cluster {
  readonly history: History;
  /** Milliseconds since the start. */
  readonly now: number;
  /** Only a back end whose processes have disks has this. */
  readonly diskFaults?: DiskFaults;
  /** Appends a line to the history. `process` is the number of a process, or 0 for the checker itself. */
  record(process: number, entry: Entry): void;
  /** Starts a process, and records `spawned`. */
  spawn(slot: number, volume: number): void;
  /** The command waits while the process starts, computes or is frozen. */
  sendCommand(process: number, command: Command): void;
  kill(process: number): void;
  /** Replaces the outages that are in effect. */
  setOutages(outages: readonly Outage[]): void;
  /** Lets time pass, and brings the history up to date. */
  advance(forMs: number): Promise<void>;
}
