/** Parsers for the flags of the benchmarks. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { InvalidArgumentError, Option } from "commander";

/** Parses a list of known names, and returns them in the order of `known`. */
export function someOf<Name extends string>(what: string, known: readonly Name[]): (text: string) => Name[] {
  return (text) => {
    const names = text.split(",");
    const unknown = names.find((name) => !known.some((one) => one === name));
    if (unknown !== undefined) throw new InvalidArgumentError(`${what} are ${known.join(", ")}.`);
    return known.filter((name) => names.includes(name));
  };
}

/** Accepts the folder of a built checkout or an installed package. */
export function buildFolder(text: string): string {
  if (existsSync(join(text, "lib/index.js"))) return text;
  throw new InvalidArgumentError("It has no lib/index.js. Run npm run build there.");
}

/** Parses a JSON object. */
export function jsonObject(text: string): object {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw new InvalidArgumentError(`It is no JSON: ${(error as Error).message}.`);
  }
  if (typeof value === "object" && value !== null && !Array.isArray(value)) return value;
  throw new InvalidArgumentError("It must be a JSON object.");
}

/** Parses a list of integers in an inclusive range. */
export function integers(min: number, max: number): (text: string) => number[] {
  return (text) => text.split(",").map(integer(min, max));
}

/** Parses an integer in an inclusive range. */
export function integer(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (/^\d+$/.test(text) && value >= min && value <= max) return value;
    throw new InvalidArgumentError(`From ${min} to ${max}.`);
  };
}

/** The flag `--node`, which accepts a working Node.js binary. */
export function nodeOption(): Option {
  return new Option("--node <file>", "the Node.js binary of the measured processes")
    .default(process.execPath, "this one")
    .argParser((file: string) => {
      const { stdout } = spawnSync(file, ["--version"], { encoding: "utf8", timeout: 10_000 });
      if (/^v\d+\./.test(stdout ?? "")) return file;
      throw new InvalidArgumentError("It is not a Node.js binary.");
    });
}
