/** Clients that lose their connection, and come back to another server. */

import { MessageType } from "socket.io-adapter";
import { expect, onTestFinished, test, vi } from "vitest";
import { Recovery } from "../../../src/integrations/adapters/socket.io/recovery.ts";
import { Emitter } from "../../../src/integrations/adapters/socket.io.ts";
import { type Place, Servers, until, type Visitor } from "./socket.io-servers.ts";

let servers: Servers;

const options = { connectionStateRecovery: {} };

async function start(count: number): Promise<void> {
  servers = new Servers();
  for (let i = 0; i < count; i++) await servers.addServer(options);
}

/** Ends the connection. The client comes back to that server by itself. @returns whether it has recovered */
async function move({ client }: Visitor, { port }: Place): Promise<boolean> {
  Object.assign(client.io, { uri: `http://127.0.0.1:${port}` });
  const back = new Promise<void>((resolve) => client.once("connect", resolve));
  client.io.engine.close();
  await back;
  return client.recovered;
}

/** Gives a client the offset without which it can't recover. */
async function greet(visitor: Visitor): Promise<void> {
  servers.places[0]!.io.emit("hello");
  await until(visitor, "hello");
  visitor.heard.length = 0;
}

test("a client recovers its id, rooms, data and missed events on another server", async () => {
  await start(3);
  const [first, second, third] = servers.places as [Place, Place, Place];
  const visitor = await servers.visit(first);
  const { id } = visitor.client;
  visitor.socket.data = { name: "ann" };
  visitor.socket.join("red");
  await greet(visitor);
  visitor.socket.on("disconnect", () => {
    visitor.socket.emit("e", 1);
    first.io.emit("e", 2, Buffer.from([2]));
    first.io.to("red").emit("e", 3);
    first.io.to("blue").emit("e", "another room");
    first.io.except("red").emit("e", "all but this room");
    first.io.of("/foo").emit("e", "another namespace");
    first.io.volatile.emit("e", "for who is there");
    new Emitter(first.peer).emit("e", 4);
    first.io.emit("end");
  });
  // A client that is back before the events have reached its new server rightly gets the volatile one too.
  const witness = await servers.visit(second);
  visitor.client.io.reconnection(false);
  const moved = move(visitor, second);
  await until(witness, "end");
  visitor.client.io.reconnection(true);
  visitor.client.connect();
  expect(await moved).toBe(true);
  await until(visitor, "end");
  expect(visitor.client.id).toBe(id);
  expect(visitor.heard.map((event) => event.slice(0, -1))).toEqual([
    ["e", 1],
    ["e", 2, Buffer.from([2])],
    ["e", 3],
    ["e", 4],
    ["end"],
  ]);
  const [socket] = await third.io.in("red").fetchSockets();
  expect(socket).toMatchObject({ id, data: { name: "ann" }, rooms: new Set([id, "red"]) });
});

test("no event is lost or duplicated while a client moves between servers that all emit", async () => {
  await start(3);
  for (const { io } of servers.places) {
    Object.assign(io._opts.connectionStateRecovery!, { skipMiddlewares: false });
    io.use((_socket, next) => void setTimeout(next, 20));
  }
  const visitor = await servers.visit(servers.places[0]!);
  await greet(visitor);
  let sent = 0;
  const sending = setInterval(() => {
    sent++;
    for (const [index, { io }] of servers.places.entries()) io.emit("count", index, sent);
  }, 2);
  for (let i = 1; i <= 12; i++) expect(await move(visitor, servers.places[i % 3]!)).toBe(true);
  clearInterval(sending);
  for (const { io } of servers.places) io.emit("end", 0, 0);
  await expect.poll(() => visitor.heard.filter(([name]) => name === "end").length).toBe(3);
  const numbers = Array.from({ length: sent }, (_, i) => i + 1);
  for (const index of servers.places.keys()) {
    const its = visitor.heard.filter(([name, from]) => name === "count" && from === index);
    expect(its.map(([, , number]) => number)).toEqual(numbers);
  }
});

test("a client recovers at a server that started after its previous server had stopped", async () => {
  await start(2);
  const visitor = await servers.visit(servers.places[1]!);
  await greet(visitor);
  // It stays away until there is somewhere to go.
  visitor.client.io.reconnection(false);
  const [old] = servers.places.splice(1);
  await old!.io.close();
  await old!.peer.close();
  servers.places[0]!.io.emit("missed");
  const place = await servers.addServer(options);
  Object.assign(visitor.client.io, { uri: `http://127.0.0.1:${place.port}` });
  visitor.client.connect();
  await until(visitor, "missed");
  expect(visitor.client.recovered).toBe(true);
  expect(visitor.heard).toHaveLength(1);
});

test("a client recovers before its old server notices that it is gone", async () => {
  await start(3);
  for (const place of servers.places.slice(1)) {
    const old = await servers.visit(servers.places[0]!);
    old.client.io.reconnection(false);
    await greet(old);
    const { id } = old.client;
    old.socket.join("red");
    // The credentials that the same client would send on a new connection.
    const { _pid: pid, _lastOffset: offset } = old.client as unknown as { _pid: string; _lastOffset: string };
    const visitor = await servers.visit(place, "/", { auth: { pid, offset } });
    expect(visitor.client.id).toBe(id);
    servers.places[0]!.io.to("red").emit("e");
    await until(visitor, "e");
    expect(await place.io.in("red").fetchSockets()).toHaveLength(1);
    visitor.client.disconnect();
  }
});

test("a parent namespace sends the same event to all its children", async () => {
  await start(2);
  const [parent] = servers.places.map(({ io }) => io.of(/^\/made-\d$/));
  const visitors = (await Promise.all(["/made-1", "/made-2"].map((name) => servers.visitAll(name)))).flat();
  parent!.except("nobody").emit("e", 1);
  await Promise.all(visitors.map((visitor) => until(visitor, "e")));
  // Behind what was sent, each client gets its offset.
  for (const { heard } of visitors) expect(heard).toEqual([["e", 1, expect.any(String)]]);
});

test("a session that can't be sent to other servers is not recovered, and breaks nothing", async () => {
  await start(2);
  const visitor = await servers.visit(servers.places[0]!);
  await greet(visitor);
  visitor.socket.data = { itself: visitor.socket };
  const fetching = servers.places[1]!.io.timeout(500).fetchSockets();
  await expect(fetching).rejects.toThrow("timeout reached while waiting for fetchSockets response");
  expect(await move(visitor, servers.places[1]!)).toBe(false);
});

test("an unknown session or offset is not recovered", async () => {
  await start(2);
  const visitor = await servers.visit(servers.places[0]!);
  for (const wrong of [{ _lastOffset: "abc" }, { _pid: "abc" }, { _lastOffset: "abcdef1.", _pid: "abc" }]) {
    await greet(visitor);
    Object.assign(visitor.client, wrong);
    expect(await move(visitor, servers.places[1]!)).toBe(false);
  }
});

test("a packet that reaches a client before it reaches the client's new server is not delivered twice", async () => {
  const recovery = new Recovery(60_000);
  const packet = (place: number) => ({
    ...{ uid: "server", nsp: "/", type: MessageType.BROADCAST as const, place },
    data: { opts: { rooms: [], except: [], flags: {} }, packet: { type: 2, data: [place] } },
  });
  recovery.take({ uid: "server", nsp: "/", type: "session", session: { sid: "a", pid: "b", rooms: ["a"], data: {} } });
  recovery.take(packet(1));
  const finding = recovery.find("/", "b", "server2");
  setTimeout(() => [2, 3].map((place) => recovery.take(packet(place))), 50);
  const { seen } = (await finding)!;
  expect(recovery.missed("/", ["a"], seen).packets).toEqual([[3, "server3"]]);
});

test("evicting a quiet server's packets prevents recovery only for clients that missed them", async () => {
  vi.useFakeTimers({ toFake: ["Date"] });
  onTestFinished(() => void vi.useRealTimers());
  const recovery = new Recovery(60_000);
  const data = { opts: { rooms: [], except: [], flags: {} }, packet: { type: 2, data: [] } };
  const send = (uid, place) => recovery.take({ uid, nsp: "/", type: MessageType.BROADCAST, place, data });
  const recovers = async (offset) => {
    recovery.take({ uid: "active", nsp: "/", type: "session", session: { sid: "a", pid: "b", rooms: [], data: {} } });
    return (await recovery.find("/", "b", offset)) !== undefined;
  };
  const early = send("silent", 1);
  send("silent", 2);
  for (let place = 1; place <= 100_000; place++) send("active", place);
  expect(await recovers(early)).toBe(false);
  expect(await recovers(send("active", 100_001))).toBe(true);
  vi.advanceTimersByTime(121_000);
  expect(send("latest", 1)).toBe("latest1");
  expect(await recovers("latest1")).toBe(true);
});
