/** A service may lend a copy to the queue of another, but never replaces that queue's own replicas. */
import { expect, test } from "vitest";
import { serviceWorld } from "./services.js";
import { jobsOf } from "./virtual-world.js";

const one = { copies: 1 };
const outcomeOf = (adding) =>
  adding.then(
    () => "stored",
    ({ code }) => code,
  );

test.each([
  [1, 1, 1],
  [2, 2, 1],
  [2, 2, 3],
  [2, 3, 3],
])(
  "with %i copies, %i own replicas and %i unrelated ones, a stopped service has all its confirmed jobs",
  async (copies, own, others) => {
    const { service, start, until, network } = await serviceWorld();
    const startAll = async (name, count) => {
      const all = [];
      for (let index = 0; index < count; index++) all.push(await service(`${name}${index}`, name, { copies }));
      return all;
    };
    const [mail, billing] = [await startAll("mail", others), await startAll("billing", own)];
    const queue = (await start()).queue("billing");
    for (const replica of billing) {
      await until(queue.add("job", 0));
      await replica.drain();
      await network.advance(3_000);
    }
    expect(await until(outcomeOf(queue.add("job", 0)))).toBe("timeout");
    for (const replica of mail) await replica.drain();
    await startAll("billing", own);
    expect(await until(queue.count())).toBe(own);
  },
);

test.each(["a client", "its own folder"])(
  "a factory that starts while a queue's owner is down learns of it from %s",
  async (witness) => {
    const { service, start, until } = await serviceWorld();
    const billing = await service("billing", "billing", one);
    let queue = (await start()).queue("billing");
    await until(queue.add("job", 0));
    if (witness === "its own folder") {
      await (await service("mail", "mail", one)).drain();
      await until(queue.close());
    }
    await billing.drain();
    const mail = await service("mail", "mail", one);
    queue = (await start()).queue("billing");
    expect(await until(outcomeOf(queue.add("job", 0)))).toBe("timeout");
    expect(mail.disk.folder.queues()).toEqual(["bull:mail"]);
  },
);

test("a service without files is not the first replica of another queue, even while it starts", async () => {
  const { start, until, network } = await serviceWorld();
  const queue = (await start()).queue();
  const thumbnails = await start({ store: true, ...one });
  const adding = queue.add("job", 0);
  await network.advance(2_000);
  thumbnails.queue("thumbnails");
  await expect(until(adding)).rejects.toThrow("Start the service that stores it");
});

test.each([1, 2])("%i storage-only factories without files create their clients' queues", async (copies) => {
  const { start, until } = await serviceWorld();
  for (let index = 0; index < copies; index++) await start({ store: true, copies });
  expect(await until(outcomeOf((await start()).queue().add("job", 0)))).toBe("stored");
});

test("a storage-only factory without files does not replicate a queue that a client knows has files", async () => {
  const { service, start, until } = await serviceWorld();
  const billing = await service("billing", "billing", one);
  const queue = (await start()).queue("billing");
  await until(queue.add("job", 0));
  await billing.drain();
  await start({ store: true, ...one });
  expect(await until(outcomeOf(queue.add("job", 0)))).toBe("timeout");
});

test.each([
  { copies: 1, count: 1, opens: "main", first: "start" },
  { copies: 1, count: 1, opens: undefined, first: "start" },
  { copies: 2, count: 2, opens: "main", first: "start" },
  { copies: 2, count: 2, opens: "main", first: "stop" },
  { copies: 2, count: 3, opens: "main", first: "stop" },
])(
  "deployments onto empty disks keep a queue that no new process opens: %j",
  async ({ copies, count, opens, first }) => {
    const { service, start, until } = await serviceWorld();
    const running = [];
    for (let index = 0; index < count; index++) running.push(await service(`old${index}`, opens, { copies }));
    for (const process of running) await process.open("tenant");
    const queue = (await start()).queue("tenant");
    await until(queue.add("job", 0));
    for (let index = 0; index < 2 * count; index++) {
      if (first === "stop") await running.shift().drain();
      running.push(await service(`new${index}`, opens, { copies }));
      if (first === "start") await running.shift().drain();
      await until(queue.add("job", 0));
    }
    expect(await until(queue.count())).toBe(1 + 2 * count);
  },
);

test.each([false, true])("a returning owner has its jobs (its stand-in still runs: %s)", async (heirRuns) => {
  const { service, start, until, network } = await serviceWorld();
  const [billing, heir] = [await service("billing", "billing", one), await service("heir", undefined, one)];
  const queue = (await start()).queue("billing");
  await until(queue.add("job", 0));
  await billing.drain();
  await until(heirRuns ? queue.add("job", 0) : heir.peer.drain());
  await service("billing", "billing", one);
  await network.advance(3_000);
  // The stand-in only stores, so the queue is not foreign to it, and it remains a replica.
  if (heirRuns) expect([[...heir.disk.marks], heir.stores("billing")]).toEqual([[], true]);
  expect(await until(queue.count())).toBe(heirRuns ? 2 : 1);
});

test("a factory with files stores a queue that has no owner, also after its restart", async () => {
  const { service, start, until } = await serviceWorld();
  const store = await service("store", undefined, one);
  const queue = (await start()).queue();
  await until(queue.add("job", 0));
  await store.drain();
  await service("store", undefined, one);
  await until(queue.add("job", 0));
  expect(await until(queue.count())).toBe(2);
});

test.each([false, true])(
  "jobs from before the owner's first start reach its file and stay there (the other service restarts: %s)",
  async (restarts) => {
    const { service, start, until } = await serviceWorld();
    let mail = await service("mail", "mail", one);
    const queue = (await start()).queue("billing");
    await until(queue.addBulk(jobsOf(3)));
    if (restarts) mail = await mail.drain().then(() => service("mail", "mail", one));
    await (await service("billing", "billing", one)).drain();
    await mail.drain();
    await service("billing", "billing", one);
    expect(await until(queue.count())).toBe(3);
  },
);

test("identical processes continue a queue after the only one that had opened it has crashed", async () => {
  const { service, start, until, network } = await serviceWorld();
  const [owner] = [await service("a", "tenant"), await service("b", undefined), await service("c", undefined)];
  const queue = (await start()).queue("tenant");
  await until(queue.add("job", 0));
  network.crash(owner.peer);
  await until(queue.add("job", 0));
  expect(await until(queue.count())).toBe(2);
});

test("another service's copy restores the queue when its owner returns, even with an empty disk", async () => {
  const { service, start, until, network } = await serviceWorld();
  const own = [await service("a", "billing"), await service("b", "billing")];
  const mail = await service("mail", "mail");
  const queue = (await start()).queue("billing");
  await until(queue.add("job", 0));
  await until(Promise.all(own.map(({ peer }) => peer.drain())));
  await network.advance(30_000);
  expect(mail.stores("billing")).toBe(false);
  await service("new", "billing");
  expect(await until(queue.count())).toBe(1);
});

test("a queue is no longer foreign once the factory's application opens it, or it is obliterated", async () => {
  const { service, until, network } = await serviceWorld();
  const [owner, other] = [await service("a", "opened", one), await service("b", undefined, one)];
  await owner.open("obliterated");
  await network.advance(3_000);
  expect([...other.disk.marks]).toEqual(["bull:opened", "bull:obliterated"]);
  await other.open("opened");
  await until(owner.queue("obliterated").obliterate());
  await network.advance(3_000);
  expect([...other.disk.marks]).toEqual([]);
});

test("a data directory keeps its jobs when it stops before the directory of an unrelated service", async () => {
  const { directory, until } = await serviceWorld();
  const [billing, mail] = [await directory("billing", "billing"), await directory("mail", "mail")];
  await until(billing.queue.add("job"));
  await billing.drain();
  await mail.drain();
  expect(await until((await directory("billing", "billing")).queue.counts())).toMatchObject({ waiting: 1 });
});

test.each([1, 2])(
  "%i factories that only store keep their queue after scripts with folders have opened it",
  async (copies) => {
    const { service, start, until } = await serviceWorld();
    for (let index = 0; index < copies; index++) await service(`store${index}`, undefined, { copies });
    const queue = (await start()).queue();
    await until(queue.add("job", 0));
    const scripts = [];
    for (let index = 0; index < copies; index++) scripts.push(await service(`script${index}`, "mail", { copies }));
    for (const script of scripts) await script.drain();
    await until(queue.add("job", 0));
    expect(await until(queue.count())).toBe(2);
  },
);

test("a factory without files forgets that an obliterated queue had files", async () => {
  const { service, start, until, network } = await serviceWorld();
  const owner = await service("a", "tenant", one);
  const memory = await start({ store: true });
  await until(memory.queue("own").waitUntilReady());
  const queue = owner.queue("tenant");
  await until(queue.add("job", 0));
  await network.advance(3_000);
  await until(queue.obliterate());
  await until(queue.close());
  await network.advance(3_000);
  await owner.drain();
  // The second copy can only be that of the first factory in memory.
  const reused = (await start({ store: true })).queue("tenant");
  expect(await until(outcomeOf(reused.add("job", 0)))).toBe("stored");
});

test.each(["files", "memory"])("volunteers that join together agree at once on who stays (%s)", async (where) => {
  const { service, start, until, network } = await serviceWorld();
  const next = (disk) => (where === "files" ? service(disk, undefined, one) : start({ store: true, ...one }));
  const running = [await next("a"), await next("b")];
  const queue = (await start()).queue();
  await until(queue.add("job", 0));
  for (const disk of "cdef") {
    running.push(await next(disk));
    await network.advance(1_000);
    await network.until(running.shift().peer.drain(), { limitMs: 2_000 });
  }
  expect(await until(queue.count())).toBe(1);
});
