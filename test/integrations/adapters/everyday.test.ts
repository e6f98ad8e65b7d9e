/**
 * One use of each entry point for another library whose other tests are all in the slower tiers, so that `npm test`
 * notices if it breaks.
 */
import { Queue, Worker } from "bullmq";
import { Server } from "socket.io";
import { expect, test } from "vitest";
import { createTestNetwork, type Peer } from "../../../src/index.ts";
import { HearsayTransport } from "../../../src/integrations/adapters/bentocache.ts";
import { mqemitter } from "../../../src/integrations/adapters/mqemitter.ts";
import { HearsayRunCoordinator } from "../../../src/integrations/adapters/node-cron.ts";
import { HearsayMessageProvider } from "../../../src/integrations/adapters/qified.ts";
import { createAdapter, Emitter } from "../../../src/integrations/adapters/socket.io.ts";
import { createTestBackendFactory } from "../../../src/integrations/bullmq/test/index.ts";
import { createAdmin } from "../../../src/operate/admin/index.ts";
import { linkedPeers } from "../../support/api/loopback.ts";
import { closedAtEnd } from "../../support/cleanup.ts";

const twoPeers = async () => (await linkedPeers(2)) as [Peer, Peer];

test("Bentocache's transport carries a message to another process", async () => {
  const [from, to] = (await twoPeers()).map((peer) => new HearsayTransport(peer).setId(peer.id));
  const heard: unknown[] = [];
  await to!.subscribe("cache", (payload) => void heard.push(payload));
  await from!.publish("cache", { keys: ["a"] });
  await expect.poll(() => heard).toEqual([{ keys: ["a"] }]);
});

test("Qified's provider carries a message to another process", async () => {
  const [from, to] = (await twoPeers()).map((peer) => new HearsayMessageProvider(peer));
  const heard: unknown[] = [];
  await to!.subscribe("news", { handler: async ({ data }) => void heard.push(data) });
  await from!.publish("news", { id: "1", data: "hello" });
  await expect.poll(() => heard).toEqual(["hello"]);
});

test("mqemitter carries a message to a wildcard in another process", async () => {
  const [from, to] = (await twoPeers()).map((peer) => mqemitter({ peer }));
  const heard: unknown[] = [];
  await new Promise((resolve) => to!.on("home/+", ({ topic }, done) => done(void heard.push(topic)), resolve));
  await new Promise((resolve) => from!.emit({ topic: "home/door" }, resolve));
  await expect.poll(() => heard).toEqual(["home/door"]);
});

test("node-cron's coordinator lets one of two processes run a task", async () => {
  const peers = await twoPeers();
  const coordinators = peers.map((peer) => new HearsayRunCoordinator(peer));
  const answers = await Promise.all(coordinators.map((coordinator) => coordinator.shouldRun("backup:1")));
  expect(answers.sort()).toEqual([false, true]);
});

test("Socket.IO's emitter reaches a server in another process", async () => {
  await using network = await createTestNetwork({ peers: 2 });
  const [here, there] = network.peers as [Peer, Peer];
  const io = new Server({ adapter: createAdapter(there) });
  const heard: unknown[] = [];
  io.on("hello", (value) => heard.push(value));
  await network.advance(1_000);
  new Emitter(here).serverSideEmit("hello", 7);
  await network.advance(1_000);
  expect(heard).toEqual([7]);
});

test("createAdmin serves the metrics, and only with its token", async () => {
  const [peer] = await twoPeers();
  const token = "correct-horse-battery-staple";
  const admin = createAdmin(peer, { token });
  const metrics = (headers = {}) => admin.fetch(new Request("http://localhost/metrics", { headers }));
  expect((await metrics()).status).toBe(401);
  expect(await (await metrics({ Authorization: `Bearer ${token}` })).text()).toContain("hearsay_");
});

test("BullMQ runs a job on the test backend", async () => {
  const factory = createTestBackendFactory();
  const ran: unknown[] = [];
  const queue = closedAtEnd(new Queue("mail", { connection: {} }, factory));
  closedAtEnd(new Worker("mail", async (job) => void ran.push(job.data), { connection: {} }, factory));
  await queue.add("welcome", { to: "ann" });
  await expect.poll(() => ran).toEqual([{ to: "ann" }]);
});
