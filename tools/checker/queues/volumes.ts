/** Which processes have used which file. */
import { type History, isBefore, type ProcessRecord } from "../common/history.js";

/** The number of the volume that a process has mounted. */
export function volumeOf({ spawned }: ProcessRecord): number {
  return spawned.volume ?? spawned.slot;
}

/** The other replicas that have used the file of a process, in the order of their start. */
export function sharersOf({ processes }: History, process: ProcessRecord): ProcessRecord[] {
  return processes.filter((one) => one !== process && one.slot.store === "file" && volumeOf(one) === volumeOf(process));
}

/** Whether the file was damaged or replaced after the end of this process. A power loss spares what was synced. */
export function isDamaged({ ending }: ProcessRecord): boolean {
  return ending?.disk !== undefined && ending.disk !== "power-loss";
}

/** Whether no process has used the file after this one, although the run went on. */
export function isDeletedWith(history: History, process: ProcessRecord): boolean {
  return (
    isBefore(process.ending, history.phases.shutdown) &&
    !sharersOf(history, process).some(({ exited }) => isBefore(process.exited, exited))
  );
}

/** The volumes that have been used by this time, and that are in use or will be again. */
export function volumesAt({ processes }: History, atMs: number): number[] {
  const users = processes.filter(({ slot }) => slot.store === "file");
  const used = users.filter(({ spawned }) => spawned.at <= atMs).map(volumeOf);
  return users.filter((one) => used.includes(volumeOf(one)) && (one.exited?.at ?? atMs) >= atMs).map(volumeOf);
}

/** The pairs of processes that have had one volume at the same time. The second has started later. */
export function takeoversOf(history: History): (readonly [ProcessRecord, ProcessRecord])[] {
  return history.processes
    .filter(({ slot }) => slot.store === "file" && slot.volume !== undefined)
    .flatMap((second) =>
      sharersOf(history, second)
        .filter(({ spawned, exited }) => isBefore(spawned, second.spawned) && isBefore(second.spawned, exited))
        .map((first) => [first, second] as const),
    );
}
