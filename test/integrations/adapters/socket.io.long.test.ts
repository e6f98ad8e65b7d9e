import { createServer } from "node:http";
import { Server } from "socket.io";
import { afterEach, beforeAll, describe, expect, test } from "vitest";
import { createPeer } from "../../../src/index.ts";
import { createAdapter, Emitter, type HearsayAdapter } from "../../../src/integrations/adapters/socket.io.ts";
import { Servers, until, type Visitor } from "./socket.io-servers.ts";

const servers = new Servers();
beforeAll(async () => {
  for (let i = 0; i < 3; i++) await servers.addServer();
});
afterEach(() => servers.leaveAll());

const io = (index: number) => servers.places[index]!.io;

/** The events that each client received before a final `end` broadcast. */
async function heardBy(visitors: readonly Visitor[], from = 0): Promise<unknown[][]> {
  io(from).emit("end");
  await Promise.all(visitors.map((visitor) => until(visitor, "end")));
  return visitors.map(({ heard }) => heard.slice(0, -1).map((event) => event[event.length > 1 ? 1 : 0]));
}

describe("events", () => {
  test("reach the clients of all servers, including binary data", async () => {
    const visitors = await servers.visitAll();
    io(0).emit("mixed", [], { a: "b", deep: [Buffer.from([1, 2])] }, Uint8Array.of(3), "\0bc");
    await Promise.all(visitors.map((visitor) => until(visitor, "mixed")));
    for (const { heard } of visitors) {
      expect(heard).toEqual([["mixed", [], { a: "b", deep: [Buffer.from([1, 2])] }, Buffer.from([3]), "\0bc"]]);
    }
  });

  test("reach a client in several target rooms once, and skip excluded clients", async () => {
    const visitors = await servers.visitAll();
    const [first, second, third] = visitors.map(({ socket }) => socket);
    first!.join(["red", "blue"]);
    second!.join("blue");
    third!.join("gone");
    third!.leave("gone");
    second!.join(7 as unknown as string);
    io(0).to("red").emit("e", "red");
    io(0).to(["red", "blue"]).emit("e", "both");
    io(0).except("blue").emit("e", "not blue");
    io(0).to("gone").emit("e", "gone");
    io(0)
      .to(7 as unknown as string)
      .emit("e", "seven");
    io(0).to(third!.id).emit("e", "third");
    expect(await heardBy(visitors)).toEqual([
      ["red", "both"],
      ["both", "seven"],
      ["not blue", "third"],
    ]);
  });

  test("of one client go to all others", async () => {
    const visitors = await servers.visitAll();
    visitors[0]!.socket.broadcast.emit("e", "hi");
    expect(await heardBy(visitors)).toEqual([[], ["hi"], ["hi"]]);
  });

  test("stay on their own server with the local flag", async () => {
    const visitors = await servers.visitAll();
    io(0).local.emit("e", "here");
    expect(await heardBy(visitors)).toEqual([["here"], [], []]);
  });

  test("stay within their namespace, including dynamic namespaces", async () => {
    for (const place of servers.places) place.io.of(/^\/made-\d+$/);
    const [made, plain] = [await servers.visitAll("/made-1"), await servers.visitAll()];
    io(2).of("/made-1").emit("e", "made");
    await Promise.all(made.map((visitor) => until(visitor, "e")));
    expect(await heardBy(plain)).toEqual([[], [], []]);
    expect(await io(0).of("/made-1").fetchSockets()).toHaveLength(3);
  });

  test("are not retained by any peer with retain: false", async () => {
    const visitors = await servers.visitAll();
    const peer = await createPeer({ peers: [servers.places[0]!.peer.address] });
    const quick = new Server({ adapter: createAdapter(peer, { retain: false }) });
    quick.emit("e", "fleeting");
    expect(await quick.fetchSockets()).toHaveLength(3);
    await peer.close();
    await Promise.all(visitors.map((visitor) => until(visitor, "e")));
    const kept = servers.places[0]!.peer.subscribe("socket.io");
    while (kept.buffered > 0) expect((await kept.next()).value!.origin).not.toBe(peer.id);
    await kept.return();
    await servers.allKnown();
  });

  test("can be emitted by a server that listens on no port", async () => {
    const visitors = await servers.visitAll();
    const peer = await createPeer({ peers: [servers.places[0]!.peer.address] });
    new Server({ adapter: createAdapter(peer) }).emit("e", "from a job");
    await peer.close();
    await Promise.all(visitors.map((visitor) => until(visitor, "e")));
    await servers.allKnown();
  });
});

describe("an emitter", () => {
  test("reaches rooms and namespaces, and does not count as a server", async () => {
    for (const place of servers.places) place.io.of("/other");
    const [visitors, [elsewhere]] = [await servers.visitAll(), await servers.visitAll("/other")];
    const peer = await createPeer({ peers: [servers.places[0]!.peer.address] });
    const emitter = new Emitter(peer);
    const told = new Promise((resolve) => io(2).once("hello", resolve));
    const [first, second] = visitors.map(({ socket }) => socket.id);
    emitter.in([first!, second!]).socketsJoin("red");
    emitter.to("red").emit("e", Buffer.of(1));
    emitter.to(first!).socketsLeave(["red"]);
    emitter.except("red").compress(false).emit("e", "not red");
    emitter.of("other").volatile.emit("e", "elsewhere");
    emitter.serverSideEmit("hello", 7);
    emitter.emit("end");
    emitter.disconnectSockets();
    expect(await told).toBe(7);
    expect(await io(0).of("/").adapter.serverCount()).toBe(3);
    await peer.close();
    await expect.poll(() => visitors.some(({ client }) => client.connected)).toBe(false);
    expect(visitors.map(({ heard }) => heard.slice(0, -1).map(([, value]) => value))).toEqual([
      [Buffer.of(1), "not red"],
      [Buffer.of(1)],
      ["not red"],
    ]);
    await expect.poll(() => elsewhere!.heard).toEqual([["e", "elsewhere"]]);
  });

  test("refuses reserved names and acknowledgements", () => {
    const emitter = new Emitter(servers.places[0]!.peer);
    expect(() => emitter.emit("disconnect")).toThrow('"disconnect" is a reserved event name');
    expect(() => emitter.emit("ask", () => {})).toThrow("Acknowledgements are not supported");
    expect(() => emitter.serverSideEmit("ask", () => {})).toThrow("Acknowledgements are not supported");
  });
});

describe("acknowledgements", () => {
  test("come from the clients of all servers", async () => {
    for (const [i, { client }] of (await servers.visitAll()).entries()) {
      client.on("ask", (ack) => ack(i === 2 ? Buffer.from([2]) : i));
    }
    const answers = await io(0).timeout(60_000).emitWithAck("ask");
    expect(answers).toHaveLength(3);
    expect(answers).toEqual(expect.arrayContaining([0, 1, Buffer.from([2])]));
  });

  test("are empty if no client is addressed", async () => {
    expect(await io(0).to("nobody").timeout(60_000).emitWithAck("ask")).toEqual([]);
  });

  test("come only from this server's clients with the local flag", async () => {
    for (const { client } of await servers.visitAll()) client.on("ask", (ack) => ack("yes"));
    expect(await io(0).local.timeout(60_000).emitWithAck("ask")).toEqual(["yes"]);
  });

  test("fail the request if some are missing, and those received are still returned", async () => {
    const visitors = await servers.visitAll();
    for (const { client } of visitors.slice(0, 2)) client.on("ask", (ack) => ack("yes"));
    const error = await io(0)
      .timeout(3_000)
      .emitWithAck("ask")
      .catch((error) => error);
    expect(error).toBeInstanceOf(Error);
    expect(error.responses).toEqual(["yes", "yes"]);
  });

  test("can be requested from a single local or remote client", async () => {
    const [, { client, socket }] = (await servers.visitAll()) as [Visitor, Visitor];
    client.on("ask", (ack) => ack("me"));
    expect(await socket.emitWithAck("ask")).toBe("me");
    const [remote] = await io(0).in(socket.id).fetchSockets();
    expect(await remote!.timeout(60_000).emitWithAck("ask")).toBe("me");
  });
});

describe("sockets of all servers", () => {
  test("are fetched with their rooms, handshake and data", async () => {
    const visitors = await servers.visitAll();
    const { socket } = visitors[1]!;
    socket.data = { name: "ann" };
    socket.join("room");
    Object.assign(socket.handshake, { sessionStore: { itself: socket } });
    const sockets = await io(0).fetchSockets();
    expect(sockets.map(({ id }) => id).sort()).toEqual(visitors.map(({ client }) => client.id).sort());
    const [remote, ...more] = await io(0).in("room").fetchSockets();
    expect(more).toEqual([]);
    const { sessionStore: _, ...handshake } = socket.handshake as object as Record<string, unknown>;
    expect(remote).toMatchObject({ id: socket.id, data: { name: "ann" }, rooms: new Set([socket.id, "room"]) });
    expect(remote!.handshake).toEqual(handshake);
    expect((await io(0).local.fetchSockets()).map(({ id }) => id)).toEqual([visitors[0]!.client.id]);
  });

  test("are found by a server that has just started", async () => {
    await servers.visitAll();
    const peer = await createPeer({ peers: [servers.places[0]!.peer.address] });
    const late = new Server(createServer(), { adapter: createAdapter(peer) });
    const sockets = await late.fetchSockets();
    await late.close();
    await peer.close();
    await servers.allKnown();
    expect(sockets).toHaveLength(3);
    // The server no longer knows any others, so it waits for none.
    expect(await late.fetchSockets()).toEqual([]);
  });

  test("have rooms, which can be listed", async () => {
    const visitors = await servers.visitAll();
    visitors[1]!.socket.join("room");
    const rooms = await (io(0).of("/").adapter as HearsayAdapter).allRooms();
    expect(rooms).toEqual(new Set(["room", ...visitors.map(({ socket }) => socket.id)]));
  });

  test("join and leave rooms before the next event is delivered", async () => {
    const visitors = await servers.visitAll();
    visitors[1]!.socket.join("old");
    io(0).in("old").socketsJoin("new");
    io(0).to("new").emit("e", 1);
    expect(await io(0).in("new").fetchSockets()).toHaveLength(1);
    io(0).socketsJoin("all");
    io(0).to("all").emit("e", 2);
    io(0).in(visitors[1]!.socket.id).socketsLeave("all");
    io(0).to("all").emit("e", 3);
    io(0).socketsLeave("all");
    io(0).to("all").emit("e", 4);
    expect(await heardBy(visitors)).toEqual([
      [2, 3],
      [1, 2],
      [2, 3],
    ]);
  });

  test("receive earlier events before they are disconnected", async () => {
    const visitors = await servers.visitAll();
    const reasons = visitors.map(({ client }) => new Promise((resolve) => client.once("disconnect", resolve)));
    io(0).emit("bye");
    io(0).disconnectSockets(true);
    await Promise.all(reasons);
    expect(visitors.map(({ heard }) => heard)).toEqual([[["bye"]], [["bye"]], [["bye"]]]);
  });
});

describe("events among servers", () => {
  test("reach all others", async () => {
    const heard: unknown[][] = [];
    io(0).on("hello", () => heard.push(["itself"]));
    const others = [1, 2].map(
      (i) => new Promise<void>((resolve) => io(i).on("hello", (...args) => resolve(void heard.push(args)))),
    );
    io(0).serverSideEmit("hello", "world", 1, Buffer.from([2]));
    await Promise.all(others);
    expect(heard).toEqual(Array(2).fill(["world", 1, Buffer.from([2])]));
  });

  test("are answered", async () => {
    io(1).on("ask", (answer) => answer(2));
    io(2).on("ask", (answer) => answer("3"));
    const answers = await io(0).serverSideEmitWithAck("ask");
    expect(answers.sort()).toEqual([2, "3"]);
  });

  test("fail if a live server does not answer, and return the other servers' answers", async () => {
    const asker = new Server(createServer(), {
      adapter: createAdapter(servers.places[0]!.peer, { requestsTimeout: 3_000 }),
    });
    for (const index of [0, 1]) io(index).on("ask", (answer) => answer(index));
    io(2).on("ask", () => {});
    const error = await asker.serverSideEmitWithAck("ask").catch((error) => error);
    await asker.close();
    await servers.allKnown();
    expect(error.message).toBe("timeout reached: only 2 responses received out of 3");
    expect(error.responses.sort()).toEqual([0, 1]);
  });

  test("do not wait for a server without that namespace", async () => {
    io(0).of("/some");
    io(1)
      .of("/some")
      .on("ask", (answer) => answer("here"));
    expect(await io(0).of("/some").serverSideEmitWithAck("ask")).toEqual(["here"]);
  });

  test("do not wait for a server that leaves; two can share a peer", async () => {
    const guest = await servers.addServer({}, servers.places[2]!.peer);
    const visitor = await servers.visit(guest);
    expect(await io(2).fetchSockets()).toHaveLength(1);
    visitor.client.disconnect();
    io(1).on("ask", (answer) => answer(1));
    io(2).on("ask", (answer) => answer(2));
    guest.io.on("ask", () => guest.io.of("/").adapter.close());
    expect((await io(0).serverSideEmitWithAck("ask")).sort()).toEqual([1, 2]);
    servers.places.pop();
    await servers.allKnown();
    await guest.io.close();
  });
});

test("a malformed server message is skipped with a warning, and the adapter keeps working", async () => {
  const visitors = await servers.visitAll();
  const warned = new Promise<Error>((resolve) => process.once("warning", resolve));
  const { peer } = servers.places[1]!;
  for (const nonsense of ["", "null", "{", '{"uid":"x","nsp":"/","type":3,"data":{"opts":null}}', "\u0001"]) {
    await peer.publish("socket.io", nonsense);
  }
  expect((await warned).message).toContain("can't be read");
  io(0).emit("e", "fine");
  expect(await heardBy(visitors)).toEqual([["fine"], ["fine"], ["fine"]]);
});
