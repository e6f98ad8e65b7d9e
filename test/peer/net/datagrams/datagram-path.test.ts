/** A connection's datagrams on real sockets. The test plays the other side, and also hands over TCP's bytes itself. */
import { randomBytes } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import * as fc from "fast-check";
import { expect, test, vi } from "vitest";
import { DatagramCipher } from "../../../../src/peer/net/datagrams/cipher.ts";
import { DatagramPath } from "../../../../src/peer/net/datagrams/datagram-path.ts";
import { DatagramSocket } from "../../../../src/peer/net/datagrams/datagram-socket.ts";
import type { Datagram } from "../../../../src/protocol/core/links/stream-repair.ts";
import { decodeDatagram, encodeDatagram, fieldBytes } from "../../../../src/protocol/wire/native/datagrams.ts";
import { atEnd } from "../../../support/cleanup.ts";
import { propertyRuns } from "../../../support/seeded.ts";

async function udpSocket(ip = "127.0.0.1") {
  const socket = createSocket("udp4").bind(0, ip);
  await once(socket, "listening");
  return socket;
}

function contentOf(fields: Partial<Datagram>, bytes: Uint8Array = new Uint8Array()): Uint8Array {
  const content = encodeDatagram({
    kind: "repeat",
    offset: 0,
    length: bytes.length,
    sentAt: 0,
    hasSeenLoss: false,
    ...fields,
  });
  content.set(bytes, fieldBytes);
  return content;
}

/** The accepting side of a connection, with its offers exchanged. */
async function accepted() {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const dialer = connect((server.address() as AddressInfo).port, "127.0.0.1");
  const [socket] = (await once(server, "connection")) as [Socket];
  socket.resume();
  const free = await udpSocket();
  const bound = free.address();
  await new Promise<void>((resolve) => free.close(resolve));
  const datagrams = new DatagramSocket();
  datagrams.listen(bound);
  await expect.poll(() => datagrams.isListening).toBe(true);
  const udp = await udpSocket();
  atEnd(() => [server.close(), dialer.destroy(), socket.destroy(), datagrams.close(), udp.close()]);

  const taken: Uint8Array[] = [];
  const path = new DatagramPath(datagrams, socket, true, (bytes) => taken.push(bytes));
  const offer = randomBytes(20);
  path.accept(offer);
  const [outgoing, incoming] = [new DatagramCipher(path.offer), new DatagramCipher(offer)];
  const packets: Buffer[] = [];
  const answers: (Datagram & { bytes: Buffer })[] = [];
  udp.on("message", (packet) => {
    const content = incoming.open(packet)!;
    packets.push(packet);
    answers.push({ ...decodeDatagram(content)!, bytes: content.subarray(fieldBytes) });
  });
  const send = (packet: Uint8Array, from = udp) =>
    new Promise((resolve) => from.send(packet, bound.port, bound.address, resolve));
  const sealed = (fields: Partial<Datagram>, text = "") => outgoing.seal(contentOf(fields, Buffer.from(text)))!;
  let lastProbe = 1_000;
  /** Waits until all earlier packets have been handled. @returns their answers */
  async function settled() {
    const sentAt = ++lastProbe;
    // This probe is for bytes that are lacking, so it waits behind the repeats before it.
    await send(sealed({ offset: 60_000, sentAt }));
    await vi.waitUntil(() => answers.at(-1)?.sentAt === sentAt, { interval: 1, timeout: 60_000 });
    return answers.splice(0).slice(0, -1);
  }
  const text = () => Buffer.concat(taken).toString();
  return { path, socket, datagrams, outgoing, packets, answers, send, sealed, settled, text };
}

test("each byte is passed on once and in order, from whichever source has it first", async () => {
  const { path, send, sealed, settled, text } = await accepted();
  path.read(Buffer.from("one "));
  await send(sealed({ offset: 8 }, "three "));
  await send(sealed({ offset: 2 }, "e two "));
  expect(await settled()).toMatchObject([
    { kind: "lacked", offset: 4 },
    { kind: "lacked", offset: 8 },
  ]);
  expect(text()).toBe("one two ");
  path.read(Buffer.from("tw"));
  path.read(Buffer.from("o three "));
  expect(text()).toBe("one two three ");
});

test("the bytes that the other side lacks are repeated exactly, also where they wrap around the buffer", async () => {
  const { path, answers, send, sealed, settled } = await accepted();
  await settled();
  const stream = randomBytes(20_000);
  path.wrote([stream.subarray(0, 10), stream.subarray(10, 17_000), stream.subarray(17_000)]);
  await expect.poll(() => answers).toMatchObject([{ kind: "repeat", offset: 20_000, length: 0 }]);
  await send(sealed({ kind: "lacked", offset: 16_000 }));
  await expect.poll(() => answers.length).toBeGreaterThanOrEqual(5);
  expect(Buffer.concat(answers.slice(1, 5).map(({ bytes }) => bytes))).toEqual(stream.subarray(16_000));
});

test("a forged, replayed, reflected, truncated or oversized datagram gets no answer, and changes nothing", async () => {
  const { path, datagrams, outgoing, packets, send, sealed, settled, text } = await accepted();
  const first = sealed({}, "true");
  await send(first);
  await settled();
  const next = () => outgoing.seal(contentOf({ offset: 4, hasSeenLoss: true }, Buffer.from("false")))!;
  const { lastNumber } = outgoing;
  const otherKey = new DatagramCipher(Buffer.concat([path.offer.subarray(0, 4), randomBytes(16)]));
  otherKey.lastNumber = 2 ** 32 - 2;
  const flipped = Array.from(next().keys(), (at) => next().map((byte, index) => (index === at ? byte ^ 1 : byte)));
  const reflected = Buffer.concat([path.offer.subarray(0, 4), packets.at(-1)!.subarray(4)]);
  const oversized = outgoing.seal(contentOf({ offset: 4, hasSeenLoss: true }, Buffer.alloc(1_151, "x")))!;
  const hostile = [first, otherKey.seal(contentOf({}))!, packets.at(-1)!, reflected, oversized, ...flipped];
  for (const packet of [...hostile, next().subarray(0, -1), new Uint8Array(), new Uint8Array(65_000)])
    await send(packet);
  outgoing.lastNumber = lastNumber;
  expect(await settled()).toEqual([]);
  expect(text()).toBe("true");
  expect(datagrams.watch.isAlert(performance.now())).toBe(false);
});

test("random bytes get no answer, whether or not they name the connection", async () => {
  const { path, send, settled, text } = await accepted();
  await fc.assert(
    fc.asyncProperty(fc.uint8Array({ maxLength: 1_300, size: "max" }), fc.boolean(), async (bytes, isNamed) => {
      await send(isNamed ? Buffer.concat([path.offer.subarray(0, 4), bytes]) : bytes);
      expect(await settled()).toEqual([]);
    }),
    { numRuns: propertyRuns(100) },
  );
  expect(text()).toBe("");
});

test("any content decodes to a datagram that encodes to the same fields, or is refused", () => {
  const kind = fc.oneof(fc.constantFrom(0, 1, 2, 3, 4, 128, 132), fc.nat(255));
  const rest = fc.oneof(
    ...[12, 1_200].map((maxLength) => fc.uint8Array({ maxLength, size: "max" })),
    fc.uint8Array({ minLength: 12, maxLength: 12 }),
  );
  fc.assert(
    fc.property(kind, rest, (kind, rest) => {
      const content = Uint8Array.of(kind, ...rest);
      const datagram = decodeDatagram(content);
      if (datagram === undefined) return;
      const again = encodeDatagram(datagram);
      expect([again.length, ...again.subarray(0, fieldBytes)]).toEqual([
        content.length,
        ...content.subarray(0, fieldBytes),
      ]);
    }),
    { numRuns: propertyRuns(300) },
  );
});

test("answers follow a new port of the connection's IP, as a NAT may choose it", async () => {
  const { send, sealed, settled } = await accepted();
  await settled();
  const rebound = await udpSocket();
  atEnd(() => rebound.close());
  const answer = once(rebound, "message");
  await send(sealed({}), rebound);
  expect((await answer)[0]).toHaveLength(37);
});

test.runIf(process.platform === "linux")("an authentic datagram can't direct the answers at another IP", async () => {
  const { send, sealed, settled } = await accepted();
  await settled();
  const victim = await udpSocket("127.0.0.2");
  atEnd(() => victim.close());
  await send(sealed({ sentAt: 7 }), victim);
  expect(await settled()).toMatchObject([{ kind: "had", sentAt: 7 }]);
});

test("a paused connection takes no bytes from datagrams, and does not call them lost", async () => {
  const { socket, datagrams, send, sealed, settled, text } = await accepted();
  socket.pause();
  const isPaused = vi.spyOn(socket, "isPaused");
  await send(sealed({}, "early"));
  await vi.waitUntil(() => isPaused.mock.calls.length > 0, { timeout: 60_000 });
  socket.resume();
  expect(await settled()).toEqual([]);
  expect([text(), datagrams.watch.isAlert(performance.now())]).toEqual(["", false]);
});

test("a gap in the packet numbers shows the accepting side a loss", async () => {
  const { datagrams, sealed, settled } = await accepted();
  sealed({});
  await settled();
  expect(datagrams.watch.hasSeenLoss(performance.now())).toBe(true);
});

test("a closed connection leaves nothing behind", async () => {
  const { socket, datagrams } = await accepted();
  const withdraw = vi.spyOn(datagrams, "withdraw");
  await once(socket.destroy(), "close");
  expect([datagrams.watch.streams.size, withdraw.mock.calls.length]).toEqual([0, 1]);
});

test("a port that another program has taken is left alone, without an error", async () => {
  const other = await udpSocket();
  atEnd(() => other.close());
  using datagrams = new DatagramSocket();
  const close = vi.spyOn(datagrams, "close");
  datagrams.listen(other.address());
  await expect.poll(() => close).toHaveBeenCalled();
  expect(datagrams.isListening).toBe(false);
});
