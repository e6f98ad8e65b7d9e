import { expect, test } from "vitest";
import { Registrations } from "../../../src/protocol/classic/registrations.ts";
import { seededRandom } from "../../../src/protocol/core/random.ts";
import { addressOf } from "../../support/numbered.ts";

test.each([
  ["never hangs up is an original, and is asked once", [false, true], 1],
  ["is late to hang up once still gets its renewals", [true, false, true, false, true], 5],
  ["no longer hangs up was replaced by an original", [true, false, false, true], 3],
])("a seed that %s", (_what, hangUps, expectedCount) => {
  const orders = [];
  const exchanges = { ask: (_now, order) => orders.push(order) };
  const config = { renewIntervalMs: 10_000 };
  const ownAddress = () => addressOf(2);
  const registrations = new Registrations(exchanges, config, seededRandom(1), ownAddress, () => {});
  registrations.start(0, [addressOf(1)]);
  let count = 0;
  for (; count < hangUps.length && count < orders.length; count++) {
    const now = count * config.renewIntervalMs;
    orders[count].onOutcome(now, { type: "answered" });
    orders[count].onHangUp(now, hangUps[count]);
    registrations.wake(now + config.renewIntervalMs);
  }
  expect(count).toBe(expectedCount);
});
