/** The steps about the classic system, with which the story begins. `frames.ts` has what each of them shows. */

/** One step. Its letter sets it apart from the numbered steps about Hearsay's own protocol. */
export interface ClassicStep {
  readonly letter: "A" | "B" | "C";
  readonly title: string;
  /** The file of this repository that does what the step shows. */
  readonly code: string;
}

/** All steps about the classic system. */
export const classicSteps: readonly ClassicStep[] = [
  { letter: "A", title: "Seeds introduce peers", code: "src/protocol/classic/registrations.ts" },
  { letter: "B", title: "The Message List", code: "src/protocol/classic/message-list.ts" },
  { letter: "C", title: "Three missed replies", code: "src/protocol/classic/neighbors.ts" },
];
