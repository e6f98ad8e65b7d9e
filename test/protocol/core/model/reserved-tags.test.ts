/** What the table of reserved tags promises for each of its rows. */
import { expect, test } from "vitest";
import { ownTags } from "../../../../src/peer/api/membership/peer-filter.ts";
import { applicationTags, reservedTags } from "../../../../src/protocol/core/model/reserved-tags.ts";

test.each(Object.values(reservedTags))("an application can neither set nor see the tag %s", (name) => {
  expect(() => ownTags({ [name]: "true" })).toThrow(`the tag ${name} is reserved`);
  expect(applicationTags({ tags: { role: "api", [name]: "true" } })).toEqual({ role: "api" });
});

test("options travel in the tags that released peers read", () => {
  expect(ownTags({ role: "api" })).toEqual({ role: "api" });
  expect(ownTags({}, true, 1_500.2, "cache-0", "a")).toEqual({
    "hearsay.observer": "true",
    "hearsay.maxPauseMs": "1501",
    "hearsay.stableName": "cache-0",
    "hearsay.zoneName": "a",
  });
});

test.each(["hearsay.zone", "hearsay.tasks", "hearsay.isDraining"])("the tag %s is the application's own", (name) => {
  expect(applicationTags({ tags: ownTags({ [name]: "x" }, true) })).toEqual({ [name]: "x" });
});
