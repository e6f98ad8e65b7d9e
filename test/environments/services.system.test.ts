import { expect, test } from "vitest";
import { Service, testFaultsDuringCalls } from "./service-scenarios.ts";

testFaultsDuringCalls(10_000);

test("a peer that runs its own jobs yields to the event loop between them", async () => {
  expect(await (await Service.start()).order<number>("workAlone", 100)).toBeGreaterThanOrEqual(99);
});
