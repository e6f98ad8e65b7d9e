/**
 * Encodes a scenario as the fragment of a URL: `#run=('peers':200,'steps':!(…)~)`.
 *
 * The fragment is JSON with all values that differ from the defaults. URLs do not allow some of JSON's characters, so
 * other characters replace them.
 */
import type { Scenario } from "./model.ts";
import { scenarioDefaults } from "./parts.ts";

/**
 * Characters of JSON, and their replacements. A replacement character inside a string is written as `%` and its code.
 */
export const stands: readonly (readonly [json: string, fragment: string])[] = [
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

function escaped(character: string): string {
  return `%${character.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0")}`;
}
