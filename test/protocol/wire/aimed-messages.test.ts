import * as fc from "fast-check";
import { expect, test } from "vitest";
import { idOf } from "../../support/numbered.ts";
import { aimed } from "./aimed-messages.ts";
import { messageOfEachType, plain } from "./native-messages.ts";

test("the messages that tests send to real peers name no other machine", async () => {
  const names = { victim: { id: idOf(1), epoch: 1 }, friend: idOf(2) };
  const addresses = [];
  for (const [choice, message] of (await fc.sample(messageOfEachType, 3)).flat().entries()) {
    JSON.stringify(plain(aimed(message, choice, names)), (name, value) => {
      if (name === "address" || name === "classic") addresses.push(...[value].flat());
      return value;
    });
  }
  expect(addresses.length).toBeGreaterThan(0);
  expect(addresses.filter((address) => !address.startsWith("127.0.0.1:"))).toEqual([]);
});
