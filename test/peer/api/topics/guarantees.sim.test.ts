/** What the table of topics guarantees to requests, jobs, `retain: false`, `ready()` and `findPeers`. */
import { describe, expect, test } from "vitest";
import { stateOf } from "../../../support/api/api-world.ts";
import { seededRuns } from "../../../support/seeded.ts";
import { codeOf } from "../calls/scene.ts";
import { idsOf, settled, TopicsWorld } from "./scene.ts";

seededRuns("no call dials or asks a bystander", 2, async (randomSeed) => {
  const { world, peers } = await settled(24, { randomSeed });
  const [caller] = peers;
  const server = world.strangerTo(caller);
  const dials = () => caller.counters().dials + server.counters().dials;
  const before = dials();
  server.answer("price", () => "1");
  const subscription = server.subscribe("live");
  await world.until(subscription.ready());
  expect(await world.until(codeOf(caller.request("absent")))).toBe("no-responder");
  expect(idsOf(await world.until(caller.findPeers({ answers: "price", subscribes: "live" })))).toEqual([server.id]);
  expect(idsOf(caller.mayAnswer("price"))).toEqual([server.id]);
  expect(world.addressed).toEqual([]);
  await world.until(caller.request("price"));
  await world.until(caller.publish("live", "hello", { retain: false }));
  expect((await world.until(subscription.next())).value?.text()).toBe("hello");
  expect(world.addressed).toEqual([caller.address, server.address].sort());
  // One for the calls and one for the message; and each of the two may shuffle or check meanwhile.
  expect(dials() - before).toBeLessThanOrEqual(4);
});

test("among 100 peers, findPeers finds all, and first requests are quick", async () => {
  const { world, peers } = await settled(100, { latencyMs: [1, 2], isSigning: false });
  peers[0].answer("rare", () => "1");
  for (const peer of peers) peer.answer("price", () => "1");
  expect(idsOf(await world.until(peers[1].findPeers({ answers: "price" })))).toEqual(idsOf(peers));
  for (const caller of peers.slice(1, 16)) {
    expect(await world.until(codeOf(caller.request("rare", "", { timeoutMs: 500 })))).toBe("resolved");
  }
});

seededRuns("a responder is found at once, even if its peer delays announcements", 3, async (randomSeed) => {
  const { world, peers } = await settled(12, { randomSeed });
  const server = world.strangerTo(peers[0]);
  for (let i = 0; i < 30; i++) {
    server.answer(`t${i}`, () => "");
    expect(await world.until(codeOf(peers[0].request(`t${i}`)))).toBe("resolved");
  }
});

seededRuns("a confirmed subscriber gets the next message, also while others come and go", 3, async (randomSeed) => {
  const { world, peers } = await settled(12, { randomSeed });
  const [publisher, reader] = peers;
  for (let i = 0; i < 8; i++) {
    const subscription = reader.subscribe(`t${i}`);
    const ready = subscription.ready();
    await world.run(i);
    world.start(2 + i, [0, 1]);
    await world.until(ready);
    void publisher.publish(`t${i}`, `${i}`, { retain: false, ack: false });
    expect((await world.until(subscription.next())).value?.text()).toBe(`${i}`);
  }
});

describe("with a frozen bystander", () => {
  seededRuns("no-responder and findPeers wait briefly, and not at all for a suspect", 2, async (randomSeed) => {
    const { world, peers } = await settled(8, { randomSeed });
    peers[1].answer("t", () => "");
    await world.until(peers[0].request("t"));
    const suspected = peers[0].once("suspect");
    world.of(peers[2]).process.freeze();
    const [code, tookMs] = await world.timed(codeOf(peers[0].request("absent")));
    expect([code, tookMs <= 270]).toEqual(["no-responder", true]);
    expect(idsOf(await world.until(peers[0].findPeers({ answers: "t" })))).toEqual([peers[1].id]);
    await world.until(suspected);
    expect((await world.timed(codeOf(peers[0].request("absent"))))[1]).toBeLessThan(100);
  });

  seededRuns("drain fails no call, also right after the end of its responder", 2, async (randomSeed) => {
    for (const isFrozen of [true, false]) {
      const { world, peers } = await settled(8, { randomSeed, isSettlingByItself: false });
      const [caller, leaver, other, bystander] = peers;
      const stop = leaver.answer("t", () => "");
      other.answer("t", () => "");
      await world.until(caller.request("t"));
      if (isFrozen) world.of(bystander).process.freeze();
      const codes: Promise<string>[] = [];
      let drained: Promise<void> | undefined;
      for (let i = 0; i < 60; i++) {
        if (i === 20 && !isFrozen) stop();
        if (i === 20) drained = leaver.drain();
        codes.push(codeOf(caller.request("t")), codeOf(caller.request("t")));
        await world.until(world.sleep(1));
      }
      await world.until(drained!);
      expect(new Set(await world.until(Promise.all(codes)))).toEqual(new Set(["resolved"]));
    }
  });

  test("subscriptions that wait to become ready share their poll retries", async () => {
    const { world, peers } = await settled(6);
    world.of(peers[1]).process.freeze();
    const all: Promise<void>[] = [];
    for (let i = 0; i < 100; i++) {
      all.push(peers[0].subscribe(`t${i}`).ready());
      await world.run(5);
    }
    await world.until(Promise.all(all));
    // One in 50 ms for half a second, and then with doubling pauses.
    expect(world.polls).toBeLessThanOrEqual(16);
  });
});

seededRuns("drain waits for slow requests that were sent before their responder ended", 2, async (randomSeed) => {
  const bandwidth = { linkBytesPerS: 1_000_000 };
  const { world, peers } = await settled(12, { randomSeed, bandwidth, isSettlingByItself: false });
  const [caller] = peers;
  // Polls take other links than the request.
  const leaver = world.strangerTo(caller);
  const stop = leaver.answer("t", () => "");
  await world.until(caller.request("t"));
  const codes = [1, 2, 3].map(() => codeOf(caller.request("t", new Uint8Array(500_000))));
  caller.answer("t", () => "");
  stop();
  await world.until(leaver.drain());
  expect(await world.until(Promise.all(codes))).toEqual(codes.map(() => "resolved"));
});

test("ready() repeats a poll whose acks were lost", async () => {
  const { world, peers } = await settled(5);
  world.alterNews(() => ({ acks: [] }));
  const ready = peers[0].subscribe("t").ready();
  await world.run(300);
  expect(await stateOf(ready)).toBe("pending");
  world.alterNews(() => ({}));
  expect((await world.timed(ready))[1]).toBeLessThan(300);
});

test("ready() waits for the page, and not only for the poll", async () => {
  const { world, peers } = await settled(5);
  world.alterNews(() => ({ pages: [] }));
  const ready = peers[0].subscribe("t").ready();
  await world.run(1_000);
  expect(await stateOf(ready)).toBe("pending");
  world.alterNews(() => ({}));
  await world.until(ready);
});

test("callers that ask for an absent service in a loop share one rate limit", async () => {
  const { world, peers } = await settled(20);
  const end = world.network.now + 10_000;
  let longestMs = 0;
  const loops = peers.map(async (peer) => {
    for (let start = world.network.now; start < end; start = world.network.now) {
      expect(await codeOf(peer.request("absent"))).toBe("no-responder");
      longestMs = Math.max(longestMs, world.network.now - start);
    }
  });
  await world.until(Promise.all(loops));
  // The rate limit allows a burst of 1,000 acks, and 200 a second. All peers may begin a poll just as it is reached.
  expect(world.polls).toBeLessThanOrEqual((1_000 + 200 * 10) / 20 + 20);
  expect(longestMs).toBeLessThan(400);
  peers[1].answer("late", () => "");
  expect(await world.until(codeOf(peers[0].request("late")))).toBe("resolved");
});

test("an unsubscribe spreads to other peers without a request", async () => {
  const { world, peers } = await settled(3);
  const subscription = peers[1].subscribe("t");
  await world.until(subscription.ready());
  await subscription.return();
  await world.run(100);
  expect(world.valueAt(peers[0], peers[1], "subscribes", "t")).toBe(0);
});

describe("a partial answer is not presented as complete", () => {
  test("findPeers rejects while a live peer has not announced its topics, and mayAnswer lists that peer", async () => {
    const { world, peers } = await settled(3);
    world.alterNews(() => ({ pages: [] }));
    const late = world.add();
    await world.until(late.ready({ atLeast: 4 }));
    await world.run(100);
    expect(await world.until(peers[0].findPeers({ answers: "t" }))).toEqual([]);
    world.of(late).process.freeze();
    expect(idsOf(peers[0].mayAnswer("t"))).toEqual([late.id]);
    expect(await world.until(codeOf(peers[0].findPeers({ answers: "t" })))).toBe("timeout");
  });

  test("findPeers rejects while its peer has not joined", async () => {
    const { world } = await settled(2);
    for (const { process } of world.members) process.freeze();
    expect(await world.until(codeOf(world.add().findPeers({ answers: "t", timeoutMs: 200 })))).toBe("timeout");
  });

  test("topics names the peers without an answer", async () => {
    const { world, peers } = await settled(3);
    world.of(peers[2]).process.freeze();
    const survey = await world.until(peers[0].topics());
    expect(survey).toHaveLength(2);
    expect(survey.missing).toMatchObject([{ peer: { id: peers[2].id }, reason: "timeout" }]);
  });
});

describe("after a stop of six minutes", () => {
  async function woken(randomSeed: number) {
    const { world, peers } = await settled(4, { randomSeed });
    const [sleeper, worker] = peers;
    worker.work("mail", () => "sent");
    await world.until(sleeper.dispatch("mail"));
    world.of(sleeper).process.freeze();
    worker.answer("new", () => "");
    await world.run(360_000);
    world.of(sleeper).process.thaw();
    await world.run(1);
    return { world, sleeper, worker };
  }

  seededRuns("a job runs at its first attempt, and a new responder is found", 2, async (randomSeed) => {
    const { world, sleeper, worker } = await woken(randomSeed);
    const [job, request] = [sleeper.dispatch("mail", "", { attempts: 1 }), sleeper.request("new")];
    const found = sleeper.findPeers({ answers: "new", timeoutMs: 30_000 });
    expect(await world.until(Promise.all([job, request].map(codeOf)))).toEqual(["resolved", "resolved"]);
    expect(idsOf(await world.until(found))).toEqual([worker.id]);
  });

  seededRuns("ready() waits until the others are known again", 2, async (randomSeed) => {
    const { world, sleeper, worker } = await woken(randomSeed);
    await world.until(sleeper.subscribe("live").ready());
    expect(world.valueAt(worker, sleeper, "subscribes", "live")).toBeGreaterThan(0);
  });
});

test("peers that know only their neighbors find those neighbors", async () => {
  const world = new TopicsWorld({ tuning: { directory: { directory: "neighbors" } } });
  const [server, caller] = [world.add(), world.add()];
  server.answer("t", () => "");
  await world.run(2_000);
  expect(idsOf(await world.until(caller.findPeers({ answers: "t" })))).toEqual([server.id]);
});
