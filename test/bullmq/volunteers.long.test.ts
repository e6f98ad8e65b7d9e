/** Factories with `store: true` also store the queues that only other processes use. */
import { expect, test } from "vitest";
import { type BackendOptions, createBackendFactory } from "../../src/bullmq/index.js";
import { localQueues, openQueue } from "../../src/queue/index.js";
import { createTestNetwork } from "../../src/sim/test-network.js";
import { closedAtEnd } from "../support/cleanup.js";
import { serviceWorld } from "./services.js";
import { jobsOf, virtualWorld } from "./virtual-world.js";
import { bullOn } from "./world.js";

const one = { copies: 1 };

async function world() {
  const network = closedAtEnd(await createTestNetwork({ peers: 1, seeds: 1, latencyMs: [1, 5] }));
  const client = await openQueue(network.peers[0]!, "bull:mail");
  async function start(options: BackendOptions = { store: true }) {
    const peer = network.addPeer();
    const { queue } = bullOn(createBackendFactory(peer, options));
    await network.advance(3_000);
    const stores = () => localQueues(peer).some(({ role }) => role !== "client");
    return { peer, queue, stores };
  }
  return { network, start, status: () => network.until(client.status()) };
}

test("storing factories supply only the missing replicas of another process's queue, with its limits", async () => {
  const { network, start, status } = await world();
  const volunteers = [];
  for (let i = 0; i < 4; i++) volunteers.push(await start({ store: true, maxJobs: 5 }));
  const owner = await start({ store: true, maxJobs: 50 });
  await network.until(owner.queue().add("job", {}));
  await network.advance(10_000);
  expect(volunteers.filter(({ stores }) => stores())).toHaveLength(2);
  network.crash(owner.peer);
  await network.advance(10_000);
  expect(volunteers.filter(({ stores }) => stores())).toHaveLength(3);
  expect(await status()).toMatchObject({ maxJobs: 50, copies: 2, counts: { waiting: 1 } });
});

test("storing factories keep a queue through a deployment, although no process has it open", async () => {
  const { network, start, status } = await world();
  const old = [await start(), await start(), await start()];
  const mail = old[0]!.queue();
  await network.until(mail.add("job", {}));
  await network.until(mail.close());
  for (let i = 0; i < 3; i++) await start();
  await network.until(Promise.all(old.map(({ peer }) => peer.drain())));
  await network.advance(3_000);
  expect(await status()).toMatchObject({ missingCopies: 0, counts: { waiting: 1 } });
});

test("a factory without files never replicates a file-backed queue, even while its replica restarts", async () => {
  const { network, start } = await world();
  const replica = network.addPeer();
  await network.until(openQueue(replica, "bull:mail", { file: "mail.queue", copies: 1 }));
  const [volunteer, producer] = [await start({ store: true, copies: 1 }), await start({})];
  await network.until(producer.queue().add("job", {}));
  await network.until(replica.drain());
  await network.advance(5_000);
  expect(volunteer.stores()).toBe(false);
});

test("storing factories do not replicate native queues", async () => {
  const { network, start } = await world();
  const [volunteer, other] = [await start(), await start()];
  await network.until(openQueue(other.peer, "reports", { store: true }));
  await network.advance(3_000);
  expect(volunteer.stores()).toBe(false);
});

test("a volunteer in memory keeps its jobs through a crash loop of the process that it makes way for", async () => {
  const { network, until, start } = await virtualWorld();
  const options = { store: true, copies: 1 };
  const volunteer = await start(options);
  const queue = (await start()).queue();
  await until(queue.add("remind", {}, { delay: 86_400_000 }));
  const stored = () => localQueues(volunteer.peer)[0]?.status?.replicas.length;
  const owner = await start(options);
  owner.queue();
  await network.until(() => stored() === 2);
  network.crash(owner.peer);
  await network.advance(10_000);
  const next = await start(options);
  await network.advance(2_000);
  network.crash(next.peer);
  await network.advance(10_000);
  expect(await until(queue.getDelayedCount())).toBe(1);
});

test.each([
  { keeper: "an heir", opens: "main", lifeMs: 0 },
  { keeper: "an heir", opens: "main", lifeMs: 60_000 },
  { keeper: "the holder of a dormant copy", opens: "other", lifeMs: 0 },
  { keeper: "the holder of a dormant copy", opens: "other", lifeMs: 60_000 },
])("with one copy, a factory keeps the jobs when owners crash with their disks: %j", async (plan) => {
  const { service, network, until } = await serviceWorld();
  const old = await service("old", "main", one);
  await old.open("mail");
  await until(old.queue().addBulk(jobsOf(3)));
  const keeper = await service("keeper", plan.opens, one);
  await old.drain();
  for (const disk of ["first", "second", "third"]) {
    const owner = await service(disk, "mail", one);
    await network.advance(plan.lifeMs);
    expect([await until(owner.queue().count()), keeper.stores("mail")]).toEqual([3, false]);
    network.crash(owner.peer);
    await network.advance(5_000);
  }
  await keeper.open("mail");
  expect(await until(keeper.queue().count())).toBe(3);
});

test("with one copy, a storage process still has the jobs when an owner crashes with its disk", async () => {
  const { service, start, network, until } = await serviceWorld();
  await service("store", undefined, one);
  const queue = (await start()).queue();
  await until(queue.addBulk(jobsOf(3)));
  const owner = await service("script", "mail", one);
  await until(owner.queue().add("job", 0));
  await network.advance(1_000);
  network.crash(owner.peer);
  await network.advance(10_000);
  expect(await until(queue.count())).toBe(4);
});
