/** Warns of unknown options where throwing would break programs, because earlier releases ignored such options. */
import { warnOnce } from "./process-warning.js";

/** All option names of a type. The compiler keeps such a table complete. */
export type OptionNames<Options> = { readonly [Name in keyof Required<Options>]: true };

type Warn = (message: string) => void;

/** Bounds the warnings, because a program may pass data in place of options, with new keys in each call. */
const reportedMax = 1_000;
const reportedTo = new WeakMap<Warn, Set<string>>();
const warnProcess: Warn = (message) => warnOnce(message, "HearsayWarning", "HEARSAY_UNKNOWN_OPTION");

/**
 * Warns once per method and unknown option. Methods that are new to the API use `checkNames`, which throws.
 *
 * @param options - only plain objects are checked: a method that is used as a callback gets indexes, arrays and events
 * @param warn - the destination. Default: a process warning
 */
export function warnOfUnknown(call: string, options: unknown, known: object, warn: Warn = warnProcess): void {
  if (!isPlainObject(options)) return;
  for (const name in options) {
    if (Object.hasOwn(known, name) || options[name] === undefined) continue;
    const names = Object.keys(known).join(", ");
    const hint = names === "" ? "it takes no options" : `valid options: ${names}`;
    const message = `${call} ignores the unknown option ${JSON.stringify(name)}; ${hint}`;
    const reported = reportedTo.get(warn) ?? new Set<string>();
    if (reported.has(message) || reported.size >= reportedMax) continue;
    reportedTo.set(warn, reported.add(message));
    warn(message);
  }
}

/** Also true for objects of another realm, such as the sandbox of a test runner. */
function isPlainObject(value: unknown): value is Record<string, unknown> {
  if (typeof value !== "object" || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === null || Object.getPrototypeOf(prototype) === null;
}
