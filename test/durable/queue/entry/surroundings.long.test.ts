/** Queues together with an application's own wildcards, limits, errors and disks. */
import { expect, test, vi } from "vitest";
import { queuePrefix } from "../../../../src/durable/queue/group/members.ts";
import { openQueue, type QueueOptions } from "../../../../src/durable/queue/index.ts";
import { createPeer, HearsayError, type TestNetwork } from "../../../../src/index.ts";
import { createSecret } from "../../../../src/peer/net/security/secret.ts";
import { tempFolder } from "../../../support/cleanup.ts";
import { empty, hooksOf, numbers, queueWorld, sleep } from "../support/world.ts";

const small = { maxPayloadBytes: 32_768 };

test("an application's wildcards match none of a queue's topics and presence lists", async () => {
  const { network, replica } = await queueWorld();
  const application = network.peers[0]!;
  const everyone = application.presence("*");
  const change = everyone.changes().next();
  const { peer, queue } = await replica({ copies: 1 });
  peer.presence("room").track("ann");
  expect((await network.until(change)).value).toMatchObject({ map: "room" });
  expect(everyone.list()).toMatchObject([{ map: "room" }]);

  expect(JSON.stringify(await network.until(application.topics()))).not.toContain("hearsay/queue");

  peer.answer("*", () => "from the application");
  await network.until(queue.close());
  const lateCall = hooksOf(application).ask(peer.id, `${queuePrefix}mail`, Buffer.of(1), 1_000);
  expect(await network.until(lateCall)).toBeUndefined();
});

test("a replica reports full shared maps, and joins when they have capacity", async () => {
  const { network, start, events, counts } = await queueWorld();
  const { peer } = await start();
  const track = vi.spyOn(peer.presence(`${queuePrefix}mail`), "track").mockImplementation(() => {
    throw new HearsayError("busy", "too many keys");
  });
  await openQueue(peer, "mail", { store: true, copies: 1 });
  await network.advance(3_000);
  expect(events).toMatchObject([{ code: "queue-not-joined", message: expect.stringContaining("too many keys") }]);
  track.mockRestore();
  expect(await counts()).toEqual(empty);
});

test("a page that waits is split when a member with a lower payload limit becomes the leader", async () => {
  const place = { listen: "127.0.0.1:0", network: "queue-limits", secret: createSecret() };
  await using client = await createPeer(place);
  await using first = await createPeer({ ...place, peers: [client.address] });
  first.on("queue-trouble", () => {});
  const [queue, alone] = [await openQueue(client, "mail"), await openQueue(first, "mail", { store: true })];
  await queue.status();
  const added = Promise.all(numbers(100).map((number) => queue.add(number.padEnd(1_000))));
  await queue.status();
  await alone.close();
  await using second = await createPeer({ ...place, peers: [client.address], config: small });
  await openQueue(second, "mail", { store: true, copies: 1 });
  await added;
  expect((await Array.fromAsync(queue.list("waiting"))).map((job) => job.text().trim())).toEqual(numbers(100));
  await queue.purge("waiting");
});

test("pages and new jobs fit the member with the lowest payload limit", async () => {
  const place = { listen: "127.0.0.1:0", network: "queue-limits", secret: createSecret() };
  await using first = await createPeer({ ...place, dataDir: tempFolder() });
  await using second = await createPeer({ ...place, dataDir: tempFolder(), peers: [first.address], config: small });
  const queue = await openQueue(first, "mail", { copies: 2 });
  await openQueue(second, "mail", { copies: 2 });
  await Promise.all(numbers(100).map(() => queue.add("x".repeat(1_000))));
  await expect(queue.add("x".repeat(40_000))).rejects.toMatchObject({ code: "too-large" });
});

test("a worker joins a new leader whose limit is too low for a job together with its kept result", async () => {
  const place = { listen: "127.0.0.1:0", network: "queue-kept-limits" };
  const stores = { store: true, copies: 1 };
  await using worker = await createPeer(place);
  await using first = await createPeer({ ...place, peers: [worker.address] });
  const large = "x".repeat(20_000);
  let finish: (() => void) | undefined;
  const working = await openQueue(worker, "mail");
  working.work((job) => (job.text() === large ? new Promise((resolve) => (finish = () => resolve(large))) : "done"));
  await (await openQueue(first, "mail", stores)).add(large, { keepResultMs: 600_000 });
  await expect.poll(() => finish).toBeDefined();
  await first.close();
  finish!();
  await using second = await createPeer({ ...place, peers: [worker.address], config: small });
  const queue = await openQueue(second, "mail", stores);
  expect(await queue.waitFor(await queue.add("next", { keepResultMs: 600_000 }))).toBe("done");
});

async function joinWithLowLimit(network: TestNetwork, options: QueueOptions = {}) {
  const peer = network.addPeer();
  Object.assign(hooksOf(peer), small);
  const queue = await network.until(openQueue(peer, "mail", options));
  await network.advance(1_000);
  return queue;
}

const advice = expect.stringContaining("raise its maxPayloadBytes to 48192");

test("a job too large for all workers fails alone, and can be retried by a worker with a higher limit", async () => {
  const { network, client, replica, add, failed, counts, runs } = await queueWorld();
  const { work } = await replica({ copies: 1 });
  const [id] = await add(["x".repeat(40_000), "small"]);
  (await joinWithLowLimit(network)).work(() => {});
  await network.advance(1_000);
  expect(await failed()).toMatchObject([{ id, error: advice }]);
  expect(await counts()).toEqual({ ...empty, failed: 1 });
  work();
  await network.until(client.retry(id!));
  await network.advance(1_000);
  expect(runs.map(({ length }) => length)).toEqual([40_000]);
});

test("a replica whose limit is too low for a stored job still takes that job over", async () => {
  const { network, replica, add, events, runs } = await queueWorld();
  const { peer } = await replica({ copies: 1 });
  await add(["x".repeat(40_000)]);
  const successor = await joinWithLowLimit(network, { store: true, copies: 1 });
  await network.until(peer.drain());
  expect([await network.until(successor.count("waiting")), events]).toEqual([1, []]);
  const { work } = await replica({ copies: 1 });
  await network.until(successor.close());
  work();
  await network.advance(1_000);
  expect(runs.map(({ length }) => length)).toEqual([40_000]);
});

test.each([
  [null, "null"],
  [{ status: 503 }, '{"status":503}'],
  [new AggregateError([new Error("no IPv6"), new Error("no IPv4")]), "Error: no IPv6; Error: no IPv4"],
])("a thrown value without a message still gives the job a readable error (%#)", async (thrown, error) => {
  const { network, replica, add, failed } = await queueWorld();
  (await replica({ copies: 1 })).queue.work(() => Promise.reject(thrown));
  await add(["job"], { attempts: 1 });
  await network.advance(100);
  expect(await failed()).toMatchObject([{ error }]);
});

test.each([0, 1])(
  "if the disk of replica %i hangs, the others continue, and that replica can still drain",
  async (hanging) => {
    const { network, replica, disk, add, events, counts } = await queueWorld();
    const replicas = [];
    for (const dataDir of "012") replicas.push(await replica({ dataDir }));
    disk(`${hanging}`).volume.beforeCall = () => new Promise(() => {});
    await add(["job"]);
    await network.until(replicas[hanging]!.peer.drain());
    expect(events).toMatchObject([{ message: expect.stringContaining("not responding") }]);
    expect(await counts()).toEqual({ ...empty, waiting: 1 });
  },
);

test("a disk that hangs is reported, is used again, and loses nothing", async () => {
  const { network, replica, disk, add, events, counts } = await queueWorld();
  const { peer } = await replica({ copies: 1, dataDir: "a" });
  await add(["before"]);
  let stalls = 1;
  disk("a").volume.beforeCall = () => stalls-- > 0 && sleep(peer, 24_000);
  await add(["during"], { waitMs: 60_000 });
  await network.advance(3_000);
  expect(events.map(({ message }) => message).join()).toMatch(/not responding.*used again/);
  expect(events.map(({ code }) => code)).toEqual(["file-unusable", "file-recovered"]);
  network.crash(peer);
  await replica({ copies: 1, dataDir: "a" });
  expect(await counts()).toEqual({ ...empty, waiting: 2 });
});

test.each([0, 1])("if the disk of voter %i hangs, a standby takes its vote", async (hanging) => {
  const { network, replica, disk, add } = await queueWorld();
  const replicas = [];
  for (const dataDir of "0123") replicas.push(await replica({ dataDir }));
  await add(["before"]);
  await network.advance(15_000);
  const { queue } = replicas[2]!;
  const voters = async () => (await network.until(queue.status())).voting.voters;
  const before = await voters();
  disk(`${hanging}`).volume.beforeCall = () => new Promise(() => {});
  await add(["during"]);
  await network.advance(90_000);
  const { address } = replicas[hanging]!.peer;
  expect(before.map((voter) => voter.address)).toContain(address);
  expect(await voters()).toHaveLength(3);
  expect((await voters()).map((voter) => voter.address)).not.toContain(address);
  network.crash(replicas[1 - hanging]!.peer);
  await network.until(queue.add("after"));
  expect(await network.until(queue.count("waiting"))).toBe(3);
});

test("the copy of a running directory gives up its files, even if its clock is behind", async () => {
  const { network, replica, disk, add } = await queueWorld();
  const original = await replica({ dataDir: "a", copies: 1 });
  await add(["before"]);
  await network.advance(1_000);
  const { processes: _processes, sockets: _sockets, ...stored } = disk("a").volume;
  const image = structuredClone(stored);
  await add(["after"]);
  Object.assign(disk("b").volume, image);
  const copy = await replica({ dataDir: "b", copies: 1 }, -2 * 86_400_000);
  await network.advance(30_000);
  for (const { queue } of [original, copy]) expect(await network.until(queue.count("waiting"))).toBe(2);
});
