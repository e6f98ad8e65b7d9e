/** How the logs of topics reach all peers, and what that costs. */
import { describe, expect, test } from "vitest";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { seededRandom } from "../../../../src/protocol/core/random.ts";
import { workersMax } from "../../../../src/protocol/core/topics/own-topics.ts";
import { forgeryMarker } from "../../../../src/sim/scenario/forgeries.ts";
import { seededRuns } from "../../../support/seeded.ts";
import { codeOf } from "../calls/scene.ts";
import { idsOf, settled, type TopicsWorld } from "./scene.ts";

const nothing = () => "";

/** The concurrency that one peer's table gives for a worker of another. */
function worksFor(world: TopicsWorld, at: Peer, of: Peer, topic: string): number | undefined {
  return world.valueAt(at, of, "works", topic);
}

seededRuns("all tables equal a plain list, after changes, restarts, stops and partitions", 4, async (randomSeed) => {
  const { world } = await settled(7, { randomSeed });
  const random = seededRandom(randomSeed);
  const topics = Array.from({ length: 300 }, (_, i) => `topic/${i}`);
  const model = world.peers.map(() => new Map<string, { concurrency: number; end(): void }>());
  for (let step = 0; step < 80; step++) {
    const place = random.below(model.length);
    const [workers, { peer, process }] = [model[place]!, world.members[place]!];
    const dice = random.below(20);
    if (process.frozen) process.thaw();
    else if (dice === 0) process.freeze();
    else if (dice === 1) world.network.partition([world.peers.slice(place).map(({ address }) => address)]);
    else if (dice < 4) world.network.heal();
    else if (dice === 4) {
      world.start(place);
      workers.clear();
    } else {
      for (let count = dice < 9 ? 250 : 2; count > 0; count--) {
        const [topic, concurrency] = [topics[random.below(topics.length)]!, 1 + random.below(9)];
        workers.get(topic)?.end();
        if (!workers.delete(topic))
          workers.set(topic, { concurrency, end: peer.work(topic, nothing, { concurrency }) });
      }
    }
    await world.run([0, 5, 100, 3_000][random.below(4)]!);
  }
  world.network.heal();
  for (const { process } of world.members) if (process.frozen) process.thaw();
  await world.run(90_000);
  for (const [place, peer] of world.peers.entries()) {
    const wanted = topics.map((topic) => model[place]!.get(topic)?.concurrency ?? 0).join();
    for (const at of world.peers) expect(topics.map((topic) => worksFor(world, at, peer, topic)).join()).toBe(wanted);
  }
});

test("a page that follows a lost page causes both to be fetched at once", async () => {
  const { world, peers } = await settled(2);
  for (let i = 0; i < 50; i++) peers[1].work(`t${i}`, nothing);
  await world.run(100);
  world.alterNews(() => ({ pages: [] }));
  peers[1].work("lost", nothing);
  await world.run(10);
  world.alterNews(() => ({}));
  peers[1].work("next", nothing);
  await world.run(20);
  expect(["lost", "next"].map((topic) => worksFor(world, peers[0], peers[1], topic))).toEqual([1, 1]);
});

test("a page that arrives before its peer's record is fetched once the record arrives", async () => {
  const { world, peers } = await settled(2);
  const late = world.add();
  late.work("t", nothing);
  let isHidden = true;
  world.alter = (message) => {
    // Anti-entropy would find the page too, but only seconds later.
    if (message.type === "summary" && message.set === "topics") return { type: "ask", set: "topics", ids: [] };
    if (message.type !== "news" || !isHidden) return message;
    return { ...message, records: message.records.filter(({ id }) => id !== late.id) };
  };
  await world.run(500);
  expect(worksFor(world, peers[0], late, "t")).toBeUndefined();
  isHidden = false;
  late.setTags({ is: "here" });
  await world.run(100);
  expect(worksFor(world, peers[0], late, "t")).toBe(1);
});

test("a page with a wrong signature is not used, and its sender is dropped", async () => {
  const { world, peers } = await settled(2);
  const unlinked = peers[0].once("unlink");
  const entries = [{ role: "works", topic: forgeryMarker, value: 1 } as const];
  world.alterNews(({ pages }) => ({ pages: pages.map((page) => ({ ...page, entries })) }));
  peers[1].work("t", nothing);
  expect(await world.until(unlinked)).toMatchObject({ reason: "misbehaved" });
  expect(worksFor(world, peers[0], peers[1], forgeryMarker)).toBe(0);
});

describe("many topics of one peer", () => {
  test("100,000 workers reach each peer once, and a newcomer on a slow link too", async () => {
    const { world, peers } = await settled(4);
    for (let i = 0; i < 100_000; i++) peers[0].work(`device/${i}`, () => `${i}`);
    expect((await world.until(peers[1].dispatch("device/99999"))).text()).toBe("99999");
    await world.run(3_000);
    expect(peers.slice(1).map((peer) => world.entriesTo(peer))).toEqual([100_000, 100_000, 100_000]);
    world.network.setBandwidth({ linkBytesPerS: 200_000 });
    const late = world.add();
    const answer = late.dispatch("device/77777");
    await world.run(20_000);
    expect((await world.until(answer)).text()).toBe("77777");
    expect(world.entriesTo(late)).toBe(100_000);
  });

  test("no-responder waits for a large change that is on its way", async () => {
    const { world, peers } = await settled(2, { bandwidth: { linkBytesPerS: 200_000 } });
    await world.until(codeOf(peers[0].request("t")));
    for (let i = 0; i < 15_000; i++) peers[1].answer(`device/${i}`, nothing);
    expect(await world.until(codeOf(peers[0].request("device/14999")))).toBe("resolved");
  });

  test("a newcomer does not mistake the start of a long topic log for the complete log", async () => {
    const { world, peers } = await settled(2, { bandwidth: { linkBytesPerS: 200_000 } });
    for (let i = 0; i < 6_000; i++) peers[0].subscribe(`old/${i}`);
    await world.run(2_000);
    for (let i = 0; i < 5_000; i++) peers[0].subscribe(`new/${i}`);
    const subscription = peers[0].subscribe("last");
    await world.until(subscription.ready());
    const late = world.add();
    await world.until(late.ready({ atLeast: 3 }));
    await world.runUntil(() => world.valueAt(late, peers[0], "subscribes", "old/0") !== undefined);
    void late.publish("last", "hello", { retain: false, ack: false });
    expect((await world.until(subscription.next())).value?.text()).toBe("hello");
  });

  test("a large log comes from another neighbor if the first one stops", async () => {
    const { world, peers } = await settled(3, { bandwidth: { linkBytesPerS: 200_000 } });
    for (let i = 0; i < 10_000; i++) peers[0].work(`device/${i}`, nothing);
    await world.run(3_000);
    const late = world.start(3).peer;
    await world.runUntil(() => world.entriesTo(late) > 0);
    const { from } = world.frames.findLast(
      ({ to, message }) => to === late.address && message.type === "topics" && message.pages[0]?.entries[0],
    )!;
    // The frames that are under way are lost with it.
    world.network.cut(from, late.address);
    await world.run(2_500);
    expect(worksFor(world, late, peers[0], "device/9999")).toBe(1);
  });

  test("100,000 responders and subscriptions are announced as prefixes, and all work", async () => {
    const { world, peers } = await settled(3);
    const [gateway, caller] = peers;
    gateway.work("mail", () => "sent");
    const ends = Array.from({ length: 100_000 }, (_, i) => gateway.answer(`device/${i}/command`, () => `${i}`));
    const subscriptions = ends.map((_, i) => gateway.subscribe(`device/${i}/event`));
    await world.until(subscriptions.at(-1)!.ready());
    expect(world.entriesTo(caller)).toBeLessThanOrEqual(16_385);
    expect((await world.until(caller.dispatch("mail"))).text()).toBe("sent");
    expect((await world.until(caller.request("device/54321/command"))).text()).toBe("54321");
    expect(await world.until(codeOf(caller.request("device/54321/other")))).toBe("no-responder");
    await world.until(caller.publish("device/12345/event", "on", { retain: false }));
    expect((await world.until(subscriptions[12_345]!.next())).value?.text()).toBe("on");
    const find = async (answers: string) => idsOf(await world.until(caller.findPeers({ answers })));
    expect([await find("device/54321/command"), await find("device/54321/other")]).toEqual([[gateway.id], []]);
    for (const end of ends.slice(1)) end();
    await world.run(500);
    expect([0, 1].map((i) => caller.mayAnswer(`device/${i}/command`).length)).toEqual([1, 0]);
  });

  test("the worker beyond the limit is refused", async () => {
    const { peers } = await settled(1);
    for (let i = 0; i < workersMax; i++) peers[0].work(`t${i}`, nothing);
    expect(() => peers[0].work("more", nothing)).toThrow(expect.objectContaining({ code: "busy" }));
  });

  test("1,000 subscriptions that each wait for ready() cost a few entries and one poll each", async () => {
    const { world, peers } = await settled(2);
    for (let i = 0; i < 1_000; i++) await world.until(peers[0].subscribe(`t${i}`).ready());
    expect(world.polls).toBe(1_000);
    expect(world.entriesTo(peers[1])).toBeLessThan(8_000);
  });

  test("a log stays short while topics come and go, and its pages are paced", async () => {
    const { world, peers } = await settled(2);
    const ends = Array.from({ length: 100 }, (_, i) => peers[0].work(`t${i}`, nothing));
    for (let i = 100; i < 2_100; i++) {
      ends.shift()!();
      ends.push(peers[0].work(`t${i}`, nothing));
      await world.run(1);
    }
    // Ten at once, and then one in 50 ms.
    expect(world.news(peers[1]).flatMap(({ pages }) => pages).length).toBeLessThanOrEqual(51);
    await world.run(100);
    const late = world.add();
    await world.run(1_000);
    expect(worksFor(world, late, peers[0], "t2099")).toBe(1);
    expect(world.entriesTo(late)).toBeLessThanOrEqual(200);
  });
});
