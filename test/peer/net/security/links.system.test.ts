/** Links between programs that have a secret, another one, or none, on real sockets. */

import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { expect, test, vi } from "vitest";
import { NativeConnection } from "../../../../src/peer/net/connections/native-connection.ts";
import type { DialectOptions } from "../../../../src/peer/net/driver/dialect-options.ts";
import { HandshakeDeadlines } from "../../../../src/peer/net/handshakes/handshake-deadlines.ts";
import { createIdentity } from "../../../../src/peer/net/security/keys.ts";
import { authorityOf, createSecret } from "../../../../src/peer/net/security/secret.ts";
import { trustSecrets } from "../../../../src/peer/net/security/secret-trust.ts";
import { Security } from "../../../../src/peer/net/security/security.ts";
import type { Address } from "../../../../src/protocol/core/model/address.ts";
import {
  heartbeatCapability,
  release3Bit,
  sessionCapability,
  topicsCapability,
} from "../../../../src/protocol/core/model/message.ts";
import { atEnd } from "../../../support/cleanup.ts";
import { until } from "../../../support/patience.ts";
import { linked, probe, startToy, type ToyOnStage } from "../native-toys.ts";

const [ours, theirs] = await Promise.all([authorityOf(createSecret()), authorityOf(createSecret())]);

async function trusted(
  authorities = [ours],
  options: Partial<DialectOptions> = {},
): Promise<ToyOnStage & { readonly id: string }> {
  const identity = createIdentity();
  const toy = await startToy({ ...options, security: new Security(trustSecrets(identity, authorities)) });
  return { ...toy, id: identity.id };
}

function hello(id: string) {
  const self = { id, address: "127.0.0.1:1" };
  return {
    type: "hello",
    version: 1,
    network: "n",
    capabilities: sessionCapability | heartbeatCapability | release3Bit | topicsCapability,
    self,
    epoch: 1,
  } as never;
}

/** Dials, and returns the final events of both sides. */
async function refused(dialer: ToyOnStage, acceptor: ToyOnStage): Promise<unknown> {
  dialer.driver.call((core) => core.effects.dial(acceptor.address));
  await until(() => dialer.core.told.some((word) => word.startsWith("down")), "the dialer knows");
  await until(() => acceptor.turned.length > 0 || dialer.turned.length > 0, "somebody says why");
  return { dialer: dialer.core.told.at(-1), acceptor: acceptor.core.told };
}

test("two peers with the same secret connect, and prove their identities", async () => {
  const [from, to] = [await trusted(), await trusted()];
  const link = await linked(from, to);
  from.send(link, hello(from.id), probe(7));
  await until(() => to.core.messages.length === 2, "it is heard");
  expect(to.core.messages[1]).toEqual(probe(7));
  expect([from.turned, to.turned]).toEqual([[], []]);
});

test("a peer with several secrets connects to peers that have any of them", async () => {
  const [from, to] = [await trusted([theirs, ours]), await trusted([ours, theirs])];
  await linked(from, to);
  await linked(await trusted([theirs]), to);
});

test("a peer whose hello contradicts its certificate is disconnected", async () => {
  const [from, to] = [await trusted(), await trusted()];
  from.send(await linked(from, to), hello(to.id));
  await until(() => to.core.told.length === 2, "it is cut");
  expect([to.core.told[1], to.turned]).toEqual(["down 1 untrusted", [{ remote: expect.any(String), why: "impostor" }]]);
  expect(to.core.messages).toEqual([]);
});

test.each([
  ["another secret", () => trusted([theirs]), ["wrong-secret"]],
  ["no secret", () => startToy(), ["not-encrypted"]],
])("a peer with %s is refused, and both sides report why", async (_name, start, reasons) => {
  const [from, to] = [await start(), await trusted()];
  expect(await refused(from, to)).toEqual({ dialer: "down 1 untrusted", acceptor: [] });
  await until(() => to.turned.length > 0, "the other side says why, too");
  expect(to.turned.map(({ why }) => why)).toEqual(reasons);
  expect(from.turned).toHaveLength(1);
});

test("when a peer with a secret dials one without, both report the mismatch", async () => {
  const [from, to] = [await trusted(), await startToy()];
  expect(await refused(from, to)).toEqual({ dialer: "down 1 untrusted", acceptor: [] });
  expect(to.turned).toMatchObject([{ why: "encrypted" }]);
});

test("a peer reports that it no longer accepts the dialer's secret, even if the dialer accepts its own", async () => {
  const [from, to] = [await trusted([theirs, ours]), await trusted([ours])];
  expect(await refused(from, to)).toEqual({ dialer: "down 1 untrusted", acceptor: [] });
  expect(from.turned).toMatchObject([{ nativeRefusal: { reason: "untrusted" } }]);
});

test("a client without a certificate or with TLS 1.2 is refused before any frame", async () => {
  const to = await trusted();
  const port = to.port;
  const heard = (options: object) =>
    new Promise<string>((resolve) => {
      const socket = connectTls({ host: "127.0.0.1", port, rejectUnauthorized: false, ...options });
      let bytes = Buffer.alloc(0);
      socket.on("data", (piece) => {
        bytes = Buffer.concat([bytes, piece]);
      });
      socket.on("error", () => {}).on("close", () => resolve(bytes.toString("hex")));
    });
  expect(await heard({})).toBe("15030300020228");
  expect(await heard({ maxVersion: "TLSv1.2" })).toBe("");
  await until(() => to.turned.length === 2, "both are named");
  expect(to.turned.map(({ why }) => why)).toEqual(["no-certificate", "handshake-failed"]);
  expect(to.core.told).toEqual([]);
});

test("a disabled dialect is not used for dials either, so nothing is sent in plain text", async () => {
  const security = new Security(trustSecrets(createIdentity(), [ours]));
  const [from, to] = [await startToy({ security, dialects: ["native"] }), await startToy()];
  from.driver.call((core) => core.effects.dial(to.address, "classic"));
  await until(() => from.core.told.length > 0, "the core is told");
  expect([from.core.told, to.core.told]).toEqual([["down 1 untrusted"], []]);
  expect(to.driver.connections).toBe(0);
});

test("handshakes that fail are answered 20 times a second for each IP, and others are not kept waiting", async () => {
  const [from, to] = [await trusted(), await trusted()];
  let answered = 0;
  const knock = () =>
    new Promise<void>((resolve) => {
      const raw = connect({ host: "127.0.0.1", port: to.port, localAddress: "127.0.0.2" });
      const socket = connectTls({ socket: raw, rejectUnauthorized: false });
      socket.on("secureConnect", () => answered++);
      socket
        .on("error", () => {})
        .on("close", () => resolve())
        .resume();
    });
  const startedAt = performance.now();
  for (let round = 0; round < 10; round++) await Promise.all(Array.from({ length: 10 }, knock));
  const seconds = Math.floor((performance.now() - startedAt) / 1_000) + 2;
  // Those that arrive together are all under way before the first one has failed.
  const most = 30 * seconds;
  expect(answered).toBeLessThan(most);
  // A machine that is too busy for 20 a second has none to turn away.
  const turnedAway = to.turned.filter(({ why }) => why === "too-many-handshakes").length;
  if (most < 100) expect(turnedAway).toBeGreaterThan(0);
  await linked(from, to);
});

/** Begins a handshake from another address, and never continues it. Resolves when connected. */
function beginHandshake(port: number, localAddress = "127.0.0.2"): Promise<Socket> {
  return new Promise((resolve) => {
    const socket = connect({ host: "127.0.0.1", port, localAddress });
    atEnd(() => socket.destroy());
    socket.on("error", () => {}).resume();
    socket.on("close", () => resolve(socket)).on("connect", () => resolve(socket));
    socket.write(Buffer.from("1603010200010001fc0303", "hex"));
  });
}

test("an unfinished handshake times out, and is reported", async () => {
  const to = await trusted();
  const socket = await beginHandshake(to.port);
  await until(() => socket.closed, "it is closed");
  expect(to.turned).toMatchObject([{ remote: expect.stringContaining("127.0.0.2:"), why: "handshake-failed" }]);
});

test("a flood of unfinished handshakes blocks no peer, because the oldest are dropped", async () => {
  const to = await trusted([ours], { connectionsMax: 1_100 });
  // On a slow machine, the timeout would close the oldest too.
  const deadlines = vi.spyOn(HandshakeDeadlines.prototype, "start").mockImplementation(() => {});
  atEnd(() => deadlines.mockRestore());
  const begin = (count: number) => Promise.all(Array.from({ length: count }, () => beginHandshake(to.port)));
  const oldest = await begin(3);
  const remotes = oldest.map(({ localPort }) => `127.0.0.2:${localPort}`);
  // Connections are accepted in order, so these three are older than all that follow a finished handshake.
  await linked(await trusted(), to);
  const newer: Socket[] = [];
  while (newer.length < 1_024) newer.push(...(await begin(64)));
  await until(() => to.turned.length >= 3 && oldest.every(({ closed }) => closed), "the oldest are closed");
  expect(to.turned.map(({ remote, why }) => [remote, why]).sort()).toEqual(
    remotes.sort().map((remote) => [remote, "too-many-silent"]),
  );
  expect(newer.filter(({ closed }) => closed)).toEqual([]);

  for (let round = 0; round < 3; round++) await begin(64);
  await linked(await trusted(), to);
});

/** A port before a program. It accepts connections, and passes them on only after `open`. */
async function gateBefore(to: ToyOnStage) {
  const accepted: Socket[] = [];
  let isOpen = false;
  const pass = (socket: Socket) => socket.pipe(connect(to.port, "127.0.0.1").on("error", () => {})).pipe(socket);
  const server = createServer((socket) => {
    accepted.push(socket.on("error", () => {}));
    if (isOpen) pass(socket);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  atEnd(() => {
    for (const socket of accepted) socket.destroy();
    server.close();
  });
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}` as Address,
    accepted,
    open() {
      isOpen = true;
      for (const socket of accepted) pass(socket);
    },
  };
}

/** A dialer with a first dial whose handshake gets no answer. */
async function slowHandshake(host = "127.0.0.1") {
  const [from, to] = [await trusted(), await trusted()];
  const gate = await gateBefore(to);
  const dial = () => from.driver.call((core) => core.effects.dial(gate.address.replace("127.0.0.1", host) as Address));
  const close = (link: number) => from.driver.call((core) => core.effects.close(link));
  const first = dial();
  await until(() => gate.accepted.some(({ readableLength }) => readableLength > 0), "the handshake has begun");
  return { from, to, gate, dial, close, first };
}

test("dials to a slow peer share one handshake, even if the first dial is cancelled", async () => {
  const { from, to, gate, dial, close, first } = await slowHandshake();
  const [second, third] = [dial(), dial()];
  close(first);
  close(second);
  gate.open();
  await until(() => from.core.told.length > 0, "a link is up");
  from.send(third, hello(from.id));
  await until(() => to.core.messages.length > 0, "it is heard");
  expect([from.core.told, gate.accepted.length]).toEqual([[`up ${third} native`], 1]);
});

test("a dial that waited for a handshake gets its own connection if the first dial is not cancelled", async () => {
  const { from, gate, dial, first } = await slowHandshake();
  const second = dial();
  gate.open();
  await until(() => from.core.told.length === 2, "both are up");
  expect(from.core.told).toEqual([`up ${first} native`, `up ${second} native`]);
});

test("a dial that has waited for a handshake proceeds when that handshake fails", async () => {
  const { from, gate, dial, close, first } = await slowHandshake();
  const second = dial();
  close(first);
  gate.accepted.shift()!.destroy();
  gate.open();
  await until(() => from.core.told.length > 0, "it is up");
  expect(from.core.told).toEqual([`up ${second} native`]);
});

test("a handshake whose dials are all cancelled closes its connection", async () => {
  const { from, to, gate, close, first } = await slowHandshake();
  close(first);
  gate.open();
  await until(() => to.core.told.includes("ended 1") && from.driver.connections === 0, "it has ended");
  expect(from.core.told).toEqual([]);
});

test("a link that the core closes as it comes up ends its connection", async () => {
  const [from, to] = [await trusted(), await trusted()];
  from.core.linkUp = (_now, link) => from.core.effects.close(link);
  const end = vi.spyOn(NativeConnection.prototype, "close");
  atEnd(() => end.mockRestore());
  const link = from.driver.call((core) => core.effects.dial(to.address));
  await until(() => to.core.told.length > 0, "the handshake is over");
  expect(end.mock.contexts).toContainEqual(expect.objectContaining({ link, isInbound: false }));
});

test("dials to a name do not wait for each other, because it may stand for several machines", async () => {
  const { gate, dial } = await slowHandshake("localhost");
  dial();
  await until(() => gate.accepted.length === 2, "both have connected");
});

test("dials that have waited for a broken handshake follow one by one", async () => {
  const { from, gate, dial } = await slowHandshake();
  const waiting = [dial(), dial(), dial()];
  gate.accepted.shift()!.destroy();
  await until(() => gate.accepted.some(({ readableLength }) => readableLength > 0), "the next has begun");
  expect([gate.accepted.length, from.driver.connections]).toEqual([1, 1]);
  gate.open();
  await until(() => from.core.told.length === 4, "all are up");
  expect(from.core.told.slice(1)).toEqual(waiting.map((link) => `up ${link} native`));
});

test("hang-ups during the handshake ban an IP only if no member has connected from it", async () => {
  const [from, to] = [await trusted(), await trusted()];
  await linked(from, to);
  const hangUps = async (ip: string) => {
    const reports = () => to.turned.filter(({ remote }) => remote.startsWith(`${ip}:`)).map(({ why }) => why);
    const sockets = await Promise.all(Array.from({ length: 40 }, () => beginHandshake(to.port, ip)));
    // The acceptor has read all that came before this link.
    const links = to.core.told.length;
    await linked(from, to);
    await until(() => to.core.told.length > links, "a later link is up");
    for (const socket of sockets) socket.resetAndDestroy();
    await until(() => reports().length >= 40, "all are reported");
    return reports();
  };
  expect(await hangUps("127.0.0.1")).not.toContain("too-many-handshakes");
  expect(await hangUps("127.0.0.2")).toContain("too-many-handshakes");
});

test("a process that was blocked beyond the handshake timeout still completes the handshake", async () => {
  const [from, to] = [await trusted([ours], { connectionLifeMs: 1_000 }), await trusted()];
  const gate = await gateBefore(to);
  const link = from.driver.call((core) => core.effects.dial(gate.address));
  await until(() => gate.accepted.some(({ readableLength }) => readableLength > 0), "the handshake has begun");
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_200);
  gate.open();
  await until(() => from.core.told.length > 0, "the core is told");
  expect(from.core.told).toEqual([`up ${link} native`]);
});
