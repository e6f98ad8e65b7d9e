/** Which unknown variables count as a misspelled one of ours. */
import { expect, test } from "vitest";
import { closestVariable } from "../../src/runtime/variable-names.ts";

test.each(["ROLE", "HOME", "MODE", "NODE", "CODE", "LINE", "PHONE", "ZIP", "SIZE"])(
  "an application's own HEARSAY_%s is no misspelled HEARSAY_ZONE",
  (word) => expect(closestVariable(`HEARSAY_${word}`)).toBeUndefined(),
);

test.each(["HEARSAY_ZONES", "HEARSAY_ZON", "HEARSAY_ZOME", "HEARSAYZONE", "hearsay_zone"])(
  "%s is a misspelled HEARSAY_ZONE",
  (name) => expect(closestVariable(name)).toBe("HEARSAY_ZONE"),
);

test.each([
  ["HEARSAY_PER", "HEARSAY_PEERS"],
  ["HERSAY_SEED", "HEARSAY_SEEDS"],
  ["HEARSAY_SERCET", "HEARSAY_SECRET"],
])("a longer name may have two wrong letters: %s stands for %s", (name, meant) => {
  expect(closestVariable(name)).toBe(meant);
});
