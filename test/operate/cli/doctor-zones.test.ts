import { expect, test } from "vitest";
import { reportZoneMajorities } from "../../../src/operate/cli/commands/doctor/zones.ts";

/** Each queue has one letter per voter, which names its zone. `-` has no zone, and `?` is missing. */
function warningsFor(...queues: string[]): string[] {
  const peers = [..."abc-"].map((letter) => ({ address: letter, zone: letter === "-" ? undefined : letter }));
  // Another process may run at the last address of a missing voter.
  const voterOf = (letter: string) => ({ address: letter === "?" ? "a" : letter, isPresent: letter !== "?" });
  const statuses = queues.map((letters) => ({ name: letters, voting: { voters: [...letters].map(voterOf) } }));
  const texts: string[] = [];
  reportZoneMajorities({ peers: () => peers }, statuses, { warning: (_check, { text }) => texts.push(text) });
  return texts;
}

test("doctor accepts voters of which no zone has more than half, and a single one", () => {
  expect(warningsFor("abc", "aabbc", "ab", "---", "a--", "ab?", "a")).toEqual([]);
});

test("doctor warns once for each zone that has a majority of some queues' voters", () => {
  expect(warningsFor("abc", "baa", "aaa", "bb-")).toEqual([
    'the zone "a" has a majority of the voters of the queue "baa" and 1 more, so losing that zone can stop them',
    'the zone "b" has a majority of the voters of the queue "bb-", so losing that zone can stop it',
  ]);
});
