import { expect, test } from "vitest";
import { redactedMessage } from "../../../src/peer/observe/error-details.ts";

test("a message that is cut inside a URL's password shows none of it", () => {
  const head = `${"x".repeat(980)} redis://ann:`;
  expect(redactedMessage(`${head}opensesame@db/0`, {})).toBe(`${head}***@db/`);
});
