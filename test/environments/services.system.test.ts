import { expect, test } from "vitest";
import { Service, testFaultsDuringCalls } from "./service-scenarios.js";

testFaultsDuringCalls(10_000);

test("a peer that works off its own jobs lets its event loop turn between them", async () => {
  expect(await (await Service.start()).order<number>("workAlone", 100)).toBeGreaterThanOrEqual(99);
});
