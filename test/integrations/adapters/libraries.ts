/** Each library as an application uses it, with Hearsay or with its Redis adapter. All send strings to all members. */
import "reflect-metadata";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { Controller, Module } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { ClientProxyFactory, EventPattern, Transport } from "@nestjs/microservices";
import { BentoCache, bentostore } from "bentocache";
import { memoryDriver } from "bentocache/drivers/memory";
import { Cacheable } from "cacheable";
import { redis as crosswsRedis } from "crossws/sync";
import { Redis } from "ioredis";
import { type Context, ServiceBroker, Transporters } from "moleculer";
import { lastValueFrom } from "rxjs";
import { Server } from "socket.io";
import { io as connect } from "socket.io-client";
import type { Peer } from "../../../src/index.ts";
import { hearsayBusDriver } from "../../../src/integrations/adapters/bentocache.ts";
import { hearsay } from "../../../src/integrations/adapters/crossws.ts";
import { HearsayPubSub } from "../../../src/integrations/adapters/graphql.ts";
import { HearsayTransporter } from "../../../src/integrations/adapters/moleculer.ts";
import { type MQEmitter, mqemitter } from "../../../src/integrations/adapters/mqemitter.ts";
import { ClientHearsay, ServerHearsay } from "../../../src/integrations/adapters/nestjs.ts";
import { HearsayMessageProvider } from "../../../src/integrations/adapters/qified.ts";
import { createAdapter } from "../../../src/integrations/adapters/socket.io.ts";

/** A peer, or the port of a Redis server on loopback. */
export type Carrier = Peer | number;

/** One process of an application. */
export interface Member {
  /** Resolves when the library's own call does. */
  send(text: string): Promise<unknown>;
  close(): Promise<unknown>;
}

/** Starts a member. `hear` gets the messages of other members, and with some libraries its own. */
export type Library = (carrier: Carrier, hear: (text: string) => void) => Promise<Member>;

const host = "127.0.0.1";
const ignore = (): void => {};
/** Loads a Redis adapter only when it is used. Some have no types, or those of other versions. */
const load = (name: string) => import(name);
const redisOptions = (port: number) => ({
  host,
  port,
  retryStrategy: () => 20,
  maxRetriesPerRequest: null,
  enableReadyCheck: false,
});
const redisClient = (port: number): Redis => new Redis(redisOptions(port)).on("error", ignore);

let lastNode = 0;

/** By the name of the adapter's entry point and page. */
export const libraries = {
  async "socket.io"(carrier, hear) {
    const clients = typeof carrier === "number" ? [redisClient(carrier), redisClient(carrier)] : [];
    const adapter =
      typeof carrier === "number"
        ? (await load("@socket.io/redis-adapter")).createAdapter(...clients)
        : createAdapter(carrier);
    const http = createServer().listen(0, host);
    const io = new Server(http, { adapter });
    await once(http, "listening");
    const client = connect(`http://${host}:${(http.address() as AddressInfo).port}`, { transports: ["websocket"] });
    await new Promise<void>((resolve) => client.on("text", hear).once("connect", resolve));
    return {
      send: async (text) => io.emit("text", text),
      async close() {
        client.close();
        await io.close();
        await Promise.all(clients.map((one) => one.quit()));
      },
    };
  },

  async crossws(carrier, hear) {
    const client = typeof carrier === "number" ? redisClient(carrier) : undefined;
    if (client !== undefined) client.duplicate = () => redisClient(carrier as number);
    const channel = "chat";
    const sync = client
      ? crosswsRedis({ client: client as never, channel })
      : hearsay({ peer: carrier as Peer, channel });
    const driver = sync({ id: `${process.pid}-${++lastNode}` });
    await driver.subscribe(({ data }) => hear(data as string));
    return {
      send: async (data) => driver.publish({ namespace: "", topic: "room", data }),
      close: async () => Promise.all([driver.close?.(), client?.quit()]),
    };
  },

  async mqemitter(carrier, hear) {
    const clients = typeof carrier === "number" ? [redisClient(carrier), redisClient(carrier)] : [];
    const emitter: MQEmitter =
      typeof carrier === "number"
        ? (await load("mqemitter-redis")).default({ subConn: clients[0], pubConn: clients[1] })
        : mqemitter({ peer: carrier });
    (emitter as { state?: NodeJS.EventEmitter }).state?.on("error", ignore);
    emitter.on("room/+", ({ payload }, done) => {
      hear(payload.toString());
      done();
    });
    return {
      send: (text) => new Promise((resolve) => emitter.emit({ topic: "room/1", payload: Buffer.from(text) }, resolve)),
      async close() {
        // With Redis, `close` may never end after a reconnection.
        for (const one of clients) one.disconnect();
        if (clients.length === 0) await new Promise<void>((resolve) => emitter.close(resolve));
      },
    };
  },

  async graphql(carrier, hear) {
    const clients = (port: number) => ({ publisher: redisClient(port), subscriber: redisClient(port) });
    const pubsub: HearsayPubSub =
      typeof carrier === "number"
        ? new (await load("graphql-redis-subscriptions")).RedisPubSub(clients(carrier))
        : new HearsayPubSub(carrier);
    void (async () => {
      for await (const { text } of pubsub.asyncIterator(["EVEN", "ODD"]) as AsyncIterable<{ text: string }>) hear(text);
    })();
    return {
      send: (text) => pubsub.publish(text.length % 2 === 0 ? "EVEN" : "ODD", { text }),
      close: () => pubsub.close(),
    };
  },

  async moleculer(carrier, hear) {
    // The Redis transporter drops its promises, and forgets a client at each reconnection.
    const clients: Redis[] = [];
    const getRedisClient = () => {
      const client = redisClient(carrier as number);
      const publish = client.publish.bind(client);
      clients.push(client);
      return Object.assign(client, {
        publish: (topic: string, packet: Buffer) => publish(topic, packet).catch(ignore),
      });
    };
    const transporter =
      typeof carrier === "number"
        ? Object.assign(new Transporters.Redis(), { getRedisClient })
        : new HearsayTransporter(carrier);
    const nodeID = `${process.pid}-${++lastNode}`;
    // Its timers are real, and would call peers that are frozen in virtual time.
    const broker = new ServiceBroker({
      nodeID,
      logger: false,
      heartbeatInterval: 0,

      transporter,
    });
    broker.createService({ name: "room", events: { text: (ctx: Context<[string]>) => hear(ctx.params[0]) } });
    await broker.start();
    return {
      send: (text) => broker.broadcast("text", [text]),
      async close() {
        await broker.stop();
        for (const client of clients) client.disconnect();
      },
    };
  },

  async nestjs(carrier, hear) {
    class Room {
      text(text: string): void {
        hear(text);
      }
    }
    class App {}
    EventPattern("text")(Room.prototype, "text", Object.getOwnPropertyDescriptor(Room.prototype, "text")!);
    Controller()(Room);
    Module({ controllers: [Room] })(App);
    const options = { host, port: carrier as number, retryAttempts: 10_000, retryDelay: 20 };
    const redis = { transport: Transport.REDIS, options } as const;
    const how = typeof carrier === "number" ? redis : { strategy: new ServerHearsay({ peer: carrier }) };
    const app = await NestFactory.createMicroservice(App, { ...how, logger: false });
    await app.listen();
    const client =
      typeof carrier === "number" ? ClientProxyFactory.create(redis) : new ClientHearsay({ peer: carrier });
    await client.connect();
    return {
      // With Redis, it fails while the client reconnects.
      send: (text) => lastValueFrom(client.emit("text", text), { defaultValue: undefined }).catch(ignore),
      close: () => Promise.all([client.close(), app.close()]),
    };
  },

  async bentocache(carrier, hear) {
    const clients: Redis[] = [];
    const connection = (port: number) => {
      const duplicate = () => clients[clients.push(redisClient(port)) - 1];
      return Object.assign(duplicate()!, { duplicate });
    };
    const bus =
      typeof carrier === "number"
        ? (await load("bentocache/drivers/redis")).redisBusDriver({ connection: connection(carrier) })
        : hearsayBusDriver({ peer: carrier });
    const cache = new BentoCache({ default: "s", stores: { s: bentostore().useL1Layer(memoryDriver()).useBus(bus) } });
    // A store starts at its first use.
    cache.use("s");
    cache.on("bus:message:received", (event) => {
      // The oldest version wraps its events.
      const { message } = (event as { data?: typeof event }).data ?? event;
      for (const key of message.keys) hear(key);
    });
    return {
      send: (key) => cache.delete({ key }),
      close: () => Promise.all([cache.disconnectAll(), ...clients.map((one) => one.quit().catch(ignore))]),
    };
  },

  async qified(carrier, hear) {
    const provider =
      typeof carrier === "number"
        ? new (await load("@qified/redis")).RedisMessageProvider({ uri: `redis://${host}:${carrier}` })
        : new HearsayMessageProvider(carrier);
    for (const client of [provider.pub, provider.sub]) client?.on("error", ignore);
    const cache = new Cacheable({ sync: { qified: provider } });
    const set = cache.primary.set.bind(cache.primary) as (key: string, value: unknown) => Promise<boolean>;
    Object.assign(cache.primary, { set: (key: string, text: string) => set(key, text).finally(() => hear(text)) });
    return { send: (text) => cache.set(text.slice(0, 40), text), close: () => provider.disconnect() };
  },
} satisfies Record<string, Library>;

export type LibraryName = keyof typeof libraries;
export const libraryNames = Object.keys(libraries) as LibraryName[];
