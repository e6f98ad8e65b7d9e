/** Rejects unknown options and values. They are probably misspelled, and would have no effect. */
import { HearsayError } from "../errors.ts";
import { nearestName } from "./nearest-name.ts";

/** A table of all the option names of a type, so that the compiler reports a name that it lacks. */
export type Known<Options> = { readonly [Name in keyof Required<Options>]: true };

/**
 * @param known - its keys are the valid names
 * @param path - where nested options are, such as `config.links`
 * @throws HearsayError `bad-option` if `options` is not an object, or has an unknown name
 */
export function checkNames(options: object, known: object, path?: string): void {
  if (typeof options !== "object" || options === null) {
    const given = options === null ? "null" : typeof options;
    throw new HearsayError("bad-option", `${path ?? "options"} must be an object, not ${given}`);
  }
  for (const name in options) if (!Object.hasOwn(known, name)) throw unknownOption(name, Object.keys(known), path);
}

/**
 * Like {@link checkNames}, for a value that need not be options, and is checked only if it is a plain object. For
 * example, a method that is used as a callback gets indexes, arrays and events in place of its options.
 */
export function checkPlainNames(value: unknown, known: object, path?: string): void {
  if (isPlainObject(value)) checkNames(value, known, path);
}

/** {@link checkPlainNames} for a method that rejects instead of throwing. Returns the promise of `run` itself. */
export function withCheckedNames<Result>(value: unknown, known: object, run: () => Promise<Result>): Promise<Result> {
  try {
    checkPlainNames(value, known);
  } catch (error) {
    return Promise.reject(error);
  }
  return run();
}

/** Checks the names in the option `config` at every depth. @throws HearsayError `bad-option` */
export function checkTunables(config: object | undefined, defaults: object, path = "config"): void {
  if (config === undefined) return;
  checkNames(config, defaults, path);
  for (const [name, standard] of Object.entries(defaults)) {
    if (typeof standard === "object") checkTunables(Reflect.get(config, name), standard, `${path}.${name}`);
  }
}

/** Returns the given value. @throws HearsayError `bad-option` if it is not a known one */
export function choice<const Value>(name: string, given: Value, known: readonly Value[]): Value {
  if (known.includes(given)) return given;
  throw new HearsayError("bad-option", `${name} must be one of ${known.join(", ")}; not ${JSON.stringify(given)}`);
}

function unknownOption(name: string, known: readonly string[], path: string | undefined): HearsayError {
  const nearest = nearestName(name, known);
  const guess = nearest === undefined ? "" : ` (did you mean ${nearest}?)`;
  const place = path === undefined ? name : `${path}.${name}`;
  return new HearsayError("bad-option", `there is no option ${place}${guess}; there are ${known.join(", ") || "none"}`);
}

/** Also true for objects of another realm, such as the sandbox of a test runner. */
function isPlainObject(value: unknown): value is object {
  if (typeof value !== "object" || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}
