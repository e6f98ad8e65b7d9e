/** A subscription costs what it reads. These tests count work, not time. */
import { expect, onTestFinished, test, vi } from "vitest";
import { PeerServices } from "../../../../src/peer/api/peer-services.ts";
import { TopicFilter } from "../../../../src/peer/api/subscribe/topic-filter.ts";
import { isWantedTopic } from "../../../../src/peer/api/topics/topic.ts";
import { Sequencer } from "../../../../src/protocol/core/history/sequencer.ts";
import { TopicIndex } from "../../../../src/protocol/core/history/topic-index.ts";
import { NewBatch } from "../../../../src/protocol/core/model/batch.ts";
import { seededRandom } from "../../../../src/protocol/core/random.ts";
import { sealedBatch } from "../../../../src/protocol/wire/native/batch.ts";
import { createTestNetwork } from "../../../../src/sim/test-network.ts";
import { batch } from "../../../support/numbered.ts";
import { seededRuns } from "../../../support/seeded.ts";

test("subscribing looks at the batches of its own topics only, in their order", async () => {
  const network = await createTestNetwork({ peers: 1 });
  const peer = network.peers[0]!;
  const topics = ["user/b", ...Array.from({ length: 200 }, (_, i) => `other/${i}`), "user/a"];
  for (const topic of topics) await network.until(peer.publish(topic, "x", { allowAlone: true }));
  const looks = vi.spyOn(Sequencer.prototype, "hasReleased");
  onTestFinished(() => looks.mockRestore());
  expect(["none", "user/a", "user/*"].map((topic) => peer.subscribe(topic).buffered)).toEqual([0, 1, 2]);
  expect(looks).toHaveBeenCalledTimes(3);
  expect((await peer.subscribe("user/*", { order: "any" }).next()).value?.topic).toBe("user/b");
});

test.each(["new", "past"])("each subscriber of a %s batch holds its own copy of its own topic only", async (when) => {
  const mixed = sealedBatch(
    new NewBatch(batch(1, 1, 1), [
      { topic: "other", payload: new Uint8Array(60_000) },
      { topic: "tick", payload: Uint8Array.of(7) },
    ]),
  );
  const services = new PeerServices();
  const request = {
    order: "origin",
    signal: undefined,
    since: 0,
    interest: { end() {}, async ready() {} },
    bufferMax: 9,
    bufferMaxBytes: 9,
    overflow: "error",
  } as const;
  const readers = ["tick", "tick", "t*"].map((topic) =>
    services.subscribe({ ...request, topic, filter: new TopicFilter([topic]) }, when === "past" ? [mixed] : []),
  );
  if (when === "new") services.sink.ordered(mixed, 0);
  for (const reader of readers) {
    const { seq, payload } = (await reader.next()).value!;
    expect([seq, payload[0], payload.buffer.byteLength, reader.buffered]).toEqual([2, 7, 1, 0]);
    payload.fill(0);
  }
});

seededRuns("the topic index finds the same items as a linear scan", 1, (randomSeed) => {
  const random = seededRandom(randomSeed);
  const index = new TopicIndex<string[]>();
  const items: string[][] = [];
  for (let step = 0; step < 4_000; step++) {
    if (step % 2_000 < 1_000) {
      const item = [`${random.below(3_000)}`, `${random.below(3_000)}`];
      items.push(item);
      index.add(item, item);
    } else for (const item of items.splice(random.below(items.length), 1)) index.remove(item, item);
    if (step % 40 !== 39) continue;
    for (const wanted of [`${random.below(30)}*`, items[0]?.[0] ?? "*"]) {
      const walked = items.filter((item) => item.some((topic) => isWantedTopic(wanted, topic)));
      expect(index.find(wanted).sort()).toEqual(walked.sort());
    }
  }
});

test("a new pattern looks only at the waiting topics under its prefix, and gets all of their messages", async () => {
  const network = await createTestNetwork({ peers: 2 });
  onTestFinished(() => network.close());
  const [sender, receiver] = network.peers;
  receiver.on("unclaimed", () => {});
  const send = (ids: number[]) =>
    network.until(Promise.all(ids.map((id) => sender.send(receiver.id, `task/${id}/done`, `${id}`))));
  const looks = vi.spyOn(TopicFilter.prototype, "matches");
  onTestFinished(() => looks.mockRestore());
  async function read(pattern: string, match = "prefix") {
    const ids = [];
    looks.mockClear();
    receiver.listen(pattern, (message) => void ids.push(Number(message.text())), { match });
    await network.advance(0);
    expect(looks.mock.calls.length).toBeLessThan(20);
    return ids;
  }
  await send(Array.from({ length: 300 }, (_, id) => id));
  expect(await read("task/7/*")).toEqual([7]);
  await send([1_000, 1_001]);
  expect(await read("task/100*")).toEqual([100, 1_000, 1_001]);
  await send(Array.from({ length: 300 }, (_, id) => 2_000 + id));
  expect(await read("task/229[12]/*", "glob")).toEqual([2_291, 2_292]);
});
