/** Warns about failing jobs that nothing listens for. Without this, a bug in a handler would print nothing at all. */
import type { ExtensionHooks } from "../../api/extension.js";
import type { Group } from "./group.js";

/** A single crash may be a deployment or a lost machine. From this many on, the job itself is the likely cause. */
export const repeatedCrashes = 2;

/**
 * An outage can fail every job of every queue. So within one time window, each queue prints one warning of each kind,
 * and a peer prints at most five.
 */
const windowMs = 60_000;
const warningsMax = 5;

interface Window {
  readonly endAt: number;
  readonly subjects: Set<string>;
  /** The warnings that were dropped since the last printed one. */
  omitted: number;
}

const windows = new WeakMap<ExtensionHooks, Window>();

/**
 * Prints a warning, unless some process listens to the queue's events, or the rate limit is exhausted.
 *
 * @param describe - called only if the warning is printed, because hiding a payload in an error is expensive
 * @returns whether it was printed
 */
export function warnOfUnheard(group: Group, kind: "failure" | "crash", describe: () => string): boolean {
  const { hooks, members, queue, schedule } = group;
  if (members.some(({ listens }) => listens)) return false;
  let window = windows.get(hooks);
  if (window === undefined || window.endAt <= schedule.now) {
    window = { endAt: schedule.now + windowMs, subjects: new Set(), omitted: window?.omitted ?? 0 };
    windows.set(hooks, window);
  }
  const subject = `${kind} ${queue}`;
  if (window.subjects.has(subject) || window.subjects.size >= warningsMax) {
    window.omitted++;
    return false;
  }
  window.subjects.add(subject);
  hooks.warn(describe() + (window.omitted === 0 ? "" : ` (${window.omitted} more since the last such warning)`));
  window.omitted = 0;
  return true;
}

/** Like {@link warnOfUnheard}, for what the event `attempt-failed` reports. A logger listens for that event too. */
export function warnOfUnheardAttempt(group: Group, kind: "failure" | "crash", message: string): void {
  if (group.hooks.hasListener("attempt-failed")) return;
  const remedy = 'To see every failure, give createPeer a logger, or listen with peer.on("attempt-failed")';
  warnOfUnheard(group, kind, () => `${message}. ${remedy}`);
}
