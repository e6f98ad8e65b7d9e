/** Vitest compares byte arrays element by element, which would take most of a fuzzer's time. The verdict stays the same. */
import { expect } from "vitest";

const addedKey = Symbol.for("hearsay.tests.equal-bytes");

function areBytesEqual(one: unknown, other: unknown): boolean | undefined {
  if (!(one instanceof Uint8Array && other instanceof Uint8Array)) return undefined;
  return one.constructor === other.constructor && Buffer.compare(one, other) === 0;
}

// A worker runs this file again for each test file, and keeps its testers.
if (!(addedKey in globalThis)) expect.addEqualityTesters([areBytesEqual]);
Reflect.set(globalThis, addedKey, true);
