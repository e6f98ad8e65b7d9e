/** Turns what a user gives to `hearsay keys set` into the JSON that is stored. */
import { decoderFor } from "../../../../peer/net/platform/text-file.ts";
import { Failure, orUsageFailure, usageFailure } from "../../failure.ts";
import { checkJson } from "../queue/export-fields.ts";

const remedy = "To store it as a string, pass --text";

/** The text of standard input. Throws if it is not UTF-8, or UTF-16 with a byte order mark. */
export function decodedText(bytes: Uint8Array): string {
  return new TextDecoder(decoderFor(bytes).encoding, { fatal: true }).decode(bytes);
}

/**
 * A value as `keys.set` would store it. Nothing is guessed: `red` is refused, because the same rule would make `007` a
 * string and `7` a number.
 */
export function storedJson(text: string): string {
  orUsageFailure("cannot store the value", () => checkJson("it", text, 2 * text.length + 2));
  try {
    return JSON.stringify(JSON.parse(text, refuseLossyNumber));
  } catch (error) {
    if (error instanceof Failure) throw error;
    if (error instanceof RangeError) throw usageFailure("the value is nested too deeply for this runtime's stack");
    throw usageFailure(`the value is not valid JSON. ${remedy}`);
  }
}

/** A long ID would be stored with other digits, and a number beyond the range as `null`. */
function refuseLossyNumber(_key: string, value: unknown, { source = "" }: { source?: string } = {}): unknown {
  const isChanged = (): boolean => !Number.isSafeInteger(value) && /^-?\d+$/.test(source) && String(value) !== source;
  if (typeof value === "number" && (!Number.isFinite(value) || isChanged()))
    throw usageFailure(`JavaScript can't hold the number ${source.slice(0, 40)} exactly. Put it in double quotes`);
  return value;
}
