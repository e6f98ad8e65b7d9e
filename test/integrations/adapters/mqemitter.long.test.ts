import assert from "node:assert";
import { once } from "node:events";
import { createRequire } from "node:module";
import { duplexPair } from "node:stream";
import { Aedes } from "aedes";
import { generate, type Packet, parser } from "mqtt-packet";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { createTestNetwork, type Peer } from "../../../src/index.ts";
import { type MQEmitter, type MQEmitterOptions, mqemitter } from "../../../src/integrations/adapters/mqemitter.ts";
import { stateOf } from "../../support/api/api-world.ts";
import { startTestPeer } from "../../support/api/loopback.ts";
import { closedAtEnd } from "../../support/cleanup.ts";

const require = createRequire(import.meta.url);

let first: Peer;
let second: Peer;
beforeEach(async () => {
  first = await startTestPeer({ listen: { host: "127.0.0.1" } });
  second = await startTestPeer({ peers: [first.address] });
});

type Message = Parameters<MQEmitter["emit"]>[0];

/** All messages that an emitter hears. */
function heardBy(emitter: MQEmitter, topic = "#"): Message[] {
  const heard: Message[] = [];
  emitter.on(topic, (message, done) => {
    heard.push(message);
    done();
  });
  return heard;
}

function emitted(emitter: MQEmitter, message: Message): Promise<Error | undefined> {
  return new Promise((resolve) => emitter.emit(message, resolve));
}

describe("mqemitter's own conformance tests", () => {
  interface Context {
    plan(count: number): void;
    fail(message: string): void;
    readonly assert: object;
  }
  interface AbstractTests {
    readonly builder: (options?: Omit<MQEmitterOptions, "peer">) => MQEmitter;
    readonly test: (name: string, run: (context: Context) => Promise<void>) => void;
  }
  const abstractTests: (options: AbstractTests) => void = require("mqemitter/abstractTest.js");

  abstractTests({
    builder: (options) => mqemitter({ ...options, peer: first }),
    test: (name, run) =>
      test(name, async () => {
        let made = 0;
        let planned: number | undefined;
        const counted = new Proxy(assert, {
          get(target, key, receiver) {
            made++;
            return Reflect.get(target, key, receiver);
          },
        });
        const plan = (count: number) => {
          planned = count;
        };
        await run({ plan, fail: assert.fail, assert: counted });
        expect(made).toBe(planned ?? made);
      }),
  });
});

describe("emitters of several peers", () => {
  test("receive each other's messages once, in order, and with all their fields", async () => {
    const [one, sibling, other] = [first, first, second].map((peer) => mqemitter({ peer }));
    const all = [one!, sibling!, other!].map((emitter) => heardBy(emitter));
    const messages = [
      { topic: "bytes", payload: Buffer.from([0, 10, 255]), qos: 1 },
      { topic: "more/bytes", payload: "text\nwith lines", properties: { correlationData: Buffer.from("7") } },
      { topic: `${"long/".repeat(80)}ünïcode`, payload: { a: [1] } },
      { topic: "", payload: Buffer.alloc(0) },
      { topic: "nothing" },
    ];
    for (const message of messages) one!.emit(message);
    for (const heard of all) await expect.poll(() => heard).toEqual(messages);
    other!.emit({ topic: "back" });
    for (const heard of all) await expect.poll(() => heard).toEqual([...messages, { topic: "back" }]);
  });

  test("receive the topics that they listen to, including wildcards", async () => {
    const [one, other] = [first, second].map((peer) => mqemitter({ peer }));
    const heard = ["a/+", "a/#", "a/b"].map((topic) => heardBy(other!, topic));
    const removed = vi.fn();
    other!.on("a/b", removed);
    await new Promise<void>((resolve) => other!.removeListener("a/b", removed, resolve));
    for (const topic of ["a/b", "a/b/c", "b", "a"]) one!.emit({ topic });
    await expect
      .poll(() => heard.map((messages) => messages.map(({ topic }) => topic)))
      .toEqual([["a/b"], ["a/b", "a/b/c", "a"], ["a/b"]]);
    expect(removed).not.toHaveBeenCalled();
  });

  test("are isolated if they use different topics", async () => {
    const mine = mqemitter({ peer: first, topic: "mine" });
    const theirs = mqemitter({ peer: first, topic: "theirs" });
    const heard = heardBy(mqemitter({ peer: second, topic: "mine" }));
    await emitted(theirs, { topic: "theirs" });
    await emitted(mine, { topic: "mine" });
    await expect.poll(() => heard).toEqual([{ topic: "mine" }]);
  });

  test("report an error if a message can't be sent", async () => {
    const emitter = mqemitter({ peer: first });
    expect(await emitted(emitter, { topic: "large", payload: Buffer.alloc(2 ** 26) })).toBeInstanceOf(RangeError);
    expect(await emitted(emitter, { topic: "odd", payload: 1n })).toBeInstanceOf(TypeError);
    expect(await emitted(emitter, { topic: "fine" })).toBeUndefined();
    const warned = once(process, "warning");
    emitter.emit({ topic: "odd", payload: 1n });
    expect((await warned)[0].message).toContain("BigInt");
  });

  test("wait for another peer, unless the qos is 0", async () => {
    const network = closedAtEnd(await createTestNetwork({ peers: 2 }));
    const emitter = mqemitter({ peer: network.peers[0]! });
    const [loose, sure] = [0, 1].map((qos) => emitted(emitter, { topic: "door", qos }));
    expect([await stateOf(loose!), await stateOf(sure!)]).toEqual([undefined, "pending"]);
    await network.advance(1_000);
    expect(await stateOf(sure!)).toBeUndefined();
  });

  test("receive nothing after close, and leave the peer open", async () => {
    const [closed, other] = [first, second].map((peer) => mqemitter({ peer }));
    const heard = heardBy(closed!);
    const control = heardBy(mqemitter({ peer: first }));
    await new Promise<void>((resolve) => closed!.close(resolve));
    await emitted(other!, { topic: "late" });
    await expect.poll(() => control).toEqual([{ topic: "late" }]);
    expect(heard).toEqual([]);
  });

  test("skip malformed messages with a warning", async () => {
    const heard = heardBy(mqemitter({ peer: first }));
    const warnings: Error[] = [];
    const listener = (warning: Error) => warnings.push(warning);
    process.on("warning", listener);
    const messages = [
      "{}",
      "[",
      "null",
      '{"message":{"topic":1}}',
      JSON.stringify({ message: { topic: "/".repeat(100) } }),
    ];
    for (const message of messages) await second.publish("mqemitter", message);
    await emitted(mqemitter({ peer: second }), { topic: "good" });
    await expect.poll(() => heard).toEqual([{ topic: "good" }]);
    await expect.poll(() => warnings.length).toBe(messages.length);
    process.off("warning", listener);
  });
});

describe("two Aedes brokers", () => {
  let brokers: Aedes[];
  beforeEach(async () => {
    brokers = await Promise.all([first, second].map((peer) => Aedes.createBroker({ mq: mqemitter({ peer }) })));
  });
  afterEach(() => Promise.all(brokers.map((broker) => new Promise<void>((resolve) => broker.close(resolve)))));

  /** An MQTT client, as far as these tests need one: sends packets, and keeps those that come. */
  function client(broker: Aedes, clientId: string) {
    const [near, far] = duplexPair();
    const received: Packet[] = [];
    const reader = parser().on("packet", (packet: Packet) => received.push(packet));
    near.on("data", (bytes) => reader.parse(bytes));
    broker.handle(far);
    const send = (packet: Packet) => near.write(generate(packet));
    send({ cmd: "connect", protocolId: "MQTT", protocolVersion: 4, clean: true, clientId, keepalive: 0 });
    const expectPacket = (packet: object) =>
      expect.poll(() => received).toContainEqual(expect.objectContaining(packet));
    return { send, expectPacket };
  }

  test("act as one broker for their clients", async () => {
    const reader = client(brokers[0]!, "reader");
    reader.send({ cmd: "subscribe", messageId: 1, subscriptions: [{ topic: "doors/+", qos: 1 }] });
    await reader.expectPacket({ cmd: "suback" });
    const writer = client(brokers[1]!, "writer");
    const payload = Buffer.from([1, 0, 255]);
    writer.send({ cmd: "publish", topic: "doors/7", payload, qos: 1, messageId: 2, retain: false, dup: false });
    await writer.expectPacket({ cmd: "puback", messageId: 2 });
    await reader.expectPacket({ cmd: "publish", topic: "doors/7", payload, qos: 1 });
  });

  test("disconnect a client that has connected to the other broker", async () => {
    await client(brokers[0]!, "roamer").expectPacket({ cmd: "connack", returnCode: 0 });
    const gone = once(brokers[0]!, "clientDisconnect");
    await client(brokers[1]!, "roamer").expectPacket({ cmd: "connack", returnCode: 0 });
    expect((await gone)[0].id).toBe("roamer");
  });
});

test.each<[string, Parameters<MQEmitter["on"]>[1], number]>([
  ["takes no callback", (_message) => {}, 1_000],
  // It looks like a listener that is still running, so the drain uses up its 25 s.
  ["never calls back", (_message, _done) => {}, 26_000],
])("a drain resolves although a listener %s", async (_how, listener, limitMs) => {
  const network = closedAtEnd(await createTestNetwork({ peers: 2 }));
  const [sender, receiver] = network.peers as [Peer, Peer];
  const emitter = mqemitter({ peer: receiver }).on("t", listener);
  mqemitter({ peer: sender }).emit({ topic: "t" });
  await network.advance(500);
  expect(emitter.current).toBe(1);
  const start = network.now;
  await network.until(receiver.drain());
  expect(network.now - start).toBeLessThan(limitMs);
});
