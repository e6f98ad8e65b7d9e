/** The queues of a data directory: who holds their files, and which directories store them. */
import { describe, expect, test } from "vitest";
import { Directory } from "../../../src/durable/engine/directory.ts";
import { listQueues } from "../../../src/durable/queue/entry/open-queue.ts";
import { visitQueue } from "../../../src/durable/queue/entry/visit-queue.ts";
import { type DirectoryProcess, DirectoryWorld } from "../queue/support/directory-world.ts";
import { listed } from "../queue/support/world.ts";

/** A process with the queue `mail`, to which it has added jobs. */
async function producer(world: DirectoryWorld, ...payloads: string[]) {
  const process = await world.start();
  const mail = await process.open();
  for (const payload of payloads) await world.until(mail.add(payload));
  return { ...process, mail, waiting: () => world.until(listed(mail, "waiting")) };
}

async function worker(world: DirectoryWorld) {
  const process = await producer(world);
  process.mail.work(() => {});
  return process;
}

/** Three machines with one process each, which has opened no queue. */
async function threeMachines() {
  const world = new DirectoryWorld(3);
  const processes = [await world.start(0), await world.start(1), await world.start(2)] as const;
  await world.advance(3_000);
  return { world, processes, stored: () => processes.map((process) => process.stored()) };
}

describe("a directory is one copy", () => {
  test("one process holds the files, and the others are its clients", async () => {
    const world = new DirectoryWorld();
    const [first, second] = [await producer(world, "a"), await producer(world, "b")];
    expect([first.stored(), second.stored()]).toEqual([["mail"], []]);
    expect(await second.waiting()).toEqual(["a", "b"]);
    expect(await world.until(second.mail.status())).toMatchObject({ copies: 1, missingCopies: 0 });
  });

  test.each<[string, (holder: DirectoryProcess) => unknown]>([
    ["kill", (holder) => holder.kill()],
    ["drain", (holder) => holder.peer.drain()],
    ["close", (holder) => holder.peer.close()],
  ])("another process takes over within a second of a %s", async (_how, end) => {
    const world = new DirectoryWorld();
    const [first, second] = [await producer(world, "a"), await producer(world, "b")];
    const endedAt = world.now;
    await world.until(Promise.resolve(end(first)));
    await world.until(second.mail.add("c"));
    expect(world.now - endedAt).toBeLessThan(1_000);
    expect([second.stored(), await second.waiting()]).toEqual([["mail"], ["a", "b", "c"]]);
  });

  test("a process that starts as the holder is killed does not wait for the dead one", async () => {
    const world = new DirectoryWorld();
    const [first] = [await producer(world, "a"), await producer(world)];
    await world.advance(1_000);
    const killedAt = world.now;
    first.kill();
    await world.advance(100);
    await producer(world, "b");
    expect(world.now - killedAt).toBeLessThan(1_000);
  });

  test("a stalled holder is replaced, and becomes a client when it resumes", async () => {
    const world = new DirectoryWorld();
    const [first, second] = [await producer(world, "a"), await producer(world)];
    const thaw = world.disturb(first, "freeze");
    await world.until(second.mail.add("b"));
    expect(world.holders()).toEqual([first.number, second.number]);
    thaw();
    await world.advance(5);
    await world.until(first.mail.add("c"));
    await world.advance(3_000);
    expect([first.stored(), world.holders().length]).toEqual([[], 2]);
    first.kill();
    expect(await second.waiting()).toEqual(["a", "b", "c"]);
  });

  test("a holder whose lock was taken since its last check still opens a further queue", async () => {
    const world = new DirectoryWorld();
    const [first, second] = [await producer(world), await producer(world)];
    world.disturb(first, "delete");
    await world.start();
    const reports = await first.open("reports");
    await world.until(reports.add("a"));
    expect(await world.until(listed(await second.open("reports"), "waiting"))).toEqual(["a"]);
  });

  test("the holder writes a deleted directory again", async () => {
    const world = new DirectoryWorld();
    const [first, second] = [await producer(world, "a"), await producer(world)];
    world.disturb(first, "delete");
    await world.advance(5_000);
    first.kill();
    expect(await second.waiting()).toEqual(["a"]);
  });

  test("a process that notices the deletion first does not serve an empty queue", async () => {
    const world = new DirectoryWorld();
    const first = await producer(world, "a");
    await world.advance(1_000);
    const second = await producer(world);
    // The first process has just checked the directory, and the second checks a second before it does so again.
    await world.advance(1_100);
    world.disturb(first, "delete");
    const adding = second.mail.add("b");
    await world.advance(1_200);
    expect(await second.waiting()).toContain("a");
    await world.until(adding);
    expect(world.holders()).toEqual([first.number, first.number]);
  });

  test("a process that starts in a deleted directory does not replace the holder's jobs", async () => {
    const world = new DirectoryWorld();
    const first = await producer(world, "a");
    world.disturb(first, "delete");
    const second = await producer(world, "b");
    await world.advance(10_000);
    first.kill();
    expect((await second.waiting()).sort()).toEqual(["a", "b"]);
  });

  test("a holder that closes in a deleted directory writes its jobs before a newcomer takes over", async () => {
    const world = new DirectoryWorld(1, { syncMs: 100 });
    const first = await producer(world, "a");
    world.disturb(first, "delete");
    const closing = first.peer.close();
    await world.advance(50);
    const second = await producer(world);
    await world.until(closing);
    expect(await second.waiting()).toEqual(["a"]);
  });

  test("the holder imports the queue that a script has left in a deleted directory", async () => {
    const world = new DirectoryWorld();
    const first = await producer(world);
    world.disturb(first, "delete");
    const script = await world.start();
    await world.until((await script.open("reports")).add("a"));
    await world.until(script.peer.drain());
    await world.advance(5_000);
    expect(first.stored()).toEqual(["mail", "reports"]);
  });
});

test("the options that a script passes end when it exits", async () => {
  const world = new DirectoryWorld();
  const api = await producer(world, "a");
  const { maxBytes } = await world.until(api.mail.status());
  const script = await world.start();
  await script.open("mail", { copies: 2, maxJobs: 1, maxBytes: 2 ** 30 });
  await world.advance(1_000);
  expect(await world.until(api.mail.status())).toMatchObject({ copies: 2, maxJobs: 1, maxBytes: 2 ** 30 });
  await world.until(script.peer.drain());
  await world.until(api.mail.add("b"));
  expect(await world.until(api.mail.status())).toMatchObject({ copies: 1, maxBytes });
});

describe("a busy worker does not stall the API", () => {
  test("the files move to a long-running process without workers, and stay there", async () => {
    const world = new DirectoryWorld();
    const [first, api] = [await worker(world), await producer(world), await producer(world)];
    await world.advance(10_000);
    const holders = world.holders();
    expect(holders).toEqual([first.number, expect.any(Number)]);
    world.disturb(first, "freeze");
    const frozenAt = world.now;
    await world.until(api.mail.add("a"));
    expect(world.now - frozenAt).toBeLessThan(100);
    await world.advance(20_000);
    expect(world.holders()).toEqual(holders);
  });

  test("the status counts the worker throughout that move, so its queue never looks unused", async () => {
    const world = new DirectoryWorld();
    const [, api] = [await worker(world), await producer(world)];
    await world.advance(1_000);
    const counts = new Set<number>();
    const asking = async (): Promise<void> => void counts.add((await api.mail.status()).workers);
    for (const endsAt = world.now + 6_000; world.now < endsAt; await world.advance(1)) void asking();
    await world.until(asking());
    expect([world.holders().at(-1), [...counts]]).toEqual([api.number, [1]]);
  });

  test("the files also move to a process that has met the holder while the directory was deleted", async () => {
    const world = new DirectoryWorld();
    const first = await worker(world);
    await world.advance(1_000);
    await worker(world);
    await world.advance(1_100);
    world.disturb(first, "delete");
    const api = await producer(world);
    await world.advance(15_000);
    expect([first.stored(), api.stored()]).toEqual([[], ["mail"]]);
  });

  test("a process that starts during a leader's stall stops waiting once others declare it dead", async () => {
    const { world, processes } = await threeMachines();
    const mail = await processes[1].open();
    await world.until(mail.add("a"));
    const { leader } = await world.until(mail.status());
    const index = processes.findIndex(({ peer }) => peer.id === leader);
    world.disturb(processes[index]!, "freeze");
    await world.advance(25_000);
    const late = await (await world.start((index + 1) % 3)).open();
    await world.advance(12_000);
    const calledAt = world.now;
    await world.until(late.add("b"));
    expect(world.now - calledAt).toBeLessThan(1_000);
  });

  test("the files do not move to a script", async () => {
    const world = new DirectoryWorld();
    const first = await worker(world);
    await world.advance(10_000);
    const script = await producer(world, "a");
    await world.advance(4_000);
    await world.until(script.peer.drain());
    await world.advance(5_000);
    expect(world.holders()).toEqual([first.number]);
  });

  test("the files do not move back to a process that has stopped its worker", async () => {
    const world = new DirectoryWorld();
    const first = await producer(world);
    const stop = first.mail.work(() => {});
    const second = await producer(world);
    await world.advance(10_000);
    stop();
    second.mail.work(() => {});
    await world.advance(20_000);
    expect(world.holders()).toEqual([first.number, second.number]);
  });

  test("after a kill, a process without workers takes the files before one with workers", async () => {
    const world = new DirectoryWorld();
    const [first, , api] = [await producer(world), await worker(world), await producer(world)];
    await world.advance(10_000);
    first.kill();
    await world.advance(10_000);
    expect(world.holders()).toEqual([first.number, api.number]);
  });
});

describe("no queue is stranded", () => {
  test("a process finds all queues at its start", async () => {
    const world = new DirectoryWorld();
    const script = await producer(world, "a");
    await world.until((await script.open("reports")).add("b"));
    await world.until(script.peer.drain());
    const next = await world.start();
    expect(await world.until(listQueues(next.peer))).toEqual([
      { name: "mail", replicas: 1, workers: 0 },
      { name: "reports", replicas: 1, workers: 0 },
    ]);
  });

  test("the holder stores a queue that only another process opens", async () => {
    const world = new DirectoryWorld();
    const holder = await world.start();
    await producer(world, "a");
    expect(holder.stored()).toEqual(["mail"]);
  });

  test("a queue that one process opens is stored by all directories, with two copies", async () => {
    const { world, processes, stored } = await threeMachines();
    const mail = await processes[0].open();
    await world.until(mail.add("a"));
    expect(await world.until(mail.status())).toMatchObject({ copies: 2, missingCopies: 0 });
    await world.advance(1_000);
    expect(stored()).toEqual([["mail"], ["mail"], ["mail"]]);
    processes[0].kill();
    expect(await world.until(listed(await processes[1].open(), "waiting"))).toEqual(["a"]);
  });

  test("a voter whose process passes store: false has the queue too, because all queues share their voters", async () => {
    const { world, processes, stored } = await threeMachines();
    const mail = await processes[2].open("mail", { store: false });
    await world.until(mail.add("a"));
    await world.advance(3_000);
    expect(stored()).toEqual([["mail"], ["mail"], ["mail"]]);
  });

  test("a holder that opts out passes the files to another process", async () => {
    const world = new DirectoryWorld();
    const [first, second] = [await producer(world, "a"), await producer(world)];
    Directory.optOut(first.peer);
    await world.advance(1_000);
    expect([first.stored(), second.stored(), await first.waiting()]).toEqual([[], ["mail"], ["a"]]);
  });

  test("the holder applies the options of another process", async () => {
    const world = new DirectoryWorld();
    const holder = await producer(world, "a");
    const script = await world.start();
    await script.open("mail", { maxJobs: 2 });
    await world.advance(100);
    await world.until(holder.mail.add("b"));
    await expect(world.until(holder.mail.add("c"))).rejects.toMatchObject({ code: "busy" });
  });

  test("an obliterated queue is forgotten, and can be used again", async () => {
    const world = new DirectoryWorld();
    const holder = await world.start();
    const client = await producer(world, "a");
    await world.obliterate(client, client.mail);
    await world.advance(3_000);
    expect(holder.stored()).toEqual([]);
    expect(await (await producer(world, "b")).waiting()).toEqual(["b"]);
  });

  test("all three directories forget an obliterated queue", async () => {
    const { world, processes, stored } = await threeMachines();
    const mail = await processes[0].open();
    await world.until(mail.add("a"));
    await world.advance(1_000);
    await world.obliterate(processes[0], mail);
    await world.advance(10_000);
    expect(stored()).toEqual([[], [], []]);
  });

  test("a directory that has missed an obliteration does not bring the jobs back", async () => {
    const { world, processes } = await threeMachines();
    const mail = await processes[0].open();
    await world.until(mail.add("a"));
    await world.advance(1_000);
    processes[1].kill();
    await world.obliterate(processes[0], mail);
    await world.advance(10_000);
    const returned = await world.start(1);
    await world.advance(10_000);
    expect(returned.stored()).toEqual([]);
    expect(await world.until(listed(await returned.open(), "waiting"))).toEqual([]);
  });
});

test("calls move on to the next holder while the close of the last one waits for a frozen process", async () => {
  const world = new DirectoryWorld();
  const [holder, other, frozen] = [await world.start(), await world.start(), await world.start()];
  await holder.open();
  const queue = await other.open();
  await world.until(queue.counts());
  await world.advance(3_000);
  world.disturb(frozen, "freeze");
  holder.peer.send(frozen.peer.id, "news", "").catch(() => {});
  const { now } = world;
  const closing = holder.peer.close({ timeoutMs: 20_000 });
  await world.until(Promise.all([queue.counts(), queue.add("a")]));
  const answeredMs = world.now - now;
  await world.until(closing);
  expect([answeredMs < 5_000, world.now - now > 10_000]).toEqual([true, true]);
});

test("a command waits for a queue that is still being created, and refuses a mistyped name at once", async () => {
  const world = new DirectoryWorld(3, { syncMs: 200 });
  const [first, second] = [await world.start(0), await world.start(1), await world.start(2)];
  await first.open();
  await world.advance(50);
  const pause = (name: string) => world.until(visitQueue(second.peer, name, {}, (queue) => queue.pause()));
  await expect(pause("male")).rejects.toMatchObject({ code: "no-responder" });
  await pause("mail");
});
