/** Factories with equal service names inherit and create each other's queues, and those with different names never do. */
import { expect, test } from "vitest";
import { serviceWorld } from "./services.js";
import { jobsOf } from "./virtual-world.js";

const outcomeOf = (call) =>
  call.then(
    () => "stored",
    ({ code }) => code,
  );

async function world() {
  const world = await serviceWorld();
  let disks = 0;
  /** Starts a storing process of a service, whose application opens the queue `opens`. */
  async function factory(where: string, service: string | undefined, opens: string | undefined, copies = 1) {
    if (where === "files") return world.service(`disk${++disks}`, opens, { copies, service });
    const started = await world.start({ store: true, copies, service });
    if (opens !== undefined) await world.until(started.queue(opens).waitUntilReady());
    await world.network.advance(3_000);
    return started;
  }
  const client = async (service: string | undefined) => (await world.start({ service })).queue("tenant");
  return { ...world, factory, client };
}

test.each([
  ["memory", "shop", "own", "shop", "stored"],
  ["memory", "shop", "own", undefined, "timeout"],
  ["memory", undefined, "own", "shop", "timeout"],
  ["memory", undefined, undefined, "shop", "stored"],
  ["memory", "shop", undefined, undefined, "stored"],
  ["memory", "mail", undefined, "shop", "timeout"],
  ["files", "shop", "own", "shop", "stored"],
  ["files", undefined, undefined, "shop", "stored"],
  ["files", "mail", undefined, "shop", "timeout"],
])(
  "a factory with %s, named %s, that has opened %s, gets a job from %s: %s",
  async (where, name, opens, user, outcome) => {
    const { factory, client, until } = await world();
    await factory(where, name, opens);
    expect(await until(outcomeOf((await client(user)).add("job", 0)))).toBe(outcome);
  },
);

test("a client whose queue no factory creates is advised to name its service", async () => {
  const { factory, client, until } = await world();
  await factory("memory", undefined, "own");
  await expect(until((await client(undefined)).add("job", 0))).rejects.toThrow("HEARSAY_SERVICE");
});

test("a factory in memory does not create a queue of its service that has had files", async () => {
  const { factory, client, until } = await world();
  const owner = await factory("files", "shop", "tenant");
  const queue = await client("shop");
  await until(queue.add("job", 0));
  await until(owner.peer.drain());
  await factory("memory", "shop", "own");
  expect(await until(outcomeOf(queue.add("job", 0)))).toBe("timeout");
});

test.each([
  ["files", 1],
  ["files", 2],
  ["memory", 1],
  ["memory", 2],
])("factories of one service with %s and %i copies inherit without a common queue", async (where, copies) => {
  const { factory, client, until } = await world();
  const running = [];
  for (let index = 0; index < copies; index++) running.push(await factory(where, "shop", "tenant", copies));
  const queue = await client("web");
  for (let index = 0; index < 2 * copies; index++) {
    await until(queue.add("job", 0));
    running.push(await factory(where, "shop", `own${index}`, copies));
    await until(running.shift().peer.drain());
  }
  expect(await until(queue.count())).toBe(2 * copies);
});

test.each(["files", "memory"])("a queue that was created for a client stays within its service (%s)", async (where) => {
  const { factory, client, until } = await world();
  const first = await factory(where, "shop", "own");
  const creator = await client("shop");
  await until(creator.add("job", 0));
  await until(creator.close());
  const queue = await client("mail");
  await factory(where, "mail", undefined);
  const second = await factory(where, "shop", "other");
  await until(first.peer.drain());
  expect(await until(queue.count())).toBe(1);
  await until(queue.close());
  await until(outcomeOf(second.peer.drain()));
  expect(await until(outcomeOf((await client("shop")).count()))).toBe("timeout");
});

test.each([
  ["files", "files", "tenant-of-both"],
  ["files", "files", undefined],
  ["files", "memory", undefined],
  ["memory", "files", undefined],
  ["memory", "memory", undefined],
])("a service with %s leaves nothing to another with %s, which has opened %s", async (own, other, opens) => {
  const { factory, client, until } = await world();
  const billing = await factory(own, "billing", "tenant");
  if (opens !== undefined) await billing.open(opens);
  const mail = await factory(other, "mail", opens);
  const queue = await client("billing");
  await until(queue.add("job", 0));
  await until(outcomeOf(billing.peer.drain()));
  expect(await until(outcomeOf(queue.add("job", 0)))).toBe("timeout");
  expect(mail.disk?.folder.queues() ?? []).not.toContain("bull:tenant");
  expect(billing.warnings.map(({ code }) => code)).toEqual(own === "memory" ? ["jobs-lost"] : []);
});

test("another service still lends a second copy, which serves only next to the queue's own", async () => {
  const { service, client, until } = await world();
  const billing = await service("billing", "tenant", { service: "billing" });
  for (const disk of ["a", "b"]) await service(disk, undefined, { service: "mail" });
  const queue = await client("billing");
  await until(queue.add("job", 0));
  await billing.drain();
  expect(await until(outcomeOf(queue.count()))).toBe("timeout");
  await service("billing", "tenant", { service: "billing" });
  expect(await until(queue.count())).toBe(1);
});

test.each([
  [undefined, "shop"],
  ["shop", undefined],
])("a deployment from the name %s to %s keeps the queues that are opened later", async (before, after) => {
  const { factory, until } = await world();
  let running = await factory("files", before, "tenant");
  await until(running.queue("tenant").addBulk(jobsOf(3)));
  for (const opens of ["a", "b"]) {
    const next = await factory("files", after, opens);
    await running.drain();
    expect(running.warnings).toEqual([]);
    running = next;
  }
  await running.open("tenant");
  expect(await until(running.queue("tenant").count())).toBe(3);
});

test.each(["files", "memory"])("a storage process with %s keeps its queues when it gets a name", async (where) => {
  const { factory, client, until } = await world();
  let running = await factory(where, undefined, undefined);
  const queue = await client("shop");
  for (let round = 0; round < 2; round++) {
    await until(queue.add("job", 0));
    const next = await factory(where, "storage", undefined);
    await until(running.peer.drain());
    running = next;
  }
  expect(await until(queue.count())).toBe(2);
});
