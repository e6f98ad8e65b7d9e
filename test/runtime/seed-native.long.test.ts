import { describe, expect, test } from "vitest";
import { Driver } from "../../src/peer/net/driver/driver.ts";
import { type Address, joinAddress } from "../../src/protocol/core/model/address.ts";
import type { Hello, Message } from "../../src/protocol/core/model/message.ts";
import { heartbeatCapability, release3Bit, sessionCapability } from "../../src/protocol/core/model/message.ts";
import { seededRandom } from "../../src/protocol/core/random.ts";
import { encodeNative, NativeReader, nativePreamble } from "../../src/protocol/wire/native.ts";
import { createSeed } from "../../src/runtime/create-seed.ts";
import { environment } from "../../src/runtime/environment.ts";
import { helloOf, RegisteringCore } from "../protocol/seed/registering-peers.ts";
import { atEnd } from "../support/cleanup.ts";
import { idOf } from "../support/numbered.ts";
import { until } from "../support/patience.ts";
import { freePort } from "../support/ports.ts";
import { askOnce, openWire, startListener, startSeed, type Wire } from "../support/sockets.ts";

const loopback = "127.0.0.1";

/** A peer that registers, on a real port. */
async function registering(index: number, seeds: readonly Address[]) {
  const driver = await Driver.start<RegisteringCore, never>(
    { port: await freePort(), host: loopback, dialects: ["native", "classic"] },
    { event() {}, onRefusal() {} },
    (effects, port) => {
      const contact = { id: idOf(index), address: joinAddress(loopback, port)! };
      const self = {
        contact,
        epoch: 1,
        network: environment.network,
        capabilities: sessionCapability | heartbeatCapability | release3Bit,
      };
      return new RegisteringCore(self, seededRandom(index), effects);
    },
  );
  atEnd(() => driver.crash());
  driver.call((core, at) => core.registration.start(at, seeds));
  return { driver, core: driver.core, address: joinAddress(loopback, driver.port)! };
}

/** All frames that came over a raw connection. */
function framesOf(wire: Wire): Message[] {
  const reading = new NativeReader().push(Uint8Array.from(wire.bytes));
  expect(reading.refusal).toBeUndefined();
  return reading.messages;
}

function bytesOf(...messages: Message[]): Buffer {
  return Buffer.concat([nativePreamble(), ...messages.map((message) => encodeNative(message))]);
}

const address = joinAddress(loopback, 6001)!;
const knock = helloOf(1, { address, network: environment.network }, { type: "register" });

describe("a seed on a real port", () => {
  test("registers both native and classic peers, and lists all of them to each", async () => {
    const seed = await startSeed({ insecure: true });
    const peers = [await registering(1, [seed.address]), await registering(2, [seed.address])];
    await until(() => seed.seed.size === 2, "both are registered");
    const list = await askOnce(seed.port, `${loopback}:7001`);
    const [one, other] = peers.map((peer) => peer.address);
    expect(list.split(",").sort()).toEqual([one, other, `${loopback}:7001`].sort());
    const third = await registering(3, [seed.address]);
    await until(() => third.core.of("registered").length === 1, "the third is registered");
    const answer = third.core.of("registered")[0]!;
    expect(answer.contacts.map(({ id }) => id).sort()).toEqual([idOf(1), idOf(2)]);
    expect(answer).toMatchObject({ classic: [`${loopback}:7001`] });
    expect(seed.lines.map((line) => line.split(" -- ")[0])).toEqual(
      Array(4).fill(["Received Connection", "Registered"]).flat(),
    );
    expect(seed.warnings).toEqual([]);
  });

  test("accepts renewals, probes peers that don't renew, and notices those that leave", async () => {
    const config = { leaseMs: 3_000, recheckMs: 50 };
    const seed = await startSeed({ config, insecure: true });
    const [stays, leaves, dies] = [
      await registering(1, [seed.address]),
      await registering(2, [seed.address]),
      await registering(3, [seed.address]),
    ];
    const all = [stays, leaves, dies];
    await until(() => all.every(({ core }) => core.of("registered").length > 0), "all know that they are registered");
    leaves.driver.call((core, at) => core.registration.leave(at));
    dies.driver.crash();
    await until(
      () => seed.lines.includes(`Left -- ${leaves.address}`),
      () => `one has left: ${seed.lines.join(", ")}`,
    );
    const removed = `Removed -- ${dies.address} (lease ended; it refuses connections)`;
    await until(
      () => seed.lines.includes(removed),
      () => `one is dead: ${seed.lines.join(", ")}`,
    );
    await until(() => stays.core.of("registered").length >= 2, "the third renews");
    await until(
      () => seed.seed.peers().join() === stays.address,
      () => `it is left alone: ${seed.lines.join(", ")}`,
    );
  });

  test("parses a peer's input byte by byte, and replies with its own preamble and frames", async () => {
    const seed = await startSeed({ insecure: true });
    const wire = await openWire(seed.port);
    await wire.sayInPieces(
      [...bytesOf(...knock)].map((byte) => Uint8Array.of(byte)),
      0,
    );
    await until(() => framesOf(wire).length === 2, "the answer");
    const [hello, registered] = framesOf(wire);
    expect(hello).toMatchObject({ type: "hello", network: environment.network, capabilities: 1 });
    expect((hello as Hello).self.address).toBe(seed.address);
    expect(registered).toMatchObject({ type: "registered", leaseMs: 25_000, observedIp: loopback, contacts: [] });
    wire.end();
    await wire.isHungUp();
    expect(seed.seed.peers()).toEqual([address]);
  });

  test("reports a network mismatch to both the peer and the seed's operator", async () => {
    const seed = await startSeed({ network: "blue", insecure: true });
    const wire = await openWire(seed.port);
    await wire.say(bytesOf(...knock)).isHungUp();
    expect(framesOf(wire)).toMatchObject([{ type: "hello", network: "blue" }]);
    expect(seed.warnings).toHaveLength(1);
    expect(seed.warnings[0]).toMatch(/^turned away 127\.0\.0\.1:\d+: it belongs to the network "t\w+", and .* "blue"$/);
    const peer = await registering(1, [seed.address]);
    await until(() => peer.core.of("seed-failed").length > 0, "it fails");
    expect(peer.core.of("seed-failed")[0]!.failure).toBe(
      `belongs to the network "blue", and this peer to "${environment.network}"`,
    );
    expect(seed.seed.size).toBe(0);
  });

  test("closes every faulty connection, and keeps serving honest peers", async () => {
    const seed = await startSeed({ config: { conversationTimeoutMs: 500 }, connectionLifeMs: 1_000, insecure: true });
    const hello = bytesOf(knock[0]!);
    const wires: Wire[] = [];
    for (let i = 0; i < 40; i++) {
      for (const bytes of [
        nativePreamble(),
        hello,
        hello.subarray(0, 20),
        Buffer.concat([hello, Buffer.from("ffffffff10", "hex")]),
        Buffer.concat([hello, encodeNative({ type: "neighbor-request", priority: "high" })]),
        Buffer.from("f6485399", "hex"),
      ]) {
        wires.push((await openWire(seed.port)).say(bytes));
      }
    }
    const peer = await registering(2, [seed.address]);
    await until(() => peer.core.of("registered").length === 1, "an honest one is served");
    await Promise.all(wires.map((wire) => wire.isHungUp()));
    for (const { socket } of wires) socket.destroy();
    await until(() => seed.seed.connections === 0, "all connections are gone");
    expect(seed.seed.size).toBe(1);
  });

  test("can be configured to speak only the classic dialect", async () => {
    const seed = await startSeed({ dialects: ["classic"] });
    const peer = await registering(1, [seed.address]);
    await until(() => peer.core.told.length > 0, "the peer knows");
    expect(peer.core.told).toMatchObject([{ type: "classic-seed", seed: seed.address }]);
    expect(await askOnce(seed.port, `${loopback}:7001`)).toBe(`${loopback}:7001`);
  });

  test("is treated as classic if it hangs up or stays silent, as an original does", async () => {
    const hangsUp = await startListener((text) => (text === "" ? undefined : ""));
    const saysNothing = await startListener();
    const answersText = await startListener(() => `${loopback}:7001`);
    const seeds = [hangsUp.address, saysNothing.address, answersText.address];
    for (const seed of seeds) {
      const peer = await registering(1, [seed]);
      await until(() => peer.core.told.length > 0, "the peer knows");
      expect(peer.core.told).toMatchObject([{ type: "classic-seed", seed }]);
    }
  });

  test("is created by createSeed, and disposed at the end of its block", async () => {
    let port = 0;
    {
      await using seed = await createSeed({ listen: { host: loopback }, network: "blue" });
      port = seed.port;
      expect(seed).toMatchObject({ network: "blue", size: 0 });
      expect(seed.peers()).toEqual([]);
    }
    await using again = await createSeed({ listen: { host: loopback, port } });
    expect(again).toMatchObject({ network: environment.network, port });
  });

  test.each(["", "é".repeat(128)])("refuses a network name that is empty or longer than 255 bytes", async (network) => {
    await expect(createSeed({ network })).rejects.toMatchObject({ code: "bad-option" });
  });

  test.each([-1, 65_536, 1.5, Number.NaN])("refuses the invalid port %d", async (port) => {
    await expect(createSeed({ listen: { port } })).rejects.toMatchObject({ code: "bad-option" });
  });
});
