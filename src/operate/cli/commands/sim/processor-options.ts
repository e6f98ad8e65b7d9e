/** Parses the options of `hearsay sim` that simulate CPU time. */
import { InvalidArgumentError } from "commander";
import { checkProcessors, coresMax, type ProcessorModel, type WorkCosts } from "../../../../sim/processors/model.ts";

/** Parses `--cores`: a number, or `each`. */
export function coresValue(text: string): ProcessorModel["cores"] {
  if (text === "each") return text;
  const cores = /^\d+$/.test(text) ? Number(text) : 0;
  if (cores >= 1 && cores <= coresMax) return cores;
  throw new InvalidArgumentError(`Expected a whole number from 1 to ${coresMax}, or each.`);
}

/** Parses one `--cost`, such as `handshakeMs=8.8`, and merges it with the earlier ones. */
export function costValue(text: string, before: Partial<WorkCosts> = {}): Partial<WorkCosts> {
  const match = /^(\w+)=(\d+(?:\.\d+)?)$/.exec(text);
  if (match === null) throw new InvalidArgumentError("Expected a name and milliseconds, such as handshakeMs=8.8.");
  const costs = { ...before, [match[1]!]: Number(match[2]) };
  try {
    checkProcessors({ cores: 1, costs });
  } catch (error) {
    throw new InvalidArgumentError(`${(error as Error).message}.`);
  }
  return costs;
}
