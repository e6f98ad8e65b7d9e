/** Doc comments are the reference, so their examples run, on real peers. */
import { readdirSync, readFileSync } from "node:fs";
import { loadavg } from "node:os";
import { format } from "node:util";
import nodeAdapter from "crossws/adapters/node";
import { transform } from "esbuild";
import express from "express";
import { rateLimit } from "express-rate-limit";
import session from "express-session";
import { Keyv } from "keyv";
import cron from "node-cron";
import { Registry } from "prom-client";
import { Server } from "socket.io";
import { expect, test } from "vitest";
import * as keys from "../../src/durable/keys/index.ts";
import * as queue from "../../src/durable/queue/index.ts";
import * as shards from "../../src/durable/shards/index.ts";
import * as hearsay from "../../src/index.ts";
import * as crossws from "../../src/integrations/adapters/crossws.ts";
import * as rateLimits from "../../src/integrations/adapters/express-rate-limit.ts";
import * as sessions from "../../src/integrations/adapters/express-session.ts";
import * as graphql from "../../src/integrations/adapters/graphql.ts";
import * as keyv from "../../src/integrations/adapters/keyv.ts";
import * as nodeCron from "../../src/integrations/adapters/node-cron.ts";
import * as socketIo from "../../src/integrations/adapters/socket.io.ts";
import * as otel from "../../src/integrations/otel/index.ts";
import * as redis from "../../src/integrations/redis/index.ts";
import * as admin from "../../src/operate/admin/index.ts";
import * as sim from "../../src/sim/index.ts";
import { linkedPeers, startTestPeer } from "../support/api/loopback.ts";
import { closedAtEnd, tempFolder } from "../support/cleanup.ts";

/** Files whose examples are not complete, with what the reader has to supply. */
const fragments: Readonly<Record<string, string>> = {
  "src/integrations/bullmq/index.ts": "an application of BullMQ",
  "src/integrations/bullmq/move/move-queue.ts": "a Redis server",
  "src/integrations/bullmq/test/index.ts": "a test runner",
  "src/durable/keys/operations.ts": "a store that has lost its majority",
  "src/durable/queue/entry/recover-queue.ts": "a queue that has lost its majority",
  "src/durable/queue/entry/retire-directory.ts": "other machines",
  "src/sim/network.ts": "a core and its settings",
};

const examples = readdirSync("src", { recursive: true, encoding: "utf8" })
  .map((name) => `src/${name.replaceAll("\\", "/")}`)
  .filter((file) => file.endsWith(".ts"))
  .flatMap((file) =>
    Array.from(readFileSync(file, "utf8").matchAll(/^ *\* ```[jt]s\n([\s\S]*?)^ *\* ```$/gm), ([, block]) => {
      const code = block!.replace(/^ *\* ?/gm, "");
      return { file, code, firstLine: code.split("\n")[0] };
    }),
  );

/** All that an example may use without declaring it: our exports, two linked peers, and the reader's own code. */
async function surroundingsOf(code: string, printed: string[]) {
  const [peer, other] = await linkedPeers(2);
  other!.answer("price", () => "3");
  const ours = { ...sim, ...hearsay, ...queue, ...keys, ...shards, ...admin, ...redis, ...otel };
  const adapters = { ...crossws, ...graphql, ...keyv, ...nodeCron, ...rateLimits, ...sessions, ...socketIo };
  const libraries = { cron, Keyv, loadavg, nodeAdapter, rateLimit, register: new Registry(), Server, session };
  return {
    ...ours,
    ...adapters,
    ...libraries,
    peer: peer!,
    other: other!,
    app: express(),
    secret: "open sesame",
    hooks: {},
    cleanUp() {},
    send() {},
    ship: (message: hearsay.ReceivedMessage) => printed.push(message.text()),
    tenant: code.includes("tenant") ? await openTenant(peer!, other!) : undefined,
    console: { log: (...values: unknown[]) => printed.push(format(...values)) },
    // The reader's folders and ports may be in use here.
    createPeer: (options: hearsay.PeerOptions) => startTestPeer({ ...options, dataDir: tempFolder() }),
    serveAdmin: async (on: hearsay.Peer) => closedAtEnd(await admin.serveAdmin(on, { port: 0 })),
    serveRedis: async (on: hearsay.Peer) =>
      closedAtEnd(await redis.serveRedis(on, { port: 0, password: "open sesame" })),
  };
}

async function openTenant(peer: hearsay.Peer, replica: hearsay.Peer) {
  await queue.openQueue(replica, "tenant-42", { store: true, copies: 1 });
  const tenant = await queue.openQueue(peer, "tenant-42", { copies: 1 });
  // A confirmed job shows that gossip has told this peer of the replica.
  await tenant.add("job");
  return tenant;
}

test("the examples are found, and the list of fragments is current", () => {
  const files = examples.map(({ file }) => file);
  expect(files).toEqual(expect.arrayContaining(["src/peer/api/peer.ts", ...Object.keys(fragments)]));
});

test.each(examples.filter(({ file }) => !(file in fragments)))("$file: $firstLine", async ({ code }) => {
  const printed: string[] = [];
  const names = await surroundingsOf(code, printed);
  const wrapped = `async function example() {\n${code.replace(/^import .*/gm, "")}\n}`;
  const compiled = await transform(wrapped, { loader: "ts", target: "es2022" });
  const running = new Function("names", `with (names) { ${compiled.code}; return example(); }`)(names);

  // A loop over a subscription ends only with its peer, so it must be the example's last statement.
  const [, topic] = /^for await .*subscribe\("(\w+)"\).*\n$(?![\s\S])/m.exec(code) ?? [];
  if (topic !== undefined) {
    await names.other.publish(topic, "hello");
    await expect.poll(() => printed).toEqual(["hello"]);
    await names.peer.close();
  }
  await running;
  const promised = Array.from(code.matchAll(/^console\.log\(.*\); \/\/ (.*)/gm), ([, line]) => line);
  expect(printed).toEqual(expect.arrayContaining(promised));
});
