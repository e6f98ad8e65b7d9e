import { type ChildProcess, spawn } from "node:child_process";
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { PassThrough, Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { type BrokerOptions, type Context, Errors, ServiceBroker, type ServiceSchema } from "moleculer";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import type { Peer } from "../../../src/index.ts";
import { HearsayDiscoverer, HearsayTransporter } from "../../../src/integrations/adapters/moleculer.ts";
import { linkedPeers } from "../../support/api/loopback.ts";
import { patienceMs } from "../../support/patience.ts";

/** Heartbeats are off, so any detected death comes from Hearsay and not from Moleculer. */
const silent: BrokerOptions = { logger: false, heartbeatInterval: 0, namespace: "test" };

/** What services have heard: `node event`. */
const heard: string[] = [];

const worker: ServiceSchema = {
  name: "worker",
  actions: {
    echo: ({ params, meta }: Context) => ({ params, meta }),
    where: (ctx: Context) => ctx.broker.nodeID,
    fail: () => {
      throw new Errors.MoleculerClientError("not like this", 422, "NOT_SO", { a: 5 });
    },
    never: () => new Promise(() => {}),
    read: async ({ stream }: Context) => (await buffer(stream)).toString(),
    through: ({ stream }: Context) => stream.pipe(new PassThrough()),
  },
  events: { "user.*": (ctx: Context) => void heard.push(`${ctx.broker.nodeID} ${ctx.eventName}`) },
};
/** Another group of subscribers. */
const mailer: ServiceSchema = {
  name: "mailer",
  events: { "user.created": (ctx: Context) => void heard.push(`mailer ${ctx.eventName}`) },
};

let peers: Peer[];
let caller: ServiceBroker;
const brokers: ServiceBroker[] = [];

async function startBroker(name: string, peer: Peer, ...services: ServiceSchema[]): Promise<ServiceBroker> {
  const broker = new ServiceBroker({ ...silent, nodeID: name, transporter: new HearsayTransporter(peer) });
  brokers.push(broker);
  for (const service of services) broker.createService(service);
  await broker.start();
  return broker;
}

/** The next local event of this kind that is about this node. */
function heardOf(event: string, name: string): Promise<{ unexpected?: boolean; reconnected?: boolean }> {
  return new Promise((resolve) => {
    const listener = (about: { node: { id: string }; unexpected?: boolean; reconnected?: boolean }) => {
      if (about.node.id === name) resolve(about);
    };
    (caller as unknown as { localBus: NodeJS.EventEmitter }).localBus.on(event, listener);
  });
}

beforeAll(async () => {
  peers = await linkedPeers(5);
  [caller] = (await Promise.all([
    startBroker("caller", peers[0]!),
    startBroker("one", peers[1]!, worker, mailer),
    startBroker("two", peers[2]!, worker),
    startBroker("three", peers[3]!, worker),
  ])) as [ServiceBroker, ...ServiceBroker[]];
  const known = () => caller.registry.nodes.list({ onlyAvailable: true, withServices: true });
  await vi.waitUntil(
    () => known().filter(({ services }: ServiceBroker) => services.length > 1).length === 3,
    patienceMs,
  );
});
afterAll(async () => {
  await Promise.all(brokers.map((broker) => broker.stop()));
});

describe("brokers that share nothing but a network of peers", () => {
  test("balance calls round-robin, and pass their params and meta", async () => {
    const params = { a: "Hello", b: 1000, c: true, d: { e: 123.45, f: [1, 2, 3], g: null } };
    expect(await caller.call("worker.echo", params, { meta: { who: "ann" } })).toEqual({
      params,
      meta: { who: "ann" },
    });
    const places = await Promise.all(Array.from({ length: 9 }, () => caller.call<string>("worker.where")));
    expect(places.sort()).toEqual(["one", "one", "one", "three", "three", "three", "two", "two", "two"]);
    expect(await caller.call("worker.where", {}, { nodeID: "two" })).toBe("two");
  });

  test("report errors and timeouts to the caller", async () => {
    await expect(caller.call("worker.fail")).rejects.toMatchObject({ code: 422, type: "NOT_SO", data: { a: 5 } });
    await expect(caller.call("worker.never", {}, { timeout: 50 })).rejects.toBeInstanceOf(Errors.RequestTimeoutError);
    await expect(caller.call("worker.unknown")).rejects.toBeInstanceOf(Errors.ServiceNotFoundError);
  });

  test("emit events to one node of each group, or broadcast them to all", async () => {
    heard.length = 0;
    for (let i = 0; i < 3; i++) await caller.emit("user.created");
    await expect.poll(() => heard.length).toBe(6);
    const inTurn = ["one user.created", "three user.created", "two user.created"];
    expect([...heard].sort()).toEqual([...Array(3).fill("mailer user.created"), ...inTurn]);
    heard.length = 0;
    await caller.emit("user.created", {}, ["mailer"]);
    await caller.broadcast("user.removed");
    await expect.poll(() => heard.length).toBe(4);
    const everybody = ["one user.removed", "three user.removed", "two user.removed"];
    expect([...heard].sort()).toEqual(["mailer user.created", ...everybody]);
  });

  test("send streams in requests and responses", async () => {
    const bytes = randomBytes(1_000_000);
    const hash = (of: Buffer) => createHash("sha256").update(of).digest("hex");
    const chunks = () =>
      Readable.from(
        bytes
          .toString("base64")
          .match(/.{1,300000}/g)!
          .map((part) => Buffer.from(part)),
      );
    const back = await caller.call("worker.through", {}, { stream: chunks() });
    expect(hash(Buffer.from((await buffer(back)).toString(), "base64"))).toBe(hash(bytes));
  });

  test("send an already flowing stream from its first byte, and forward its error", async () => {
    const flowing = (end: (stream: PassThrough) => void) => {
      const stream = new PassThrough().resume();
      setImmediate(() => end(stream));
      return caller.call("worker.read", {}, { stream });
    };
    expect(await flowing((stream) => stream.end("all of it"))).toBe("all of it");
    await expect(flowing((stream) => stream.destroy(new Error("no such file")))).rejects.toThrow("no such file");
  });

  test("discover a broker that starts late on a shared peer, and notice one that stops", async () => {
    const late = await startBroker("late", peers[0]!, { name: "late", actions: { hello: () => "there" } });
    await caller.waitForServices("late");
    expect(await caller.call("late.hello")).toBe("there");
    const gone = heardOf("$node.disconnected", "late");
    await late.stop();
    expect((await gone).unexpected).toBe(false);
    await expect(caller.call("late.hello")).rejects.toBeInstanceOf(Errors.ServiceNotAvailableError);
  });

  test("readmit a node that was temporarily unreachable", async () => {
    const names = peers[1]!.presence("moleculer/test");
    const gone = heardOf("$node.disconnected", "one");
    names.untrack("one");
    await gone;
    const back = heardOf("$node.connected", "one");
    names.track("one");
    expect((await back).reconnected).toBe(true);
    expect(await caller.call("worker.where", {}, { nodeID: "one" })).toBe("one");
  });

  test("reject pending calls to an exited process, even if another process has taken its name", async () => {
    const call = caller.call("worker.never", {}, { nodeID: "one" });
    const rejected = expect(call).rejects.toBeInstanceOf(Errors.RequestRejectedError);
    const earlier = peers[4]!.presence("moleculer/test");
    earlier.track("one");
    const known = () => peers[0]!.presence("moleculer/test").list();
    await expect.poll(() => known().filter(({ key }) => key === "one").length).toBe(2);
    earlier.untrack("one");
    await rejected;
    await expect.poll(() => caller.registry.nodes.get("one").available).toBe(true);
  });
});

describe("a killed process", () => {
  const program = `
    import { createPeer } from "hearsay";
    import { HearsayTransporter } from "hearsay/moleculer";
    import { ServiceBroker } from "moleculer";
    const peer = await createPeer({ peers: [process.argv[1]] });
    const options = { logger: false, namespace: "test", nodeID: "doomed", transporter: new HearsayTransporter(peer) };
    const broker = new ServiceBroker(options);
    broker.createService({ name: "doomed", actions: { never: () => { console.log("called"); return new Promise(() => {}); } } });
    await broker.start();`;
  let child: ChildProcess;
  afterAll(() => void child.kill("SIGKILL"));

  test("is detected at once without heartbeats, and calls to it fail", async () => {
    const { address } = peers[0]!;
    child = spawn(process.execPath, ["--input-type=module", "--eval", program, address], {
      stdio: ["ignore", "pipe", "inherit"],
    });
    await caller.waitForServices("doomed");
    const call = caller.call("doomed.never").catch((error: unknown) => error);
    await once(child.stdout!, "data");
    const gone = heardOf("$node.disconnected", "doomed");
    child.kill("SIGKILL");
    await once(child, "exit");
    const late = caller.call("doomed.never").catch((error: unknown) => error);
    expect((await gone).unexpected).toBe(true);
    for (const failed of [call, late]) expect(await failed).toBeInstanceOf(Errors.RequestRejectedError);
  });
});

test("with another transporter, the discoverer reports lost nodes", async () => {
  const [near, far] = ["near", "far"].map((name, index) => {
    const discoverer = new HearsayDiscoverer(peers[index]!);
    return new ServiceBroker({
      ...silent,
      namespace: "fake",
      nodeID: name,
      transporter: "Fake",
      registry: { discoverer },
    });
  }) as [ServiceBroker, ServiceBroker];
  far.createService({ name: "far", actions: { hello: () => "there" } });
  await Promise.all([near.start(), far.start()]);
  await near.waitForServices("far");
  // The node disappears without sending any Moleculer packet.
  peers[1]!.presence("moleculer/fake").untrack("far");
  await expect.poll(() => near.registry.nodes.get("far").available).toBe(false);
  await Promise.all([near.stop(), far.stop()]);
});
