/** Connect requests that cross, with exchanges that the test answers by hand. */
import { expect, test } from "vitest";
import type { Exchanges } from "../../../src/protocol/classic/exchange.ts";
import { Neighbors } from "../../../src/protocol/classic/neighbors.ts";
import { classicPeerDefaults } from "../../../src/protocol/core/classic.ts";
import { seededRandom } from "../../../src/protocol/core/random.ts";
import { addressOf } from "../../support/numbered.ts";

const [own, other] = [addressOf(1), addressOf(2)];

/** A peer that has accepted `other`, and has asked it in return. */
function linked() {
  const open = new Map();
  const exchanges = {
    ask: (_now, { message, onOutcome }) => open.set(message.type, onOutcome),
    isBacklogged: () => false,
  };
  const known = { own, ownIp: "10.0.0.1", isOwn: (one) => one === own, candidates: () => [], ladderPeers: () => [] };
  const neighbors = new Neighbors(
    exchanges as unknown as Exchanges,
    classicPeerDefaults,
    seededRandom(1),
    known,
    () => {},
  );
  neighbors.requested(0, other, true);
  const steps = {
    "is refused": (now) => open.get("connect-request")(now, { type: "closed" }),
    "is asked": (now) => expect(neighbors.requested(now, other, true)).toBe(true),
    tests(now) {
      neighbors.doubted(now, other);
      neighbors.wake(now);
    },
    "is answered": (now) => open.get("liveness-request")(now, { type: "answered", roundTripMs: 1 }),
  };
  // From the second round on, its requests are later than the one that it has accepted.
  open.get("connect-request")(1, { type: "answered", roundTripMs: 1 });
  steps.tests(2);
  steps["is answered"](3);
  return { neighbors, steps };
}

test.each([
  [["is refused", "tests", "is answered"], []],
  [["is refused", "tests", "is asked", "is answered"], [other]],
  [["is asked", "is refused", "tests", "is answered"], [other]],
])("a refusal ends a link unless the other side has requested the link since: %j", (names, expected) => {
  const { neighbors, steps } = linked();
  for (const [index, name] of names.entries()) steps[name](10 + index);
  expect(neighbors.all.map(({ address }) => address)).toEqual(expected);
});
