/** Keys and values for tests of shared maps. */
import type { SharedValue } from "../../../../src/peer/api/maps/shared-maps.ts";
import type { ApiWorld } from "../../../support/api/api-world.ts";

export const dayMs = 86_400_000;

/** Entries in all frames so far. */
export function sentEntries({ frames }: ApiWorld): number {
  return frames.flatMap(({ message }) => (message.type === "entries" || message.type === "copy" ? message.entries : []))
    .length;
}

/** The values as strings, by key. */
export function textsOf(values: readonly SharedValue[]): Record<string, string> {
  return Object.fromEntries(values.map((value) => [value.key, value.text()]));
}

/** Calls a function with `key 0`, `key 1` and so on. */
export function forKeys(count: number, call: (key: string, index: number) => void): void {
  for (let index = 0; index < count; index++) call(`key ${index}`, index);
}
