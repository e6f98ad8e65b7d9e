/** What a publisher remembers of the topics that took a tree. */
import { expect, test } from "vitest";
import { TreeTopics } from "../../../src/core/fanout/tree-topics.js";
import { exact, TopicSet } from "../../../src/core/topics/topic-set.js";

/** One member for each subscription. The topics of a member without one are unknown. */
function among(...subscriptions) {
  const sets = subscriptions.map((topic) => topic && new TopicSet([{ role: "subscribes", topic, value: exact }]));
  const members = { records: () => sets.map((_set, id) => ({ id, epoch: 1 })) };
  return new TreeTopics({ members, topics: { of: (id) => sets[id] } });
}

test("each topic is returned once", () => {
  const topics = among("a");
  topics.add(["a", "b"]);
  topics.add(["a"]);
  expect([topics.take(), topics.take()]).toEqual([["a", "b"], undefined]);
});

test("a new topic for each message takes bounded memory, and displaces no subscriber's topic", () => {
  const topics = among("user/3", "user/*", "unused", undefined);
  for (let user = 0; user < 10_000; user++) topics.add([`user/${user}`]);
  const kept = topics.take();
  expect(kept).toContain("user/3");
  expect(kept.length).toBeLessThanOrEqual(256 + 2);
});
