/**
 * The fragment of the page's address: `#4` is step 4, and `#4.15` is that step after a click on peer 15. `#B` is step B
 * about the classic system, and `#B.2` is that step two frames later.
 */
import { type ClassicStep, classicSteps } from "./classic/steps.ts";
import { steps } from "./steps.ts";

/** Where the reader is. */
export interface Place {
  /** Number of the step, from 1. The one after the last of `steps` is the end of the story. */
  readonly step: number;
  /** The choices made in this step so far: numbers of peers, or of answers from 1. */
  readonly choices: readonly number[];
}

/** The place that an address names. Ignores impossible choices, and all that follow them. */
export function placeOf(fragment: string): Place {
  const [step = 1, ...wanted] = fragment.slice(1).split(".").map(Number);
  if (!(Number.isInteger(step) && step >= 1 && step <= steps.length + 1)) return { step: 1, choices: [] };
  const { acts, scenario } = steps[step - 1] ?? { acts: [], scenario: { peers: 0 } };
  const choices: number[] = [];
  for (const [index, { answers, marked, isOnly }] of acts.entries()) {
    const choice = wanted[index] ?? 0;
    const isPossible = isOnly ? choice === marked : choice >= 1 && choice <= (answers?.length ?? scenario.peers);
    if (!Number.isInteger(choice) || !isPossible) break;
    choices.push(choice);
  }
  return { step, choices };
}

/** The place among the steps about the classic system, which come first. Undefined for a numbered step. */
export function classicPlaceOf(fragment: string): { readonly step: ClassicStep; readonly frame: number } | undefined {
  const [name = "", frame = ""] = fragment.slice(1).split(".");
  if (name === String(placeOf(fragment).step)) return undefined;
  const step = classicSteps.find(({ letter }) => letter === name);
  if (step === undefined) return { step: classicSteps[0]!, frame: 0 };
  return { step, frame: /^\d+$/.test(frame) ? Number(frame) : 0 };
}

/** The address fragment of a place. */
export function fragmentOf({ step, choices }: Place): string {
  return `#${[step, ...choices].join(".")}`;
}
