/**
 * Encodes a scenario as the fragment of a URL: `#run=('peers':200,'steps':!(…)~)`.
 *
 * The fragment is JSON with all values that differ from the defaults. URLs do not allow some of JSON's characters, so
 * other characters replace them.
 */
import { jsonExcess } from "../../api/options/json-limits.js";
import { scenarioJsonLimits, scenarioMaxBytes } from "./checks.js";
import { type Scenario, type ScenarioParts, scenario, scenarioDefaults } from "./scenario.js";

/**
 * Characters of JSON, and their replacements. A replacement character inside a string is written as `%` and its code.
 */
const stands: readonly (readonly [json: string, fragment: string])[] = [
  ['"', "'"],
  ["{", "("],
  ["}", ")"],
  ["[", "!"],
  ["]", "~"],
  [":", ":"],
  [",", ","],
];

/** The fragment of a scenario, without `#`. */
export function scenarioFragment(whole: Scenario): string {
  const parts: Record<string, unknown> = {};
  for (const [name, value] of Object.entries(whole)) {
    const standard = scenarioDefaults[name as keyof Scenario];
    if (JSON.stringify(value) !== JSON.stringify(standard)) parts[name] = value;
  }
  let text = encodeURIComponent(JSON.stringify(parts)).replace(/['()!~]/g, escaped);
  for (const [json, fragment] of stands) text = text.replaceAll(escaped(json), fragment);
  return `run=${text}`;
}

/** Decodes a fragment, with or without `#`. Throws a RangeError if it has no valid scenario. */
export function scenarioOfFragment(fragment: string): Scenario {
  const match = /^#?run=(.+)$/s.exec(fragment);
  if (match === null) throw new RangeError("the address holds no scenario");
  let text = match[1]!;
  if (text.length > scenarioMaxBytes)
    throw new RangeError(`the scenario in the address has more than ${scenarioMaxBytes} characters`);
  for (const [json, stand] of stands) text = text.replaceAll(stand, json);
  const written = unlessGarbled(() => decodeURIComponent(text));
  const excess = jsonExcess(written, scenarioJsonLimits);
  if (excess !== undefined) throw new RangeError(`the scenario in the address ${excess}`);
  const parts: unknown = unlessGarbled(() => JSON.parse(written));
  if (!isObject(parts)) throw new RangeError("the address holds no scenario");
  // `scenario` spreads these over their defaults, which would turn a string or an array into numbered fields.
  for (const name of ["network", "workload"]) {
    if (!isObject(Reflect.get(parts, name) ?? {})) throw new RangeError(`${name} in the address must be an object`);
  }
  try {
    return scenario(parts as ScenarioParts);
  } catch (error) {
    if (error instanceof RangeError) throw error;
    throw new RangeError("the scenario in the address is not one", { cause: error });
  }
}

function isObject(value: unknown): value is object {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

function unlessGarbled<Result>(read: () => Result): Result {
  try {
    return read();
  } catch {
    throw new RangeError("the scenario in the address is garbled, or cut off");
  }
}

function escaped(character: string): string {
  return `%${character.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`;
}
