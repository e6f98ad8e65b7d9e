import { expect, test } from "vitest";
import type { Members } from "../../../../src/protocol/core/model/members.ts";
import type { TopicEntry, TopicPage } from "../../../../src/protocol/core/model/message.ts";
import { seededRandom } from "../../../../src/protocol/core/random.ts";
import { advertisedMax, OwnTopics } from "../../../../src/protocol/core/topics/own-topics.ts";
import { exact, TopicSet } from "../../../../src/protocol/core/topics/topic-set.ts";
import { TopicTable } from "../../../../src/protocol/core/topics/topic-table.ts";
import { idOf } from "../../../support/numbered.ts";
import { seededRuns } from "../../../support/seeded.ts";

const members = { get: () => ({ epoch: 1, hasLeft: false }), isPresent: () => true } as unknown as Members;

function pageOf(peer: number, version: number, entries: readonly TopicEntry[]): TopicPage {
  const flags = { isSnapshot: version === 1, isLast: true, hasTablelessNeighbor: false };
  return { id: idOf(peer), epoch: 1, version, ...flags, entries };
}

test("endless logs are truncated, and leave capacity for small ones", () => {
  const table = new TopicTable(members);
  const entries = Array.from({ length: 4_000 }, (): TopicEntry => ({ role: "works", topic: "t", value: 1 }));
  const taken = [1, 2, 3, 4, 5, 6].map((peer) => {
    let version = 0;
    while (version < 1_000 && table.isNext(pageOf(peer, version + 1, entries))) {
      table.append(pageOf(peer, ++version, entries));
    }
    expect(table.lacks(pageOf(peer, version + 1, entries))).toBe(false);
    return version;
  });
  // 128 MiB for one, and 512 MiB for all.
  expect(taken).toEqual([331, 331, 331, 331, 3, 0]);
  expect(table.isNext(pageOf(7, 1, entries.slice(0, 100)))).toBe(true);
});

test("the log of an earlier process does not count for a later one", () => {
  const table = new TopicTable(members);
  table.append(pageOf(1, 1, []));
  expect([1, 2].map((epoch) => table.has({ id: idOf(1), epoch, version: 1 }))).toEqual([true, false]);
});

seededRuns("announced topics cover all responders, and are marked exact only if they are", 2, (randomSeed) => {
  const random = seededRandom(randomSeed);
  const own = new OwnTopics();
  const model = new Set<string>();
  const anyTopic = () => `${random.below(40_000).toString(4)}${random.below(500) === 0 ? "000*" : ""}`;
  let told = new TopicSet([]);
  for (const size of [10, 5_000, 25_000, 12_000, 17_000, 8_000, 3, 0]) {
    for (const topic of model) if (model.size > size && model.delete(topic)) own.count("answers", topic, -1, true);
    while (model.size < size) {
      const topic = anyTopic();
      if (!model.has(topic)) own.count("answers", topic, 1, true);
      model.add(topic);
    }
    const changes = own.takeChanges();
    if (changes === undefined) told = new TopicSet(own.entries());
    else told.change(changes);
    expect(own.size).toBeLessThanOrEqual(advertisedMax);
    const prefixes = [...model].filter((topic) => topic.endsWith("*")).map((topic) => topic.slice(0, -1));
    const wrong = Array.from({ length: 2_000 }, () => anyTopic().replace("*", "")).filter((topic) => {
      const value = told.match("answers", topic);
      if (model.has(topic) || prefixes.some((prefix) => topic.startsWith(prefix))) return value === 0;
      return size <= advertisedMax / 2 ? value !== 0 : value === exact;
    });
    expect(wrong).toEqual([]);
  }
});
