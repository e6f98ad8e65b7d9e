/** The Bloom filter with which a publisher of `retain: false` skips most peers. It must never skip a reader. */
import { expect, onTestFinished, test, vi } from "vitest";
import { SubscriptionFilter } from "../../../../src/protocol/core/session/subscription-filter.ts";
import { TopicSet } from "../../../../src/protocol/core/topics/topic-set.ts";
import { settled, upTo } from "../fanout/streams.ts";

async function fleet() {
  const { world, publisher, reader } = await settled(20);
  for (const [index, peer] of world.peers.entries()) peer.listen(`own${index}`, () => {});
  const publish = async (topic: string) => {
    await world.run(500);
    await world.until(publisher.publish(topic, "", { retain: false }));
    await world.run(100);
  };
  await publish("own2");
  return { world, reader, publish };
}

test("a message with one reader looks up the topics of few peers", async () => {
  const { publish } = await fleet();
  const reads = vi.spyOn(SubscriptionFilter.prototype, "reads");
  onTestFinished(() => reads.mockRestore());
  await publish("own3");
  expect(new Set(reads.mock.contexts).size).toBeLessThan(4);
});

test.each([
  ["later", "later"],
  ["later/*", "later/on"],
  ["*", "any"],
])("a peer that was skipped is found when it subscribes to %s", async (pattern, topic) => {
  const { reader, publish } = await fleet();
  await publish(topic);
  const got = [];
  reader.listen(pattern, (message) => void got.push(message.topic));
  await publish(topic);
  expect(got).toEqual([topic]);
});

test("a skipped peer's new subscription is found after a snapshot has replaced its log", async () => {
  const { world, reader, publish } = await fleet();
  const outdate = vi.spyOn(TopicSet.prototype, "outdate");
  onTestFinished(() => outdate.mockRestore());
  for (const number of upTo(200)) {
    reader.answer(`question${number}`, () => "");
    await world.run(100);
  }
  expect(outdate).toHaveBeenCalled();
  const got = [];
  reader.listen("later", (message) => void got.push(message.topic));
  await publish("later");
  expect(got).toEqual(["later"]);
});
