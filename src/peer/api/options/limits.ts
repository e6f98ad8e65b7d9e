/** Checks the options that are counts or timeouts. */
import { HearsayError } from "../errors.ts";

/** Returns a `timeoutMs`. @throws HearsayError `bad-option` unless it is above 0 */
export function timeLimit(timeoutMs: number): number {
  // Programs without types may pass a string, which `now + timeoutMs` would concatenate.
  if (timeoutMs > 0) return Number(timeoutMs);
  throw new HearsayError("bad-option", `timeoutMs must be a number above 0, not ${timeoutMs}`);
}

/** Returns a count. @throws HearsayError `bad-option` unless it is an integer from 1 */
export function checkedCount(name: string, value: number): number {
  if (Number.isInteger(value) && value >= 1) return value;
  throw new HearsayError("bad-option", `${name} must be an integer of at least 1, not ${value}`);
}

/** Like {@link checkedCount}, but it also accepts `Infinity`. */
export function limit(name: string, value: number): number {
  return value === Number.POSITIVE_INFINITY ? value : checkedCount(name, value);
}
