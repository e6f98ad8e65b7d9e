/** Which processes have used which data directory, and what has happened to it. */

import { type History, isBefore, type LineOf, type ProcessRecord } from "../common/history.ts";
import type { Plan, Slot } from "../common/plan.ts";
import { foundersMin } from "./draw-contacts.ts";

/** Whether the processes of a slot have a data directory. A bystander has one only to stray with it. */
export function mountsDirectory({ store, isForeign, volume }: Slot): boolean {
  return store === "directory" || isForeign === true || volume !== undefined;
}

/**
 * Beside a directory, replicas in memory don't count as copies, and they can't succeed it. So some of them get directories,
 * if too few of those stay.
 */
export function withEnoughDirectories<Drawn extends Plan>(plan: Drawn): Drawn {
  if (plan.slots.every(({ store }) => store !== "directory")) return plan;
  const stays = (slot: number): boolean => !plan.steps.some((step) => step.do === "retire" && step.slot === slot);
  const directories = plan.slots.filter(({ store }, slot) => store === "directory" && stays(slot)).length;
  let missing = Math.max(plan.queue!.copies, ...plan.slots.map(({ queue }) => queue?.copies ?? 0)) - directories;
  const slots = plan.slots.map((slot, number) =>
    slot.store === "memory" && stays(number) && missing-- > 0 ? { ...slot, store: "directory" } : slot,
  );
  return { ...plan, slots };
}

/** The number of the volume that a process has mounted. */
export function volumeOf({ spawned }: ProcessRecord): number {
  return spawned.volume ?? spawned.slot;
}

/** The other replicas that have used the directory of a process, in the order of their start. */
export function sharersOf({ processes }: History, process: ProcessRecord): ProcessRecord[] {
  return processes.filter(
    (one) => one !== process && one.slot.store === "directory" && volumeOf(one) === volumeOf(process),
  );
}

/** Whether the directory was damaged or replaced after the end of this process. A power loss spares what was synced. */
export function isDamaged({ ending }: ProcessRecord): boolean {
  return ending?.disk !== undefined && ending.disk !== "power-loss" && ending.disk !== "zero-filled";
}

/** Whether no process has used the directory after this one, although the run went on. */
export function isDeletedWith(history: History, process: ProcessRecord): boolean {
  return (
    isBefore(process.ending, history.phases.shutdown) &&
    !sharersOf(history, process).some(({ exited }) => isBefore(process.exited, exited))
  );
}

/** The volumes that have been used by this time, and that are in use or will be again. */
export function volumesAt({ processes }: History, atMs: number): number[] {
  const users = processes.filter(({ slot }) => slot.store === "directory");
  const used = users.filter(({ spawned }) => spawned.at <= atMs).map(volumeOf);
  return users.filter((one) => used.includes(volumeOf(one)) && (one.exited?.at ?? atMs) >= atMs).map(volumeOf);
}

/** Whether the queue always needs a majority: all replicas are directories, and two or more confirm each call. */
export function needsMajority({ plan: { slots, queue } }: Pick<History, "plan">): boolean {
  return slots.every(
    (slot) => slot.store === undefined || (slot.store === "directory" && (slot.queue ?? queue!).copies > 1),
  );
}

/**
 * Whether majorities have protected every call, so that nothing is excused. They can't after an operator's recovery, or
 * if a voter has forgotten calls without noticing, as after a restore. Nor can they if enough disks were wiped to look
 * like a new deployment. Any other disk may be lost, because the queue then waits.
 */
export function isProtected(history: History): boolean {
  if (!needsMajority(history) || recoveryOf(history) !== undefined) return false;
  const { plan, processes } = history;
  const damaged = processes.filter((one) => one.slot.store !== undefined && isDamaged(one));
  if (damaged.some(({ ending }) => ending!.disk !== "wiped")) return false;
  const wiped = damaged.map(({ spawned }) => spawned.slot);
  const founders = (slot: number): readonly number[] =>
    plan.slots[slot]!.peers ?? [...plan.slots.keys()].slice(0, plan.contacts);
  const isFounder = (slot: number): boolean =>
    founders(slot).every((one) => wiped.includes(one) || !plan.slots[one]!.store);
  return plan.seeds === 0 ? !wiped.some(isFounder) : new Set(wiped).size < foundersMin;
}

/** The end of the operator's recovery, if the queue has needed one. */
export function recoveryOf({ calls }: History): LineOf<"settled"> | undefined {
  return calls.values().find(({ plan, settled }) => plan.kind === "recover" && settled?.code === "resolved")?.settled;
}
