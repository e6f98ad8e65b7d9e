/** Factories with `store: true` also join the running queues that only other processes use. */
import { expect, test } from "vitest";
import { localQueues, openQueue } from "../../../src/durable/queue/index.ts";
import { type BackendOptions, createBackendFactory } from "../../../src/integrations/bullmq/index.ts";
import { createTestNetwork } from "../../../src/sim/test-network.ts";
import { closedAtEnd } from "../../support/cleanup.ts";
import { virtualWorld } from "./virtual-world.ts";
import { bullOn } from "./world.ts";

const outcomeOf = (call) =>
  call.then(
    () => "stored",
    ({ code }) => code,
  );

/** Factories in memory, which may have a service name and a queue of their own. */
async function services(copies: number) {
  const world = await virtualWorld();
  async function factory(service?: string, opens?: string) {
    const started = await world.start({ store: true, copies, service });
    if (opens !== undefined) await world.until(started.queue(opens).waitUntilReady());
    await world.network.advance(3_000);
    return { ...started, stores: () => localQueues(started.peer).some(({ name }) => name === "bull:mail") };
  }
  return { ...world, factory };
}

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
  const replica = network.addPeer({ dataDir: "disk" });
  await network.until(openQueue(replica, "bull:mail", { copies: 1 }));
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
  const [first, volunteer] = [await start(options), await start(options)];
  const queue = (await start()).queue();
  await until(first.queue().add("remind", {}, { delay: 86_400_000 }));
  await until(first.peer.drain());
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

test.each([undefined, "shop"])("a factory named %s creates no queue for a client", async (service) => {
  const { factory, start, until } = await services(1);
  await factory(service);
  const queue = (await start({ service })).queue();
  await expect(until(queue.add("job", 0))).rejects.toThrow("Start the service that stores it");
});

test.each([1, 2, 3])("volunteers that start together stop at 2 × %i − 1 replicas", async (copies) => {
  const { factory, network, until } = await services(copies);
  const volunteers = [];
  for (let index = 0; index < 2 * copies + 1; index++) volunteers.push(await factory());
  await until((await factory(undefined, "mail")).queue().add("job", 0));
  await network.advance(10_000);
  expect(volunteers.filter(({ stores }) => stores())).toHaveLength(2 * copies - 2);
});

test.each([
  [1, undefined, undefined],
  [2, undefined, undefined],
  [1, "shop", "shop"],
  [2, "shop", "shop"],
  [1, undefined, "shop"],
  [1, "shop", undefined],
])(
  "with %i copies, rollouts from the name %s to %s keep a queue that no new process opens",
  async (copies, before, after) => {
    const { factory, start, network, until } = await services(copies);
    const running = [];
    for (let index = 0; index < copies; index++) running.push(await factory(before, "mail"));
    const queue = (await start({ service: "web" })).queue();
    for (let index = 0; index < 3 * copies; index++) {
      await until(queue.add("job", 0));
      running.push(await factory(after, `own${index}`));
      await network.until(running.shift().peer.drain(), { limitMs: 2_000 });
    }
    expect(await until(queue.count())).toBe(3 * copies);
  },
);

test("a queue with one copy moves to a process of its own service, and never to another's", async () => {
  const { factory, until } = await services(1);
  const [first, other, second] = [await factory("shop", "mail"), await factory("billing"), await factory("shop")];
  await until(first.queue().add("job", 0));
  await until(first.peer.drain());
  expect([other.stores(), second.stores()]).toEqual([false, true]);
  await until(outcomeOf(second.peer.drain()));
  expect([other.stores(), second.warnings.map(({ code }) => code)]).toEqual([false, ["jobs-lost"]]);
});

test("another service makes up only the missing copies, and leaves when the queue has its own", async () => {
  const { factory, network, until } = await services(2);
  const [owner, ...others] = [await factory("shop", "mail"), await factory("billing"), await factory("billing")];
  await until(owner.queue().add("job", 0));
  expect(others.map(({ stores }) => stores())).toEqual([true, false]);
  await factory("shop", "mail");
  await network.advance(5_000);
  expect([others.map(({ stores }) => stores()), await until(owner.queue().count())]).toEqual([[false, false], 1]);
});
