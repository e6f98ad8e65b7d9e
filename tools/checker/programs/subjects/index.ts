/** The subjects of the workload `programs`. */
import type { Subject } from "../subject.ts";
import { drains } from "./drains.ts";
import { elections } from "./elections.ts";
import { messages } from "./messages.ts";
import { requests } from "./requests.ts";
import { shards } from "./shards.ts";

/** A value of `--subject`. */
export type SubjectName = "messages" | "requests" | "drains" | "elections" | "shards";

/** The subjects by name. */
export const subjects: Readonly<Record<SubjectName, Subject>> = { messages, requests, drains, elections, shards };

/** Their names, in the order in which they run. */
export const subjectNames = Object.keys(subjects) as readonly SubjectName[];

/** Whether a user's word names a subject. */
export function isSubjectName(name: string): name is SubjectName {
  return Object.hasOwn(subjects, name);
}
