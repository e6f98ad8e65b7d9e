/** The subjects of the workload `programs`. */
import type { Subject } from "../subject.js";
import { drains } from "./drains.js";
import { elections } from "./elections.js";
import { messages } from "./messages.js";
import { requests } from "./requests.js";
import { shards } from "./shards.js";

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
