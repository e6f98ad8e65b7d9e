/** Drains of a process whose handlers await jobs that the same process must run. */
import { describe, expect, test } from "vitest";
import { openQueue, type Queue } from "../../../../src/durable/queue/index.ts";
import { createTestNetwork, type Peer } from "../../../../src/index.ts";
import { closedAtEnd } from "../../../support/cleanup.ts";
import { kept, run, shop } from "../support/shop.ts";
import { sleep } from "../support/world.ts";

describe.each([
  ["the holder of a data directory", {}],
  ["a client of the holder", { peers: 2 }],
  ["the only replica, in memory", { dataDir: "", options: () => ({ store: true, copies: 1 }) }],
])("the drain of %s", (_name, setup) => {
  test.each([0, 1_200])("finishes a job that awaits jobs of two more queues, %i ms after its start", async (ms) => {
    const { network, app, orders, parcels, labels, done, work, drain } = await shop(setup);
    await network.advance(3_000);
    work(labels);
    work(parcels, (text) => run(labels, `label of ${text}`));
    work(orders, async () => {
      await sleep(app, 1_000);
      for (const parcel of ["a", "b"]) await run(parcels, parcel, 300);
    });
    await network.until(orders.add("order"));
    await network.advance(50 + ms);
    expect(await drain()).toBeLessThan(5_000);
    expect(done).toEqual(["label of a", "a", "label of b", "b", "order"]);
  });
});

test.each(["answer", "listen"] as const)("a drain finishes a handler of %s that awaits a job", async (kind) => {
  const { network, app, labels, done, work, drain } = await shop({ peers: 2 });
  work(labels);
  app[kind]("print", () => run(labels, "label", 1_000));
  await network.advance(500);
  void network.peers[0]![kind === "answer" ? "request" : "publish"]("print", "");
  await network.advance(200);
  expect([(await drain()) < 3_000, done]).toEqual([true, ["label"]]);
});

test("a drain starts the jobs that were added before the awaited one, but no later one, although a slot is free", async () => {
  const { network, app, orders, parcels, done, work, drain } = await shop();
  const starts: string[] = [];
  work(parcels, (text) => sleep(app, 100 * starts.push(text)), 2);
  work(orders, async () => {
    await sleep(app, 1_000);
    await parcels.add("earlier");
    await run(parcels, "awaited");
    await parcels.add("later");
    await sleep(app, 1_000);
  });
  await network.until(orders.add("order"));
  await network.advance(100);
  await drain();
  expect(done).toEqual(["earlier", "awaited", "order"]);
});

test("a job that is awaited by its key starts too", async () => {
  const { network, app, orders, parcels, done, work, drain } = await shop();
  work(parcels);
  work(orders, async () => {
    await sleep(app, 1_000);
    await parcels.add("parcel", { ...kept, key: "p" });
    await parcels.waitFor("p");
  });
  await network.until(orders.add("order"));
  await network.advance(100);
  await drain();
  expect(done).toEqual(["parcel", "order"]);
});

test("an awaited job does not start once the handlers that may need it have ended", async () => {
  const { network, app, orders, labels, done, work, drain } = await shop();
  work(orders, () => sleep(app, 1_000));
  work(labels, () => sleep(app, 3_000));
  await network.until(Promise.all([orders.add("order"), labels.add("running")]));
  await network.advance(100);
  run(labels, "request").catch(() => {});
  await network.advance(100);
  await drain();
  expect(done).toEqual(["order", "running"]);
});

test.each(["a job", "a responder"])("a leader that drains too stays for the jobs that %s awaits", async (kind) => {
  const { network, app, orders, parcels, done, work, drain } = await shop({ peers: 2 });
  const [leader] = network.peers;
  async function ship(): Promise<void> {
    for (const parcel of ["a", "b", "c"]) await run(parcels, parcel, 1_500);
  }
  work(parcels);
  work(orders, ship);
  app.answer("ship", ship);
  await network.advance(500);
  expect((await network.until(parcels.status())).leader).toBe(leader.id);
  await network.until(parcels.add("unawaited", { delayMs: 1_000 }));
  if (kind === "a job") await network.until(orders.add("order"));
  else leader.request("ship", "", { timeoutMs: 60_000 }).catch(() => {});
  await network.advance(200);
  const leaving = leader.drain();
  expect(await drain()).toBeLessThan(10_000);
  await network.until(leaving);
  expect(done.filter((text) => text !== "order")).toEqual(["a", "b", "c"]);
});

test("a draining leader on another machine stays for a responder of another process, and does not fail for it", async () => {
  const network = closedAtEnd(await createTestNetwork({ peers: 1, latencyMs: [1, 2] }));
  const [app, leader] = [network.peers[0], network.addPeer({ dataDir: "leader" })];
  await network.until(openQueue(leader, "parcels", { copies: 1 }));
  const parcels = await network.until(openQueue(app, "parcels"));
  const done = [];
  parcels.work((job) => void done.push(job.text()));
  app.answer("ship", async () => {
    for (const parcel of ["a", "b", "c", "d"]) await run(parcels, parcel, 3_000);
  });
  await network.advance(500);
  app.request("ship", "", { timeoutMs: 60_000 }).catch(() => {});
  await network.advance(200);
  await network.until(Promise.all([leader.drain({ timeoutMs: 20_000 }), app.drain({ timeoutMs: 20_000 })]));
  expect(done).toEqual(["a", "b", "c", "d"]);
});

test("a drain whose own replica leads ends although a listener keeps awaiting jobs", async () => {
  const network = closedAtEnd(await createTestNetwork({ peers: 1, latencyMs: [1, 2] }));
  const [publisher, app] = [network.peers[0], network.addPeer({ dataDir: "app" })];
  const labels = await network.until(openQueue(app, "labels", { copies: 1 }));
  labels.work(() => sleep(app, 1_000), { concurrency: 8 });
  app.listen("print", () => run(labels, "label"));
  void (async () => {
    for (;;) await publisher.publish("print", "").then(() => sleep(publisher, 300));
  })().catch(() => {});
  await network.advance(2_000);
  const begunAt = network.now;
  await network.until(app.drain());
  expect(network.now - begunAt).toBeLessThan(5_000);
});

test.each([0, 2])("three machines that drain together finish the jobs that machine %i awaits", async (index) => {
  const network = closedAtEnd(await createTestNetwork({ peers: 1, latencyMs: [1, 2] }));
  const machines = [];
  for (const dataDir of ["a", "b", "c"]) {
    const peer = network.addPeer({ dataDir });
    await network.advance(1_000);
    machines.push(await network.until(Promise.all([openQueue(peer, "orders"), openQueue(peer, "parcels")])));
  }
  const [orders, parcels] = machines[index];
  const done = [];
  parcels.work((job) => void done.push(job.text()));
  orders.work(async () => {
    for (const parcel of ["a", "b", "c"]) await run(parcels, parcel, 1_500);
    done.push("order");
  });
  await network.advance(10_000);
  await network.until(Promise.all([orders.add("order"), parcels.add("unawaited", { delayMs: 1_000 })]));
  await network.advance(200);
  await network.until(Promise.all(network.peers.map((peer) => peer.drain())));
  expect(done).toEqual(["a", "b", "c", "order"]);
});

test("a listener that awaits a job for each of a stream of messages does not keep a drain going", async () => {
  const { network, app, labels, work, drain } = await shop({ peers: 2 });
  work(labels, () => sleep(app, 1_000), 8);
  app.listen("print", () => run(labels, "label"));
  void (async () => {
    for (;;) await network.peers[0].publish("print", "").then(() => sleep(network.peers[0], 300));
  })().catch(() => {});
  await network.advance(2_000);
  expect(await drain()).toBeLessThan(5_000);
});

test("a waitFor that began before every running job does not make a drain start its job", async () => {
  const { network, app, orders, labels, done, work, drain } = await shop();
  work(labels);
  work(orders, () => sleep(app, 3_000));
  const outcome = run(labels, "label", 1_000).catch(({ code }) => code);
  await network.advance(100);
  await network.until(orders.add("order"));
  await network.advance(100);
  await drain();
  expect([done, await outcome]).toEqual([["order"], "closed"]);
});

describe("waits that belong to no handler", () => {
  /** Like a web server that keeps serving requests, each of which awaits a job. */
  async function serveRequests(app: Peer, queue: Queue): Promise<void> {
    for (;;) {
      run(queue, "request").catch(() => {});
      await sleep(app, 170);
    }
  }

  test("do not let two workers keep each other going", async () => {
    const { network, app, orders, labels, work, drain } = await shop();
    for (const queue of [orders, labels]) {
      work(queue, () => sleep(app, 1_000), 8);
      serveRequests(app, queue).catch(() => {});
    }
    await network.advance(3_000);
    expect(await drain()).toBeLessThan(5_000);
  });

  test("do not keep a drain from finishing the jobs that really await another queue", async () => {
    const { network, app, orders, parcels, work, drain } = await shop();
    work(parcels, () => sleep(app, 500), 8);
    work(orders, () => run(parcels, "parcel"), 8);
    serveRequests(app, orders).catch(() => {});
    await network.advance(3_000);
    expect(await drain()).toBeLessThan(5_000);
  });

  test.each([1, 2])("do not make a drain fail if their job outlasts its timeout, with %i processes", async (peers) => {
    const { network, app, orders, labels, done, work, drain } = await shop({ peers });
    work(orders, () => sleep(app, 3_000));
    work(labels, () => sleep(app, 60_000));
    await network.until(orders.add("order"));
    await network.advance(100);
    run(labels, "request", 1_000).catch(() => {});
    await network.advance(100);
    expect(await drain(5_000)).toBeGreaterThanOrEqual(5_000);
    const next = await network.until(openQueue(network.addPeer({ dataDir: "shop" }), "labels"));
    next.work((job) => void done.push(`attempt ${job.attempt} of ${job.text()}`));
    await network.advance(5_000);
    expect(done).toEqual(["order", "attempt 1 of request"]);
  });

  test("start only their own jobs", async () => {
    const { network, app, orders, labels, done, work, drain } = await shop();
    work(orders, () => sleep(app, 18_000));
    work(labels, () => sleep(app, 7_500));
    await network.until(Promise.all([orders.add("order"), ...[..."abcd"].map((text) => labels.add(text))]));
    await network.advance(100);
    run(labels, "request").catch(() => {});
    await network.advance(100);
    await drain();
    expect(done).toEqual(["a", "request", "order"]);
  });
});

test("a job that the drain has started can await a third queue after the first job has ended", async () => {
  const { network, app, orders, parcels, labels, done, work, drain } = await shop();
  work(labels);
  work(parcels, () => sleep(app, 5_000).then(() => run(labels, "label")));
  work(orders, async () => {
    await sleep(app, 1_000);
    await Promise.race([run(parcels, "parcel").catch(() => {}), sleep(app, 1_000)]);
  });
  await network.until(orders.add("order"));
  await network.advance(100);
  await drain();
  expect(done).toEqual(["order", "label", "parcel"]);
});

test("a waitFor that began while no listener was running does not count for a later one", async () => {
  const { network, app, labels, done, work, drain } = await shop({ peers: 2 });
  work(labels, () => sleep(app, 60_000));
  app.listen("print", () => sleep(app, 3_000));
  await network.advance(500);
  const outcome = run(labels, "request", 1_000).catch(({ code }) => code);
  await network.advance(100);
  await network.until(network.peers[0].publish("print", ""));
  await network.advance(100);
  expect([(await drain()) < 5_000, done, await outcome]).toEqual([true, [], "closed"]);
});

test("an awaited job is left to the worker of a process that stays", async () => {
  const { network, all, orders, labels, done, work, drain } = await shop({ peers: 2 });
  work(labels);
  all[0][2].work(() => {});
  work(orders, async () => {
    for (const label of ["a", "b", "c"]) await run(labels, label, 500);
  });
  await network.until(orders.add("order"));
  await network.advance(100);
  await drain();
  expect(done).toEqual(["order"]);
});

test("a drain does not resume a worker that the application has stopped, and its timeout names the queues and jobs", async () => {
  const { network, orders, labels, work, drain } = await shop();
  work(labels)();
  const label = await network.until(labels.add("label", kept));
  work(orders, () => labels.waitFor(label));
  const order = await network.until(orders.add("order"));
  await network.advance(100);
  const { code, message } = await drain().catch((error) => error);
  expect(code).toBe("timeout");
  expect(message).toContain(`the queue "orders" (running job ${order}), the queue "labels" (awaited job ${label})`);
  expect(message).not.toContain("parcels");
});

test("a close that times out names five of its running jobs", async () => {
  const { network, orders, work } = await shop();
  work(orders, () => new Promise(() => {}), 7);
  const ids = await network.until(Promise.all([..."abcdefg"].map((text) => orders.add(text))));
  await network.advance(100);
  await expect(network.until(orders.close({ waitMs: 1_000 }))).rejects.toThrow(
    `(running jobs ${ids.slice(0, 5).join(", ")} and others)`,
  );
});
