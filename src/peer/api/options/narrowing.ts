/**
 * Refuses a missing value in an option or argument that narrows a call.
 *
 * A failed lookup, a misspelled field and an unset variable all give `undefined` or `null`. If such a value counted as
 * "left out", a call for one peer, topic, key or version would apply to all of them. So only a caller that really leaves
 * the option out gets the widest meaning. The types of these options have no `| undefined`.
 */
import { HearsayError, type HearsayErrorCode } from "../errors.ts";

/** The options that narrow a call, each with what the call applies to without it, such as `{ to: "all peers" }`. */
export type Narrowing<Options> = { readonly [Name in keyof Options & string]?: string };

/**
 * Options that are not an object are left to the check of their names.
 *
 * @param path - where nested options are, such as `where`
 * @throws HearsayError `bad-option` if a narrowing option is present, and is `undefined` or `null`
 */
export function checkNarrowing<Options>(options: Options, narrowing: NoInfer<Narrowing<Options>>, path?: string): void {
  if (typeof options !== "object" || options === null) return;
  for (const name in narrowing) {
    if (!(name in options)) continue;
    const value: unknown = Reflect.get(options, name);
    if (value !== undefined && value !== null) continue;
    const place = path === undefined ? name : `${path}.${name}`;
    throw missingValueError(place, value, `leave the option out for ${Reflect.get(narrowing, name)}`);
  }
}

/**
 * The error for a narrowing option or argument without a value.
 *
 * @param step - how to ask for the widest meaning on purpose, such as `pass "*" for all topics`
 * @param code - the code that other invalid values of this argument get
 */
export function missingValueError(
  name: string,
  value: null | undefined,
  step: string,
  code: HearsayErrorCode = "bad-option",
): HearsayError {
  return new HearsayError(code, `${name} is ${value}: give it a value, or ${step}`);
}
