/** Unmodified clients, at two processes with a secret and a password. */
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { promisify } from "node:util";
import { createAdapter, createShardedAdapter } from "@socket.io/redis-adapter";
import { Redis } from "ioredis";
import { createClient } from "redis";
import { Server } from "socket.io";
import { io } from "socket.io-client";
import { beforeAll, describe, expect, test } from "vitest";
import { Workshop } from "../../operate/cli/running.ts";
import { atEnd, closedAtEnd, killedAtEnd } from "../../support/cleanup.ts";
import { until } from "../../support/patience.ts";
import { serve } from "../../support/ports.ts";
import { redisPeers } from "./redis-peers.ts";
import { isInstalled, selfSignedCertificate } from "./redis-server.ts";
import { dial, servedPeer, type WireClient } from "./wire-client.ts";

const run = promisify(execFile);
const password = "sesame";
let here: string;
let there: string;
let asker: WireClient;

beforeAll(async () => {
  const workshop = new Workshop();
  writeFileSync(join(workshop.folder, "password.txt"), password);
  const peers = await redisPeers(workshop, 2, ["--redis-password-file", "password.txt"]);
  [here, there] = peers.map(({ port }) => `redis://default:${password}@127.0.0.1:${port}/0`) as [string, string];
  asker = await dial(peers[1]!);
  await asker.call("AUTH", password);
});

/** Starts a program, and waits until it subscribes to a channel. @returns what it has printed so far */
async function subscribing(channel: string, program: string, words: string[]): Promise<() => string> {
  const countIs = (count: number) => async () =>
    `${await asker.call("PUBSUB", "NUMSUB", channel)}` === `${channel},${count}`;
  await until(countIs(0), "earlier subscribers are gone");
  const child = killedAtEnd(spawn(program, words, { env: { ...process.env, REDIS_URL: here } }));
  let printed = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk) => (printed += chunk));
  await until(countIs(1), () => `${program} subscribes: ${printed}`);
  return () => printed;
}

function ioredis(url: string): Redis {
  const client = new Redis(url);
  atEnd(() => client.disconnect());
  return client;
}

async function nodeRedis(url: string, RESP: 2 | 3 = 3) {
  const client = await createClient({ url, RESP }).connect();
  atEnd(() => client.destroy());
  return client;
}

describe.runIf(isInstalled("redis-tools", "redis-cli", "--version"))("redis-cli", () => {
  test.each(["-2", "-3"])("subscribes and publishes with %s", async (protocol) => {
    const flags = (url: string) => [protocol, "--no-auth-warning", "-u", url];
    const printed = await subscribing("cli", "redis-cli", [...flags(here), "subscribe", "cli"]);
    await run("redis-cli", [...flags(there), "publish", "cli", "hello"]);
    await expect.poll(printed).toBe("subscribe\ncli\n1\nmessage\ncli\nhello\n");
  });

  test("speaks TLS", async () => {
    const tls = selfSignedCertificate();
    const { url } = await servedPeer({ tls });
    expect((await run("redis-cli", ["-u", url, "--cacert", tls.cert, "ping"])).stdout).toBe("PONG\n");
  });
});

test("ioredis subscribes, publishes in pipelines and transactions, and comes back after a disconnection", async () => {
  const [listener, publisher] = [ioredis(here), ioredis(there)];
  const heard: string[] = [];
  listener.on("pmessageBuffer", (_pattern, channel, payload) => heard.push(`${channel} ${payload.toString("hex")}`));
  await listener.psubscribe("io.*");
  await publisher.pipeline().publish("io.a", Buffer.of(255)).publish("io.b", "").exec();
  await publisher.multi().publish("io.c", "a").exec();
  await expect.poll(() => heard).toEqual(["io.a ff", "io.b ", "io.c 61"]);
  await expect(publisher.get("key")).rejects.toThrow("not a key-value store");
  const closed = once(listener, "close");
  await ioredis(here).call("CLIENT", "KILL", "TYPE", "pubsub");
  await closed;
  await expect.poll(() => publisher.pubsub("NUMPAT")).toBe(1);
});

test.each([2, 3] as const)("node-redis subscribes and publishes in RESP%i", async (protocol) => {
  const [listener, publisher] = [await nodeRedis(here, protocol), await nodeRedis(there, protocol)];
  const [heard, name] = [[] as string[], `node${protocol}`];
  await listener.subscribe(name, (text) => heard.push(`channel ${text}`));
  await listener.pSubscribe(`${name}*`, (text) => heard.push(`pattern ${text}`));
  await listener.sSubscribe(name, (text) => heard.push(`shard ${text}`));
  expect({ ...(await publisher.pubSubNumSub(name)) }).toEqual({ [name]: 1 });
  await publisher.multi().publish(name, "é").sPublish(name, "2").exec();
  await expect.poll(() => heard).toEqual(["channel é", "pattern é", "shard 2"]);
  expect(await publisher.clientInfo()).toMatchObject({ db: 0, resp: protocol });
});

test.each([
  ["ioredis", ioredis, createAdapter],
  ["node-redis", nodeRedis, createAdapter],
  ["sharded, node-redis", nodeRedis, createShardedAdapter],
])("Socket.IO's Redis adapter (%s) broadcasts, and fetches the sockets of both servers", async (name, open, adapt) => {
  const [room, path] = ["room", `/${name.replace(/\W/g, "")}`];
  const start = async (url: string) => {
    const http = createServer();
    const [publisher, listener] = [await open(url), await open(url)];
    const server = new Server(http, { adapter: adapt(publisher, listener) });
    atEnd(async () => {
      await server.close();
      // The adapter does not wait for its last commands. A client that ends before their answers rejects them.
      await Promise.all([publisher.ping(), listener.ping()]);
    });
    const namespace = server.of(path);
    namespace.on("connection", (socket) => void socket.join(room));
    const browser = closedAtEnd(io(`http://127.0.0.1:${await serve(http)}${path}`, { transports: ["websocket"] }));
    await new Promise<void>((resolve) => browser.once("connect", resolve));
    browser.on("question", (answer) => answer(browser.id));
    return { namespace, browser };
  };
  const [one, other] = [await start(here), await start(there)];
  await expect.poll(() => one.namespace.adapter.serverCount()).toBe(2);
  const ids = [one.browser.id, other.browser.id].sort();
  for (const { namespace } of [one, other]) {
    expect((await namespace.fetchSockets()).map(({ id }) => id).sort()).toEqual(ids);
  }
  expect((await one.namespace.timeout(60_000).emitWithAck("question")).sort()).toEqual(ids);
  const heard = new Promise((resolve) => other.browser.once("news", resolve));
  one.namespace.to(room).emit("news", Buffer.of(1, 2));
  expect(await heard).toEqual(Buffer.of(1, 2));
});

describe("the programs of docs/redis.md", () => {
  const programOf = (language: string, index: number) => {
    const blocks = readFileSync("docs/redis.md", "utf8").matchAll(
      new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\``, "gms"),
    );
    return [...blocks][index]![1]!;
  };
  const python = (code: string): [string, string[]] => ["/usr/bin/python3", ["-u", "-c", code]];
  const ruby = (code: string): [string, string[]] => ["ruby", ["-e", `$stdout.sync = true\n${code}`]];
  const hasPython = isInstalled("python3-redis", "/usr/bin/python3", "-c", "import redis");
  const hasRuby = isInstalled("ruby-redis", "ruby", "-r", "redis", "-e", "");
  const publish = ([program, words]: [string, string[]]) =>
    run(program, words, { env: { ...process.env, REDIS_URL: there } });

  test.runIf(hasPython && hasRuby)("Python receives what Ruby publishes", async () => {
    const printed = await subscribing("news", ...python(programOf("python", 0)));
    await publish(ruby(programOf("ruby", 0)));
    await expect.poll(printed).toBe("hello from Ruby\n");
  });

  test.runIf(hasPython && hasRuby)("Ruby receives the messages of a Python pipeline", async () => {
    const listening = `require "redis"; Redis.new(id: "rails").subscribe("ruby") { |on| on.message { |_, text| puts text } }`;
    const printed = await subscribing("ruby", ...ruby(listening));
    const client = `import os, redis; r = redis.from_url(os.environ["REDIS_URL"], health_check_interval=1)`;
    await publish(
      python(`${client}; r.pipeline().publish("ruby", "1").publish("ruby", "2").execute(); r.client_info()`),
    );
    await expect.poll(printed).toBe("1\n2\n");
  });
});
