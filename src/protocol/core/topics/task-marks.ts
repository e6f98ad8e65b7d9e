/**
 * The marks with which a process takes part in elections. `api/membership/election.ts` sets them.
 *
 * Specification: docs/internals/protocol/topics.md, "Marks".
 */
import { idOfText } from "../anti-entropy/digest-index.ts";
import type { TopicEntry } from "../model/message.ts";

const phasePrefix = "\u0001hearsay/elect/";
const candidacyPrefix = "\u0001hearsay/task/";
const hashLength = 32;
/** A name may be as long as a topic, so it is cut to fit behind the prefix and its hash. */
const nameMaxBytes = 200;

/** The lowest phase mark of a process that runs the task. */
export const runningMark = 4;

/** The topic whose value is a process's phase in an election. */
export function phaseTopicOf(name: string): string {
  return phasePrefix + idOfText(name);
}

/** The topic that says that a process asks for a task, and what the task is called. */
export function candidacyTopicOf(name: string): string {
  const { read } = new TextEncoder().encodeInto(name, new Uint8Array(nameMaxBytes));
  return candidacyPrefix + idOfText(name) + (read < name.length ? `${name.slice(0, read)}…` : name);
}

/** Whether an entry may be one of these marks. */
export function isTaskMark({ role, topic }: TopicEntry): boolean {
  return role === "works" && (topic.startsWith(phasePrefix) || topic.startsWith(candidacyPrefix));
}

/** What one process says about its elections. Tasks are identified by the hashes of their names. */
export class TaskMarks {
  /** The names of the tasks that the process asks for. */
  readonly names = new Map<string, string>();
  readonly running = new Set<string>();

  /** Applies an entry for which {@link isTaskMark} is true. */
  apply({ topic, value }: TopicEntry): void {
    if (topic.startsWith(phasePrefix)) {
      this.running[value >= runningMark ? "add" : "delete"](topic.slice(phasePrefix.length));
      return;
    }
    const hash = topic.slice(candidacyPrefix.length, candidacyPrefix.length + hashLength);
    if (value === 0) this.names.delete(hash);
    else this.names.set(hash, topic.slice(candidacyPrefix.length + hashLength));
  }
}
