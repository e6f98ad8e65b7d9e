/** A program is a list of calls. It is drawn before it runs, and is plain JSON. */
import type { Place, Side } from "../side.ts";
import type { Draw } from "./draw.ts";
import { type CallKind, callKinds } from "./table.ts";

type Kinds = typeof callKinds;

/** A call's name and its arguments. */
export type Call = { [Name in keyof Kinds]: readonly [Name, ReturnType<Kinds[Name]["draw"]>] }[keyof Kinds];

/** Every program has the kinds of calls with at least this weight. */
const essentialWeight = 6;

/** Draws a program. It lacks a third of the other kinds of calls, so that the remaining ones get further. */
export function drawProgram(draw: Draw, steps: number): Call[] {
  const kinds = Object.entries(callKinds).filter(([, { weight }]) => !draw.oneIn(3) || weight >= essentialWeight);
  const urn = kinds.flatMap((entry) => Array.from({ length: Math.round(20 * entry[1].weight) }, () => entry));
  return Array.from({ length: steps }, () => {
    const [name, kind] = draw.pick(urn);
    return [name, kind.draw(draw)] as Call;
  });
}

/** The place of the job on which a call acts, if it acts on one. */
export function placeOf([, args]: Call): Place | undefined {
  return "job" in args ? args.job : undefined;
}

/** Makes a call on one side. @returns its result, or the code and the message of its error */
export function perform(side: Side, call: Call): Promise<unknown> {
  const kind: CallKind<unknown> = callKinds[call[0]];
  const place = placeOf(call);
  // BullMQ changes the options that it is given.
  return kind
    .run(side, structuredClone(call[1]), (place && side.jobAt(place))!)
    .catch(({ code, message }) => ({ code, message }));
}
