import { expect, test } from "vitest";
import { errorCharactersMax } from "../../../../src/durable/queue/model/records.ts";
import { messageOf } from "../../../../src/durable/queue/worker/thrown.ts";

test("a long error is truncated into a copy, so that the full message can be freed", () => {
  // No WeakRef can watch a string. But a slice would keep half of the last character, which the copy replaces.
  const head = "x".repeat(errorCharactersMax - 4);
  expect(messageOf(new Error(`${head}😀 and more`))).toBe(`${head}\ufffd...`);
});
