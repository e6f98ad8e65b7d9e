/** Checks the option `stableName`. */
import { tagTextMaxBytes } from "../../../protocol/core/model/record.ts";
import { HearsayError } from "../errors.ts";

/** Whether a value is a valid stable name. */
export function isStableName(name: unknown): name is string {
  if (typeof name !== "string" || name === "" || /\p{Surrogate}/u.test(name)) return false;
  return new TextEncoder().encode(name).length <= tagTextMaxBytes;
}

/** @throws HearsayError `bad-option` for an invalid name */
export function checkStableName(name: string): void {
  if (isStableName(name)) return;
  throw new HearsayError("bad-option", `stableName must be a name with 1 to ${tagTextMaxBytes} bytes of UTF-8`);
}
