/** What a queue tells its processes when it needs an operator, and when it stays quiet. */
import { expect, onTestFinished, test, vi } from "vitest";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { knownQueues, surveyedTroubles, surveyQueue } from "../../../../src/durable/queue-admin/survey.ts";
import type { Peer, QueueTroubleEvent } from "../../../../src/index.ts";
import { numbers, queueWorld } from "../support/world.ts";

function troublesOf(peer: Peer) {
  const events: QueueTroubleEvent[] = [];
  peer.on("queue-trouble", (event) => events.push(event));
  return { events, causes: () => events.map(({ cause, isResolved }) => (isResolved ? `${cause} ended` : cause)) };
}

async function watchedWorld(options = {}) {
  const world = await queueWorld();
  const leader = await world.replica(options);
  const follower = await world.replica(options);
  const watches = [world.network.peers[0]!, leader.peer, follower.peer].map(troublesOf);
  const expectEverywhere = (...causes: string[]) =>
    expect(watches.map((watch) => watch.causes())).toEqual([causes, causes, causes]);
  return { ...world, leader, follower, watches, expectEverywhere, message: () => watches[0]!.events[0]!.message };
}

test("a missing replica is reported once within 15 s, and so is its return", async () => {
  const { network, leader, watches, replica, message } = await watchedWorld();
  network.crash(leader.peer);
  await network.advance(15_000);
  expect([watches[0]!.causes(), watches[2]!.causes()]).toEqual([["missing-copies"], ["missing-copies"]]);
  expect(message()).toMatch(/^the queue "mail" has only 1 of the 2 replicas.*store: true/);
  await network.advance(600_000);
  await replica();
  await network.advance(15_000);
  expect(watches[0]!.causes()).toEqual(["missing-copies", "missing-copies ended"]);
});

test("a process that opens a queue without replicas emits queue-trouble", async () => {
  const { network } = await queueWorld();
  const { events } = troublesOf(network.peers[0]!);
  await network.advance(15_000);
  expect(events).toMatchObject([{ queue: "mail", message: expect.stringContaining("has no replica") }]);
});

test("a replica that cannot write is reported as a missing copy", async () => {
  const { network, client, replica, disk } = await queueWorld();
  for (const dataDir of "ab") await replica({ dataDir });
  const { events } = troublesOf(network.peers[0]!);
  disk("b").volume.isFull = true;
  client.add("unsaved").catch(() => {});
  await network.advance(15_000);
  expect(events).toMatchObject([{ cause: "missing-copies", message: expect.stringContaining("full disks") }]);
});

test("replicas that disagree about copies are reported in every process and in a survey, until they agree", async () => {
  const { network, replica, watches, expectEverywhere, message } = await watchedWorld();
  const observer = network.peers[0]!;
  const survey = async () => {
    const [listing] = await network.until(knownQueues(observer, 5_000));
    return surveyedTroubles(observer, await network.until(surveyQueue(observer, listing!, 5_000)));
  };
  const odd = await replica({ copies: 1 });
  const own = troublesOf(odd.peer);
  await network.advance(15_000);
  expectEverywhere("missing-copies");
  expect(own.events).toMatchObject([{ cause: "missing-copies", detail: "differing-copies", isResolved: false }]);
  expect(message()).toContain(`disagree about copies (1 at ${odd.peer.address}, 2 at `);
  expect(await survey()).toMatchObject([{ cause: "missing-copies", remedy: expect.stringContaining("same value") }]);
  await network.until(odd.peer.drain());
  await network.advance(15_000);
  expect(watches[0]!.events.slice(1)).toMatchObject([{ detail: "differing-copies", isResolved: true }]);
  expect(await survey()).toEqual([]);
});

test("a disagreement about copies does not hide a later shortage", async () => {
  const { network, replica } = await queueWorld();
  const { events } = troublesOf(network.peers[0]!);
  const [, , last] = [await replica({ copies: 3 }), await replica(), await replica()];
  await network.advance(15_000);
  network.crash(last.peer);
  await network.advance(15_000);
  expect(events.map(({ detail, message }) => detail ?? message)).toEqual([
    "differing-copies",
    expect.stringContaining("only 2 of the 3 replicas"),
  ]);
});

test("a quick rollout that changes copies is not reported", async () => {
  const { network, replica } = await queueWorld();
  const old = await replica({ copies: 1 });
  const { events } = troublesOf(network.peers[0]!);
  await replica();
  await replica();
  await network.advance(3_000);
  await network.until(old.peer.drain());
  await network.advance(20_000);
  expect(events).toEqual([]);
});

test("a job without a worker is reported only once it is due", async () => {
  const { network, add, start, expectEverywhere } = await watchedWorld();
  await add(["later"], { delayMs: 60_000 });
  await network.advance(59_000);
  expectEverywhere();
  await network.advance(16_000);
  expectEverywhere("no-worker");
  (await start()).work();
  await network.advance(15_000);
  expectEverywhere("no-worker", "no-worker ended");
});

test("a paused queue is reported as paused, and not as lacking a worker", async () => {
  const { network, client, add, expectEverywhere, message } = await watchedWorld();
  await network.until(client.pause());
  await add(["waits"]);
  await network.advance(15_000);
  expectEverywhere("paused");
  expect(message()).toContain("hearsay queue resume mail");
});

test.each([{ maxJobs: 10 }, { maxBytes: 10 }])("a queue that hovers at 80% of %o is reported once", async (limit) => {
  const { network, client, add, expectEverywhere } = await watchedWorld(limit);
  await add(numbers(7), { delayMs: 3_600_000 });
  await network.advance(15_000);
  expectEverywhere();
  for (let round = 0; round < 5; round++) {
    const [id] = await add(["x"], { delayMs: 3_600_000 });
    await network.advance(15_000);
    expectEverywhere("nearly-full");
    await network.until(client.remove(id!));
    await network.advance(3_000);
  }
});

test("a change of leader neither ends nor repeats a trouble report", async () => {
  const { network, add, leader, replica, watches } = await watchedWorld();
  await replica();
  await add(["waits"]);
  await network.advance(15_000);
  await network.until(leader.peer.drain());
  await network.advance(60_000);
  expect(watches[0]!.causes()).toEqual(["no-worker"]);
});

test("a rollout that leaves a gap of five seconds for each replica and the worker reports nothing", async () => {
  const { network, client, leader, follower, start, replica, watches, runs } = await watchedWorld();
  const worker = await start();
  worker.work();
  for (const old of [leader, follower, worker]) {
    await network.until(old.peer.drain());
    const added = client.add("meanwhile");
    await network.advance(5_000);
    if (old === worker) (await start()).work();
    else await replica();
    await network.until(added);
    await network.advance(5_000);
  }
  await network.advance(30_000);
  expect([runs.length, watches.flatMap(({ events }) => events)]).toEqual([3, []]);
});

test("the no-worker warning of a queue suggests queue.work if a peer has called peer.work instead", async () => {
  const { network, add, message } = await watchedWorld();
  network.addPeer().work("mail", () => {});
  await add(["waits"]);
  await network.advance(15_000);
  expect(message()).toContain("call queue.work() instead of peer.work()");
});

test("the no-worker event of dispatch suggests queue.add if a queue has the topic's name", async () => {
  const { network, follower } = await watchedWorld();
  const messages: string[] = [];
  follower.peer.on("no-worker", ({ message }) => messages.push(message));
  for (const topic of ["mail", "other"]) follower.peer.dispatch(topic, "job").catch(() => {});
  await network.advance(15_000);
  const hints = messages.map((message) => [/"(mail|other)"/.exec(message)![1], message.includes("queue.add()")]);
  expect(hints.sort()).toEqual([
    ["mail", true],
    ["other", false],
  ]);
});

test("enqueue on the name of a queue warns once, unless the topic has a subscriber", async () => {
  const { network, leader } = await watchedWorld();
  const sender = network.addPeer();
  const warnings: unknown[] = [];
  const spy = vi.spyOn(process, "emitWarning").mockImplementation((message) => void warnings.push(message));
  onTestFinished(() => spy.mockRestore());
  await network.until(openQueue(leader.peer, "news", { store: true, copies: 1 }));
  leader.peer.listen("news", () => {});
  for (let round = 0; round < 3; round++) {
    for (const topic of ["mail", "news", "other"]) await network.until(sender.enqueue(topic, "text"));
    await network.advance(10_000);
  }
  expect(warnings).toEqual([expect.stringMatching(/topic "mail".*queue\.add\(\)/)]);
});
