/** Each adapter shuts down in the middle of a burst with slow handlers, on real sockets. So does its Redis adapter. */
import { setTimeout as sleep } from "node:timers/promises";
import { Redis } from "ioredis";
import { type Context, ServiceBroker } from "moleculer";
import { Server } from "socket.io";
import { beforeAll, describe, expect, test } from "vitest";
import type { Peer } from "../../../src/index.ts";
import { HearsayPubSub } from "../../../src/integrations/adapters/graphql.ts";
import { HearsayTransporter } from "../../../src/integrations/adapters/moleculer.ts";
import { mqemitter } from "../../../src/integrations/adapters/mqemitter.ts";
import { HearsayMessageProvider } from "../../../src/integrations/adapters/qified.ts";
import { createAdapter } from "../../../src/integrations/adapters/socket.io.ts";
import { type Carrier, type Library, libraries, type Member } from "../../integrations/adapters/libraries.ts";
import { burst, compute } from "../../integrations/adapters/slow-handlers.ts";
import { hasRedisServer, startRedisServer } from "../../integrations/redis/redis-server.ts";
import { request, served, subscriber } from "../../integrations/redis/wire-client.ts";
import { linkedPeers } from "../../support/api/loopback.ts";
import { until } from "../../support/patience.ts";

/** `io.close()` disconnects the clients before it tells the adapter, so only events for the server can be finished. */
const serverSide: Library = async (carrier, hear) => {
  const clients = typeof carrier === "number" ? [0, 1].map(() => new Redis(carrier, "127.0.0.1")) : [];
  const redis = await import("@socket.io/redis-adapter");
  const adapter = typeof carrier === "number" ? redis.createAdapter(clients[0], clients[1]) : createAdapter(carrier);
  const io = new Server({ adapter });
  io.on("text", hear);
  return {
    send: async (text) => io.serverSideEmit("text", text),
    async close() {
      await io.of("/").adapter.close();
      await Promise.all(clients.map((one) => one.quit()));
    },
  };
};

const twoPeers = async () => (await linkedPeers(2)) as [Peer, Peer];

/** Sends the burst, and closes the sender. @returns the receiver, which is still at work */
async function sendBurst(
  library: Library,
  [from, to]: [Carrier, Carrier],
  handle: (text: string) => unknown,
): Promise<Member> {
  let isConnected = false;
  const sender = await library(from, () => {});
  const receiver = await library(to, (text) => {
    isConnected = true;
    return text === "hello" || handle(text);
  });
  await until(() => sender.send("hello").then(() => isConnected), "the receiver hears the sender");
  await Promise.all(burst.map(sender.send));
  await sender.close();
  return receiver;
}

let redisPort: number;
beforeAll(async () => {
  if (hasRedisServer) redisPort = (await startRedisServer()).port;
});

describe.each(Object.entries({ ...libraries, "socket.io": serverSide }))("%s", (_name, library) => {
  async function heardUntil(carriers: [Carrier, Carrier], drain?: () => Promise<void>): Promise<string[]> {
    const heard: string[] = [];
    const receiver = await sendBurst(library, carriers, (text) => {
      compute();
      heard.push(text);
    });
    await (drain ?? receiver.close)();
    // Some libraries hand a message on through a chain of promises.
    await new Promise((resolve) => process.nextTick(resolve));
    const result = [...heard];
    if (drain !== undefined) await receiver.close();
    return result;
  }

  test("closing handles every message that the peer has received, in the same order as with Redis", async () => {
    const heard = await heardUntil(await twoPeers());
    expect(heard).toEqual(burst);
    if (!hasRedisServer) return;
    const withRedis = await heardUntil([redisPort, redisPort]);
    expect(heard.slice(0, withRedis.length)).toEqual(withRedis);
  });

  test("a drain also handles every message that the peer has received", async () => {
    const peers = await twoPeers();
    expect(await heardUntil(peers, () => peers[1].drain())).toEqual(burst);
  });
});

/** Libraries that tell their adapter when a handler has finished. NestJS has tests of its own. */
const withAsyncHandlers: Record<string, Library> = {
  moleculer: libraries.moleculer,
  async graphql(peer, hear) {
    const pubsub = new HearsayPubSub(peer as Peer);
    await pubsub.subscribe("text", hear);
    return { send: (text) => pubsub.publish("text", text), close: () => pubsub.close() };
  },
  async qified(peer, hear) {
    const provider = new HearsayMessageProvider(peer as Peer);
    await provider.subscribe("text", { handler: async ({ data }) => hear(data) });
    return { send: (data) => provider.publish("text", { id: data, data }), close: () => provider.disconnect() };
  },
  async mqemitter(peer, hear) {
    const emitter = mqemitter({ peer: peer as Peer, concurrency: 100 });
    emitter.on("text", ({ text }, done) => void Promise.resolve(hear(text)).then(() => done()));
    return {
      send: (text) => new Promise((resolve) => emitter.emit({ topic: "text", text }, resolve)),
      close: () => new Promise<void>((resolve) => emitter.close(resolve)),
    };
  },
};

test.each(Object.entries(withAsyncHandlers))("%s: a drain waits for async handlers", async (_name, library) => {
  const [peers, finished] = [await twoPeers(), [] as string[]];
  const receiver = await sendBurst(library, peers, (text) => sleep(500).then(() => finished.push(text)));
  await receiver.close();
  await peers[1].drain();
  expect(finished).toEqual(burst);
});

test("a Moleculer node that stops answers the calls that it has received, also with large responses", async () => {
  const peers = await twoPeers();
  const [caller, node] = peers.map(
    (peer) => new ServiceBroker({ nodeID: peer.id, logger: false, transporter: new HearsayTransporter(peer) }),
  );
  let stopped: Promise<void> | undefined;
  const echo = ({ params: [text] }: Context<[string]>): string => {
    stopped ??= node!.stop().then(() => peers[1].close());
    compute();
    return text.padEnd(Number(text) > 240 ? 3_000_000 : 0);
  };
  node!.createService({ name: "slow", actions: { echo } });
  await Promise.all([caller!.start(), node!.start()]);
  await caller!.waitForServices("slow", 0, 10);
  const call = async (text: string) => String(await caller!.call("slow.echo", [text]).finally(compute)).trim();
  expect(await Promise.all(burst.map(call))).toEqual(burst);
  await Promise.all([stopped, caller!.stop()]);
});

test("a Socket.IO server that closes answers the requests that it has received", async () => {
  const peers = await twoPeers();
  const [asking, closing] = peers.map(
    (peer) => new Server({ adapter: createAdapter(peer, { requestsTimeout: 60_000 }) }),
  );
  await expect.poll(() => asking!.of("/").adapter.serverCount()).toBe(2);
  closing!.on("echo", (text: string, answer) => {
    compute();
    answer(text.padEnd(Number(text) > 240 ? 3_000_000 : 0));
  });
  const answers = burst.map(async (text) =>
    String(await asking!.serverSideEmitWithAck("echo", text).finally(compute)).trim(),
  );
  await (await peers[0].enqueue("barrier", "")).sent;
  await closing!.of("/").adapter.close();
  await peers[1].close();
  expect(await Promise.all(answers)).toEqual(burst);
});

test.each(["server.close", "peer.close", "peer.drain"] as const)(
  "at %s, Redis clients get all that the peer has received",
  async (how) => {
    const [sender, peer] = await twoPeers();
    const server = await served(peer);
    const client = await subscriber(server, "SUBSCRIBE", "a");
    await peer.listen("a", () => compute()).ready();
    await Promise.all(burst.map((text) => sender.publish("a", text)));
    await (how === "server.close" ? server.close() : how === "peer.close" ? peer.close() : peer.drain());
    expect(await client.rest()).toBe(burst.map((text) => request("message", "a", text)).join(""));
  },
);
