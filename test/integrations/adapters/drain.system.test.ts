/** A drain waits for an adapter's running handlers, with or without their callers, and none of them can fail it. */
import { setTimeout as sleep } from "node:timers/promises";
import { ServiceBroker } from "moleculer";
import cron from "node-cron";
import { BehaviorSubject, defer, firstValueFrom, lastValueFrom, NEVER, Subject } from "rxjs";
import { describe, expect, test, vi } from "vitest";
import { createTestNetwork, type Peer } from "../../../src/index.ts";
import { HearsayTransport } from "../../../src/integrations/adapters/bentocache.ts";
import { HearsayPubSub } from "../../../src/integrations/adapters/graphql.ts";
import { HearsayTransporter } from "../../../src/integrations/adapters/moleculer.ts";
import { mqemitter } from "../../../src/integrations/adapters/mqemitter.ts";
import { ClientHearsay, ServerHearsay } from "../../../src/integrations/adapters/nestjs.ts";
import { HearsayRunCoordinator } from "../../../src/integrations/adapters/node-cron.ts";
import { HearsayMessageProvider } from "../../../src/integrations/adapters/qified.ts";
import { stateOf } from "../../support/api/api-world.ts";
import { linkedPeers, startTestPeer } from "../../support/api/loopback.ts";
import { atEnd, closedAtEnd } from "../../support/cleanup.ts";

/** A drain that waited for its timeout would outlast the test. */
const unlimited = { timeoutMs: 3_600_000 };
const never = (): Promise<never> => new Promise(() => {});
const ignore = (): void => {};
const pair = async () => (await linkedPeers(2)) as [Peer, Peer];

type Handler = () => unknown;

async function nest(own: Peer, other: Peer, handler: Handler, gracefulShutdown = false) {
  const server = new ServerHearsay({ peer: own, gracefulShutdown, gracePeriod: unlimited.timeoutMs });
  for (const pattern of ["call", "event"]) server.addHandler(pattern, async () => handler(), pattern === "event");
  await new Promise((resolve) => server.listen(resolve));
  await expect.poll(() => other.presence("nestjs/patterns").list().length).toBe(1);
  return { server, client: new ClientHearsay({ peer: other }) };
}

async function moleculer(own: Peer, other: Peer, handler: Handler): Promise<ServiceBroker> {
  const [node, caller] = [own, other].map((peer) => {
    const transporter = new HearsayTransporter(peer);
    return new ServiceBroker({ nodeID: peer.id, logger: false, heartbeatInterval: 0, transporter });
  }) as [ServiceBroker, ServiceBroker];
  node.createService({
    name: "s",
    actions: { call: () => handler() },
    events: { event: async () => void (await handler()) },
  });
  atEnd(() => Promise.allSettled([node.stop(), caller.stop()]));
  await Promise.all([node.start(), caller.start()]);
  await caller.waitForServices("s", 0, 10);
  return caller;
}

/** Starts a task that runs once. */
function schedule(name: string, handler: Handler, options: object) {
  let hasRun = false;
  const once = (): unknown => {
    if (hasRun) return undefined;
    hasRun = true;
    return handler();
  };
  const task = cron.schedule("* * * * * *", once, { name, distributed: true, ...options });
  atEnd(() => task.destroy());
  return task;
}

/** Each makes a library call the handler once in the first peer. */
const libraries: Record<string, (own: Peer, other: Peer, handler: Handler) => Promise<unknown>> = {
  async "a Qified handler"(own, other, handler) {
    await new HearsayMessageProvider(own).subscribe("t", { handler: handler as () => Promise<void> });
    await new HearsayMessageProvider(other).publish("t", { id: "1", data: {} });
  },
  async "a GraphQL subscriber"(own, other, handler) {
    await new HearsayPubSub(own).subscribe("t", handler);
    await new HearsayPubSub(other).publish("t", {});
  },
  async "a bus handler"(own, other, handler) {
    await new HearsayTransport(own).setId("own").subscribe("t", handler as () => Promise<void>);
    await new HearsayTransport(other).setId("other").publish("t", {});
  },
  async "a NestJS event handler"(own, other, handler) {
    (await nest(own, other, handler)).client.emit("event", "");
  },
  async "a NestJS request handler"(own, other, handler) {
    (await nest(own, other, handler)).client.send("call", "").subscribe({ error: ignore });
  },
  async "a Moleculer action"(own, other, handler) {
    (await moleculer(own, other, handler)).call("s.call").catch(ignore);
  },
  async "a Moleculer action with a timeout"(own, other, handler) {
    (await moleculer(own, other, handler)).call("s.call", {}, { timeout: 600_000 }).catch(ignore);
  },
  async "an MQEmitter listener"(own, other, handler) {
    mqemitter({ peer: own }).on("t", async (_message, done) => {
      await handler();
      done();
    });
    mqemitter({ peer: other }).emit({ topic: "t" });
  },
  async "a Moleculer event handler"(own, other, handler) {
    await (await moleculer(own, other, handler)).emit("event");
  },
  async "a node-cron task"(own, _other, handler) {
    schedule(own.id, handler, { runCoordinator: new HearsayRunCoordinator(own) });
  },
};

describe.each(Object.entries(libraries))("%s", (_name, start) => {
  test("may await the drain, indirectly and after other awaits", async () => {
    const [own, other] = await pair();
    const { promise, resolve } = Promise.withResolvers<string>();
    const shutDown = async (): Promise<string> => {
      await sleep(5);
      return (await own.drain(unlimited).catch(String)) ?? "resolved";
    };
    await start(own, other, async () => resolve(await shutDown()));
    expect(await promise).toBe("resolved");
  });

  test("may return the drain after other awaits", async () => {
    const [own, other] = await pair();
    const isDraining = Promise.withResolvers();
    await start(own, other, async () => {
      await sleep(5);
      isDraining.resolve();
      return own.drain(unlimited);
    });
    await isDraining.promise;
    await expect(own.drain()).resolves.toBeUndefined();
  });

  test("that starts the drain without waiting for it is finished first", async () => {
    const [own, other] = await pair();
    const started = Promise.withResolvers();
    let isFinished = false;
    await start(own, other, async () => {
      own.drain(unlimited).catch(ignore);
      started.resolve();
      await sleep(700);
      isFinished = true;
    });
    await started.promise;
    await own.drain();
    expect(isFinished).toBe(true);
  });

  test("that never ends is named in the log, and does not fail the drain", async () => {
    const warnings: unknown[] = [];
    const logger = { debug: ignore, info: ignore, error: ignore, warn: (...parts: unknown[]) => warnings.push(parts) };
    const own = await startTestPeer({ logger });
    const other = await startTestPeer({ peers: [own.address] });
    const started = Promise.withResolvers();
    await start(own, other, () => {
      started.resolve();
      return never();
    });
    await started.promise;
    await own.drain({ timeoutMs: 300 });
    expect(JSON.stringify(warnings)).toMatch(
      /drain has given up after 300 ms on [^"]*(Qified|GraphQL|bus|NestJS|Molec|MQEm|cron)/,
    );
  });
});

test("several handlers may await the drain or return it, and it still waits for the others", async () => {
  const [own, other] = await pair();
  const [pubsub, started] = [new HearsayPubSub(own), Promise.withResolvers()];
  let drained: Promise<void> | undefined;
  let isFinished = false;
  await pubsub.subscribe("t", () => (drained = own.drain(unlimited)));
  await pubsub.subscribe("t", async () => await drained);
  await pubsub.subscribe("t", () => Promise.all([own.drain(), pubsub.close()]));
  await pubsub.subscribe("t", async () => {
    started.resolve();
    await sleep(300);
    isFinished = true;
  });
  await new HearsayPubSub(other).publish("t", {});
  await started.promise;
  await drained;
  expect(isFinished).toBe(true);
});

test("a handler that awaits another peer's drain still delays the drain of its own peer", async () => {
  const [own, other] = await pair();
  const started = Promise.withResolvers();
  let isFinished = false;
  await libraries["a GraphQL subscriber"]!(own, other, async () => {
    await other.drain();
    started.resolve();
    await sleep(300);
    isFinished = true;
  });
  await started.promise;
  await own.drain(unlimited);
  expect(isFinished).toBe(true);
});

test("an MQEmitter listener may call back after the drain, which does not wait for it", async () => {
  const network = closedAtEnd(await createTestNetwork({ peers: 2 }));
  const [sender, receiver] = network.peers as [Peer, Peer];
  const drained = Promise.withResolvers();
  mqemitter({ peer: receiver }).on("t", (_message, done) => drained.resolve(receiver.drain().then(() => done())));
  const start = network.now;
  mqemitter({ peer: sender }).emit({ topic: "t" });
  await network.until(drained.promise);
  expect(network.now - start).toBeLessThan(1_000);
});

test("a handler that awaits the drain from a callback does not fail it", async () => {
  const network = closedAtEnd(await createTestNetwork({ peers: 2 }));
  const [other, own] = network.peers as [Peer, Peer];
  const drained = Promise.withResolvers();
  const handler = () => new Promise((resolve) => queueMicrotask(() => drained.resolve(own.drain().then(resolve))));
  await network.until(libraries["a GraphQL subscriber"]!(own, other, handler));
  await expect(network.until(drained.promise)).resolves.toBeUndefined();
});

test("a drain waits for a slow MQEmitter listener, also next to one that takes no callback", async () => {
  const network = closedAtEnd(await createTestNetwork({ peers: 2 }));
  const [sender, receiver] = network.peers as [Peer, Peer];
  const callbacks: (() => void)[] = [];
  mqemitter({ peer: receiver })
    .on("t", ignore)
    .on("t", (_message, done) => callbacks.push(done));
  mqemitter({ peer: sender }).emit({ topic: "t" });
  await network.advance(500);
  const drained = receiver.drain();
  await network.advance(20_000);
  expect(await stateOf(drained)).toBe("pending");
  callbacks[0]!();
  await network.advance(1_000);
  expect(await stateOf(drained)).not.toBe("pending");
  await drained;
});

/** A handler that runs until the test lets it finish. */
function pausedHandler() {
  const [started, resumed] = [Promise.withResolvers(), Promise.withResolvers()];
  return {
    started: started.promise,
    handler: async (): Promise<string> => {
      started.resolve();
      await resumed.promise;
      return "saved";
    },
    /** Without the handler, a drain ends within its 500 ms for responders. */
    async expectAwaitedBy(shutdown: Promise<void>): Promise<void> {
      await sleep(1_500);
      expect(await stateOf(shutdown)).toBe("pending");
      resumed.resolve();
      await shutdown;
    },
  };
}

describe("a drain waits for a Moleculer action", () => {
  test("whose caller has left", async () => {
    const [own, other] = await pair();
    const { handler, started, expectAwaitedBy } = pausedHandler();
    await libraries["a Moleculer action"]!(own, other, handler);
    await started;
    await other.close();
    await expectAwaitedBy(own.drain(unlimited));
  });

  test("whose call has timed out", async () => {
    const [own, other] = await pair();
    const { handler, started, expectAwaitedBy } = pausedHandler();
    const caller = await moleculer(own, other, handler);
    await expect(caller.call("s.call", {}, { timeout: 50 })).rejects.toThrow(/timed out/);
    await started;
    await expectAwaitedBy(own.drain(unlimited));
  });
});

test.each([
  ["before", 50],
  ["long before", 60_000],
])("a drain does not wait for a Moleculer action that awaits it %s its call times out", async (_when, timeout) => {
  const [own, other] = await pair();
  const drained = Promise.withResolvers();
  // It keeps the drain open until the shorter timeout has passed.
  own.onDrain(() => new Promise((resolve) => setTimeout(resolve, 300)));
  const caller = await moleculer(own, other, async () => {
    await own.drain(unlimited);
    drained.resolve();
  });
  caller.call("s.call", {}, { timeout }).catch(ignore);
  await expect(drained.promise).resolves.toBeUndefined();
});

describe("NestJS", () => {
  test.each(["unsubscribes", "closes", "leaves"])(
    "neither a graceful close nor a drain waits for an idle stream whose client %s",
    async (how) => {
      const [own, other] = await pair();
      const { server, client } = await nest(own, other, () => new BehaviorSubject(1), true);
      const first = Promise.withResolvers();
      const reading = client.send("call", "").subscribe({ next: () => first.resolve(), error: ignore });
      await first.promise;
      const closed = server.close();
      await expect.poll(() => other.presence("nestjs/patterns").list()).toEqual([]);
      if (how === "unsubscribes") reading.unsubscribe();
      else await (how === "closes" ? client : other).close();
      await closed;
      await expect(own.drain(unlimited)).resolves.toBeUndefined();
    },
  );

  describe.each(["a promise", "an Observable that has not emitted yet"])("a handler that returns %s", (result) => {
    test.each(["unsubscribes", "closes", "leaves"])("is finished by a drain after its client %s", async (how) => {
      const [own, other] = await pair();
      const { handler, started, expectAwaitedBy } = pausedHandler();
      const { server, client } = await nest(own, other, result === "a promise" ? handler : () => defer(handler));
      const reading = client.send("call", "").subscribe({ error: ignore });
      await started;
      if (how === "unsubscribes") reading.unsubscribe();
      else await (how === "closes" ? client : other).close();
      await server.close();
      await expectAwaitedBy(own.drain(unlimited));
    });
  });

  test.each([
    ["waits for a handler", (work: Promise<void>) => work, "pending"],
    ["does not wait for a stream", () => new BehaviorSubject(1), undefined],
  ])("a drain %s whose client has died", async (_title, handle, state) => {
    const network = closedAtEnd(await createTestNetwork({ peers: 3 }));
    const [own, other] = network.peers as [Peer, Peer];
    const [started, work] = [Promise.withResolvers(), Promise.withResolvers()];
    const server = new ServerHearsay({ peer: own });
    server.addHandler("call", async () => {
      started.resolve();
      return handle(work.promise);
    });
    server.listen(ignore);
    await network.advance(1_000);
    new ClientHearsay({ peer: other }).send("call", "").subscribe({ error: ignore });
    await network.until(started.promise);
    await sleep(0);
    await network.advance(1_000);
    network.crash(other);
    const drained = own.drain(unlimited);
    await network.advance(120_000);
    expect(await stateOf(drained)).toBe(state);
    work.resolve();
    await sleep(0);
    await network.until(drained);
  });

  test("a drain stops waiting for a stream whose client is gone once it emits its first value", async () => {
    const [own, other] = await pair();
    const stream = new Subject<number>();
    const { client } = await nest(own, other, () => stream);
    const reading = client.send("call", "").subscribe();
    await expect.poll(() => stream.observed).toBe(true);
    reading.unsubscribe();
    const drained = own.drain(unlimited);
    stream.next(1);
    await expect(drained).resolves.toBeUndefined();
  });

  test("an Observable that never emits does not fail the drain after its client has left", async () => {
    const [own, other] = await pair();
    const started = Promise.withResolvers();
    await libraries["a NestJS request handler"]!(own, other, () => {
      started.resolve();
      return NEVER;
    });
    await started.promise;
    await other.close();
    await expect(own.drain({ timeoutMs: 300 })).resolves.toBeUndefined();
  });

  test("a graceful close still waits for a handler whose client has given up", async () => {
    const [own, other] = await pair();
    const started = Promise.withResolvers();
    let isFinished = false;
    const handler = async (): Promise<void> => {
      started.resolve();
      await sleep(300);
      isFinished = true;
    };
    const { server, client } = await nest(own, other, handler, true);
    const reading = client.send("call", "").subscribe();
    await started.promise;
    reading.unsubscribe();
    await server.close();
    expect(isFinished).toBe(true);
  });

  test("a drain waits for one stream of a client that has abandoned another", async () => {
    const [own, other] = await pair();
    const streams = [new BehaviorSubject(1), new BehaviorSubject(2)];
    let calls = 0;
    const { client } = await nest(own, other, () => streams[calls++]);
    await firstValueFrom(client.send("call", ""));
    const last = lastValueFrom(client.send("call", ""));
    await expect.poll(() => calls).toBe(2);
    const drained = own.drain(unlimited);
    await sleep(1_000);
    streams[1]!.next(3);
    streams[1]!.complete();
    expect(await last).toBe(3);
    await drained;
  });
});

describe("node-cron", () => {
  test.each([
    ["stopped", "in its random delay"],
    ["destroyed", "in its random delay"],
    ["destroyed", "before the decision"],
  ])("a drain does not wait for a run whose task is %s %s", async (how, when) => {
    const peer = await startTestPeer({});
    const [coordinator, asked] = [new HearsayRunCoordinator(peer), Promise.withResolvers()];
    const shouldRun = coordinator.shouldRun.bind(coordinator);
    vi.spyOn(coordinator, "shouldRun").mockImplementation((key) => {
      asked.resolve();
      return shouldRun(key);
    });
    const task = schedule(peer.id, ignore, { runCoordinator: coordinator, maxRandomDelay: 2 ** 31 - 1, unref: true });
    const announced = new Promise((resolve) => task.once("execution:started", resolve));
    await (when === "before the decision" ? asked.promise : announced);
    await (how === "stopped" ? task.stop() : task.destroy());
    await announced;
    await expect(peer.drain(unlimited)).resolves.toBeUndefined();
  });

  test("with a wrapper that forwards only shouldRun, a drain waits for the run and no longer", async () => {
    const peer = await startTestPeer({});
    const [coordinator, started] = [new HearsayRunCoordinator(peer), Promise.withResolvers()];
    let isFinished = false;
    const handler = async (): Promise<void> => {
      started.resolve();
      await sleep(300);
      isFinished = true;
    };
    const task = schedule(peer.id, handler, {
      runCoordinator: { shouldRun: (key: string) => coordinator.shouldRun(`production/${key}`) },
    });
    await started.promise;
    await task.destroy();
    await peer.drain(unlimited);
    expect(isFinished).toBe(true);
  });

  test("a drain does not wait for a coordinator that has not finished starting", async () => {
    const peer = await startTestPeer({});
    vi.spyOn(peer, "caughtUp").mockImplementation(never);
    void new HearsayRunCoordinator(peer).shouldRun("early");
    await expect(peer.drain(unlimited)).resolves.toBeUndefined();
  });

  test("if the end of a run is never reported, a drain waits only until the run's lease expires", async () => {
    const peer = await startTestPeer({});
    expect(await new HearsayRunCoordinator(peer).shouldRun("by hand", 100)).toBe(true);
    await expect(peer.drain(unlimited)).resolves.toBeUndefined();
  });
});
