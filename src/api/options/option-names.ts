/** Rejects unknown options and values. They are probably misspelled, and would have no effect. */
import { HearsayError } from "../errors.js";

/** @throws HearsayError `bad-option` if `options` is not an object, or has an unknown name */
export function checkNames(options: object, known: Readonly<Record<string, true>>): void {
  if (typeof options !== "object" || options === null) {
    throw new HearsayError("bad-option", `options must be an object, not ${typeof options}`);
  }
  for (const name in options) {
    if (known[name] === true) continue;
    throw new HearsayError("bad-option", `there is no option ${name}; there are ${Object.keys(known).join(", ")}`);
  }
}

/** Returns the given value. @throws HearsayError `bad-option` if it is not a known one */
export function choice<const Value>(name: string, given: Value, known: readonly Value[]): Value {
  if (known.includes(given)) return given;
  throw new HearsayError("bad-option", `${name} must be one of ${known.join(", ")}; not ${JSON.stringify(given)}`);
}

/** A table of all the option names of a type, so that the compiler reports a name that it lacks. */
export type Known<Options> = { readonly [Name in keyof Required<Options>]: true };
