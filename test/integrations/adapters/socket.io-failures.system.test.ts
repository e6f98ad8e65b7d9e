/** What Socket.IO's other adapters answer with "timeout reached". */
import { fork } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { io as connect } from "socket.io-client";
import { beforeAll, expect, test } from "vitest";
import type { Peer } from "../../../src/index.ts";
import { killedAtEnd } from "../../support/cleanup.ts";
import { patienceMs } from "../../support/patience.ts";
import { Servers, until } from "./socket.io-servers.ts";
import { virtualStage } from "./stages.ts";

const servers = new Servers();
beforeAll(async () => {
  for (let i = 0; i < 3; i++) await servers.addServer();
});

test.each(["SIGSTOP", "SIGKILL"] as const)("no request fails when a server gets a %s", async (signal) => {
  const program = fileURLToPath(new URL("./socket.io-server.mjs", import.meta.url));
  const child = killedAtEnd(fork(program, [servers.places[0]!.peer.address], { execArgv: [] }));
  const [port] = await once(child, "message");
  await servers.allKnown(4);
  const visitors = await servers.visitAll();
  for (const { client } of visitors) client.on("ask", (ack) => ack("yes"));
  const lost = connect(`http://127.0.0.1:${port}`, { transports: ["websocket"], reconnection: false });
  // It never answers, and its server can't say that it does not.
  await new Promise<void>((resolve) => lost.once("connect", resolve));
  for (const { io } of servers.places.slice(1)) io.on("ask", (answer) => answer("yes"));
  const [{ io }] = servers.places as [(typeof servers.places)[0]];
  expect(await io.fetchSockets()).toHaveLength(4);

  const [remote] = await io.in(lost.id!).fetchSockets();
  // Long enough for a kill to be known. Only the answer of that one client could make it succeed.
  const confirmed = expect(remote!.timeout(1_500).emitWithAck("confirm")).rejects.toThrow("operation has timed out");
  const acknowledged = io.timeout(patienceMs).emitWithAck("ask");
  child.kill(signal);
  const [sockets, answers, clients] = await Promise.all([
    io.fetchSockets(),
    io.serverSideEmitWithAck("ask"),
    acknowledged,
  ]);
  expect(sockets.map(({ id }) => id).sort()).toEqual(visitors.map(({ client }) => client.id).sort());
  expect(answers).toEqual(["yes", "yes"]);
  expect(clients).toEqual(["yes", "yes", "yes"]);
  await confirmed;
  // The dead are not asked again.
  expect(await io.of("/").adapter.serverCount()).toBe(3);
  if (signal === "SIGSTOP") {
    child.kill("SIGCONT");
    await servers.allKnown(4);
    expect(await io.fetchSockets()).toHaveLength(4);
    child.kill("SIGKILL");
    await servers.allKnown(3);
  }
  lost.disconnect();
  servers.leaveAll();
});

test("after a partition, delayed events reach only clients that were connected then, and volatile events are dropped", async () => {
  const stage = await virtualStage();
  const [near, far] = [await stage.add(), await stage.add()];
  const split = new Servers();
  const one = await stage.until(split.addServer({}, near.carrier as Peer));
  const other = await stage.until(split.addServer({}, far.carrier as Peer));
  other.io.on("connection", (socket) => socket.join("user:7"));
  const early = await split.visit(other);
  far.cut();
  await stage.pass(5_000);
  one.io.volatile.emit("volatile");
  one.io.to("user:7").emit("news");
  one.io.in("user:7").disconnectSockets();
  await stage.pass(5_000);
  const late = await split.visit(other);
  far.restore();
  await stage.until(split.allKnown());
  one.io.emit("end");
  await stage.until(until(late, "end"));
  await expect.poll(() => early.client.connected).toBe(false);
  expect([early.heard, late.heard]).toEqual([[["news"]], [["end"]]]);
  await stage.until(split.close());
});
