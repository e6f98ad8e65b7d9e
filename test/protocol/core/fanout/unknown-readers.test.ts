/** Unretained messages that a subscriber misses because their publisher does not know of it. */
import { expect, test } from "vitest";
import { settled, upTo } from "./streams.ts";

const live = { retain: false, allowAlone: true };

test.each(["a link", "a neighbor"])(
  "a publisher that starts during an outage reports the loss over %s",
  async (route) => {
    const { world, reader, other } = await settled(5);
    const [subscriber, bystander] = [world.read(reader, "ne*"), world.read(other, "weather")];
    await world.run(100);
    world.network.partition([[reader.address, other.address]]);
    await world.run(10_000);
    const publisher = world.add();
    await world.run(1_000);
    await world.stream(publisher, 4, 300, live);
    world.network.heal();
    if (route === "a neighbor") world.separate(publisher, reader);
    await world.run(40_000);
    expect(subscriber.gaps).toMatchObject([{ origin: publisher.id, count: 4 }]);
    expect([subscriber.got, bystander.gaps]).toEqual([[], []]);
  },
);

test.each([
  { before: 0, after: 3, counts: [3] },
  { before: 2, after: 3, counts: [0] },
  { before: 2, after: 0, counts: [] },
])("gaps after subscribing in a partition ($before sent before, $after after)", async ({ before, after, counts }) => {
  const { world, publisher, reader } = await settled(2);
  world.network.partition([[reader.address]]);
  await world.run(10_000);
  await world.stream(publisher, before, 300, live);
  const { gaps, subscription } = world.read(reader);
  await world.until(subscription.ready());
  await world.stream(publisher, after, 300, live);
  world.network.heal();
  await world.run(30_000);
  expect(gaps.map(({ count }) => count)).toEqual(counts);
});

test("a returning subscriber gets a loss report although no link reaches it", async () => {
  const { world, publisher, reader } = await settled(4);
  const { got, lost } = world.read(reader);
  await world.run(100);
  world.network.partition([[reader.address]]);
  await world.run(10_000);
  await world.stream(publisher, 3, 300, live);
  world.network.heal();
  world.separate(publisher, reader);
  await world.run(40_000);
  await world.stream(publisher, 1, 5_000, live);
  expect([got, lost()]).toEqual([[4], 3]);
});

test("new subscribers of a busy topic get no gap for messages sent while they subscribe", async () => {
  const { world, publisher, reader } = await settled(3);
  await world.stream(publisher, 50, 2, live);
  const readers = [world.read(reader), world.read(world.add())];
  await world.stream(publisher, 150, 2, live);
  await world.run(5_000);
  for (const { got, gaps } of readers) expect([got.at(-1), gaps]).toEqual([200, []]);
});

test("a loss on a topic that the publisher has forgotten is a gap of unknown size", async () => {
  const { world, reader } = await settled(4);
  const { gaps } = world.read(reader, "user/1");
  await world.run(100);
  world.of(reader).process.freeze();
  await world.run(10_000);
  const publisher = world.add();
  await world.run(1_000);
  await world.until(Promise.all(upTo(1_500).map((user) => world.publish(publisher, `user/${user}`, live))));
  world.of(reader).process.thaw();
  await world.run(20_000);
  expect(gaps).toMatchObject([{ origin: publisher.id, count: 0 }]);
});
