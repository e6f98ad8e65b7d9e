import { describe, expect, test } from "vitest";
import { applyPage, OwnInterest } from "../../../../src/protocol/core/session/interest.ts";
import { OwnTopics } from "../../../../src/protocol/core/topics/own-topics.ts";
import { TopicSet } from "../../../../src/protocol/core/topics/topic-set.ts";
import { stateOf } from "../../../support/api/api-world.ts";
import { settled, trees, upTo } from "./streams.ts";

const retain = false;

describe("a message with retain: false", () => {
  test.each([
    ["small", {}],
    ["large", trees],
  ])(
    "an unretained message reaches only its subscribers in a %s network, and is stored nowhere",
    async (_size, tuning) => {
      const { world, publisher } = await settled(9, tuning);
      const stranger = world.strangerTo(publisher);
      const { got, subscription } = world.read(stranger, "news/*");
      await world.run(20);
      const published = world.publish(publisher, "news/a", { retain });
      await world.run(10_000);
      expect([got, (await published).neighbors]).toEqual([[1], 1]);
      expect(world.frames.filter(({ message }) => "batch" in message).map(({ to }) => to)).toEqual([stranger.address]);
      for (const peer of world.peers) expect(world.of(peer).process.core.retained("any", "news/a")).toEqual([]);
      await subscription.return();
      void world.publish(publisher, "news/a", { retain });
      await world.run(300);
      expect(await world.publish(publisher, "news/a", { retain })).toMatchObject({ neighbors: 0 });
    },
  );

  test("an unretained message keeps its order among retained ones, and arrives once although links break", async () => {
    const { world, publisher, reader } = await settled(3);
    const { got } = world.read(reader);
    await world.run(20);
    for (const i of upTo(30)) await world.stream(publisher, 1, 2, { retain: i % 3 === 0 });
    await world.stream(publisher, 3, 2, { retain });
    world.network.resetLinks(reader.address);
    await world.run(2_000);
    expect(got).toEqual(upTo(33));
  });

  test("an unretained publish succeeds although its only subscriber dies", async () => {
    const { world, publisher, reader } = await settled(4);
    world.read(reader);
    await world.run(20);
    world.of(reader).crash();
    const published = world.publish(publisher, "news", { retain });
    await world.run(4_000);
    expect(await stateOf(published)).toMatchObject({ neighbors: 0 });
  });

  test("unretained messages are relayed around a broken path, once and in order", async () => {
    const { world, publisher } = await settled(9);
    const stranger = world.strangerTo(publisher);
    const { got, gaps } = world.read(stranger);
    await world.run(20);
    await world.stream(publisher, 2, 20, { retain });
    world.separate(publisher, stranger);
    await world.stream(publisher, 38, 250, { retain });
    expect(got).toEqual(upTo(40));
    world.network.heal();
    await world.stream(publisher, 40, 500, { retain });
    expect([got, gaps]).toEqual([upTo(80), []]);
  });
});

describe("loss reports with exact counts", () => {
  test("a loss is reported if the publisher starts while the subscriber is considered dead", async () => {
    const { world, reader, other } = await settled(6);
    const { subscription, lost } = world.read(reader);
    await world.until(subscription.ready());
    world.network.partition([[reader.address]]);
    await world.run(10_000);
    await world.stream(other, 3, 500, { retain });
    world.network.heal();
    await world.run(30_000);
    expect(lost()).toBe(3);
  });

  test.each(["partition", "freeze"])("a loss during a %s is reported only to subscribers", async (fault) => {
    const { world, publisher, reader, other } = await settled(6);
    const [{ got, lost }, bystander] = [world.read(reader), world.read(other, "weather")];
    await world.run(20);
    await world.stream(publisher, 3, 20, { retain });
    if (fault === "partition") world.network.partition([[reader.address, other.address]]);
    else for (const peer of [reader, other]) world.of(peer).process.freeze();
    void publisher.publish("earlier", "");
    await world.stream(publisher, 47, 500, { retain });
    world.network.heal();
    for (const peer of [reader, other]) world.of(peer).process.thaw();
    await world.stream(publisher, 30, 1_000, { retain });
    expect(lost()).toBeGreaterThan(0);
    expect([got.length + lost(), got.at(-1), bystander.gaps]).toEqual([80, 80, []]);
    expect(got).toEqual([...new Set(got)].sort((a, b) => a - b));
  });

  test("overflow of a stopped subscriber's queue is reported, and backpressure resumes once it keeps up", async () => {
    // With the default timeout, the publisher would wait out this silence.
    const { world, publisher, reader } = await settled(3, { publish: { publishTimeoutMs: 1_000 } });
    const { got, lost } = world.read(reader);
    await world.run(20);
    world.network.suspend(reader.address);
    await world.stream(publisher, 42, 40, { retain, bytes: 1_000_000 });
    world.network.resetLinks(reader.address);
    world.network.resume(reader.address);
    await world.stream(publisher, 100, 10, { retain });
    const before = lost();
    expect(before).toBeGreaterThan(0);
    expect(got.length + before).toBe(142);
    await world.stream(publisher, 9, 0, { retain, bytes: 1_000_000 });
    const next = world.publish(publisher, "news", { retain, ack: false });
    expect(await stateOf(next)).toBe("pending");
    await world.run(200);
    expect([got.at(-1), lost()]).toEqual([152, before]);
  });
});

describe("subscription.ready()", () => {
  test("ready() waits for every live peer, but not for a dead one", async () => {
    const { world, publisher, reader } = await settled(4);
    world.of(publisher).process.freeze();
    const ready = world.read(reader).subscription.ready();
    await world.run(2_000);
    expect(await stateOf(ready)).toBe("pending");
    await world.run(15_000);
    expect(await stateOf(ready)).toBeUndefined();
  });

  test("ready() does not hang on the last remaining peer", async () => {
    const { world, reader } = await settled(4);
    world.network.partition([[reader.address]]);
    const ready = world.read(reader).subscription.ready();
    await world.run(20_000);
    expect(await stateOf(ready)).toBeUndefined();
  });

  test("ready() on a joining peer waits for the network", async () => {
    const { world, publisher } = await settled(9, trees);
    const { got, subscription } = world.read(world.add());
    for (let i = 0; i < 200 && (await stateOf(subscription.ready())) === "pending"; i++) await world.run(5);
    // The publisher dials a reader only when it has a message for it.
    await world.stream(publisher, 1, 200, { retain });
    expect(got).toEqual([1]);
  });

  test("the guarantee of ready() holds for an unreachable publisher", async () => {
    const { world, publisher } = await settled(9);
    const stranger = world.strangerTo(publisher);
    world.separate(publisher, stranger);
    const { got, subscription } = world.read(stranger);
    const ready = subscription.ready();
    await world.run(15_000);
    expect(await stateOf(ready)).toBeUndefined();
    await world.stream(publisher, 1, 10_000, { retain });
    expect(got).toEqual([1]);
  });
});

test("very many topics are advertised as prefixes, and exactly again when few remain", () => {
  const topics = new OwnTopics();
  const own = new OwnInterest(topics);
  let told = new TopicSet([]);
  const readsAfter = (step: 1 | -1, numbers: number[]) => {
    for (const number of numbers) {
      const changed = topics.count("subscribes", `t${number}`, step);
      if (changed !== undefined) own.markChanged(changed);
    }
    for (const page of own.takeChanges()) {
      if (page.isNew) told = new TopicSet([]);
      applyPage(told, page);
    }
    return ["t300", "t301", "t16000-other"].map((topic) => told.match("subscribes", topic) > 0);
  };
  expect(readsAfter(1, upTo(300))).toEqual([true, false, false]);
  expect(readsAfter(1, upTo(17_000).slice(300))).toEqual([true, true, true]);
  expect(readsAfter(-1, upTo(17_000).slice(300))).toEqual([true, false, false]);
});

test("a peer that announces too many topics counts as subscribed to everything, and uses bounded memory", () => {
  const told = new TopicSet([]);
  for (let page = 0; page < 400; page++) applyPage(told, { added: upTo(100).map((n) => `${page}/${n}`), removed: [] });
  expect(told.sizeOf("subscribes")).toBeLessThan(33_000);
  expect(told.match("subscribes", "other")).toBeGreaterThan(0);
});
