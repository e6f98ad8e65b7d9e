import { readdirSync, readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { type BatchHead, type Content, NewBatch } from "../../../src/protocol/core/model/batch.ts";
import { parsePeerId } from "../../../src/protocol/core/model/identity.ts";
import type {
  EpochInventory,
  InventoryList,
  Message,
  NativeGossip,
  News,
} from "../../../src/protocol/core/model/message.ts";
import { sealedBatch } from "../../../src/protocol/wire/native/batch.ts";
import { codecs } from "../../../src/protocol/wire/native/messages.ts";
import {
  encodeBatch,
  encodeNative,
  FrameWriter,
  NativeReader,
  nativePreamble,
} from "../../../src/protocol/wire/native.ts";
import { countWork, type Meter } from "../../support/work.ts";
import { plain, read } from "./native-messages.ts";

const typedArray = Object.getPrototypeOf(Uint8Array.prototype);

interface Vectors {
  readonly frames: readonly { name: string; message: { type: string }; hex: string }[];
  readonly accepted: readonly {
    name: string;
    hex: string;
    messages?: string[];
    decoded?: Message;
  }[];
  readonly refused: readonly { name: string; hex: string; reason: string }[];
}

const vectors = JSON.parse(readFileSync("docs/internals/protocol-vectors.json", "utf8")) as Vectors;
const one = parsePeerId("000102030405060708090a0b0c0d0e0f")!;
const two = parsePeerId("101112131415161718191a1b1c1d1e1f")!;

describe("the vectors of docs/internals/protocol-vectors.json", () => {
  test.each(vectors.frames)("$name, written and read", ({ message, hex }) => {
    expect(hexOf(encodeNative(fromJson(message)))).toBe(hex);
    const { messages, refusal } = read([bytesOf(hex)]);
    expect(refusal).toBeUndefined();
    expect(messages.map(plain)).toEqual([fromJson(message)].map(plain));
  });

  test("every frame type has a vector", () => {
    const documented = readdirSync("docs/internals/protocol")
      .map((name) => readFileSync(`docs/internals/protocol/${name}`, "utf8"))
      .join("\n");
    const types = new Set(vectors.frames.map(({ message }) => message.type));
    const sections = [...documented.matchAll(/^### (\d+) `([a-z-]+)`/gm)].map(([, code, type]) => [type, Number(code)]);
    const spoken = Object.entries(codecs).map(([type, { code }]) => [type, code]);
    expect(new Set(sections)).toEqual(new Set(spoken));
    expect(types).toEqual(new Set(Object.keys(codecs)));
  });

  test.each(vectors.accepted)("$name", ({ hex, messages = [], decoded }) => {
    const reading = read([bytesOf(hex)]);
    expect(reading.refusal).toBeUndefined();
    const expected = messages.map((name) => fromJson(vectors.frames.find((vector) => vector.name === name)!.message));
    expect(reading.messages.map(plain)).toEqual(decoded === undefined ? expected.map(plain) : [decoded]);
  });

  test.each(vectors.refused)("refused: $name", ({ hex, reason }) => {
    const reading = read([bytesOf(hex)]);
    expect(reading).toMatchObject({ messages: [], refusal: { reason } });
    expect(reading.refusal!.message).toMatch(/^[ -~]{10,160}$/);
  });
});

describe("a reader", () => {
  test("reads what came before a refusal, and nothing after it", () => {
    const reader = new NativeReader();
    reader.push(nativePreamble());
    const parting = encodeNative({ type: "disconnect" });
    const reading = reader.push(Buffer.concat([parting, bytesOf("000000007f"), parting]));
    expect(reading).toMatchObject({ messages: [{ type: "disconnect" }], refusal: { reason: "unknown-type" } });
    expect(reader.push(parting)).toEqual({ messages: [] });
    expect(reader.end()).toBeUndefined();
  });

  test("allocates memory for the bytes received, not for the declared length", () => {
    const reader = new NativeReader({ maxPayloadBytes: 256 * 1024 * 1024 });
    reader.push(nativePreamble());
    const targetBytes: Meter = [typedArray, "set", (target) => target.buffer.byteLength];
    const bufferBytes = countWork([targetBytes], 1_000_000, () => {
      reader.push(bytesOf("0fffffff10"));
      reader.push(new Uint8Array(1000));
    });
    expect(reader.heldBytes).toBe(1000);
    expect(bufferBytes, "the count includes the reader's buffer").toBeGreaterThanOrEqual(1000);
  });

  test("skips a frame of a newer version without holding it", () => {
    const reader = new NativeReader();
    reader.push(nativePreamble());
    reader.push(bytesOf("00010000ff"));
    for (let piece = 0; piece < 64; piece++) {
      expect(reader.push(new Uint8Array(1024))).toEqual({ messages: [] });
      expect(reader.heldBytes).toBe(0);
    }
    expect(reader.push(encodeNative({ type: "disconnect" })).messages).toEqual([{ type: "disconnect" }]);
  });

  test("accepts a payload exactly at the limit, and refuses a longer one", () => {
    const options = { maxPayloadBytes: 1000 };
    expect(read([encodeNative(gossip(1000))], options).messages).toHaveLength(1);
    expect(read([encodeNative(gossip(1001))], options).refusal?.reason).toBe("too-long");
    expect(read([encodeNative(gossip(200_000))], options).refusal?.reason).toBe("too-long");
    expect(read([encodeNative(gossip(1_048_576))]).messages).toHaveLength(1);
  });

  test("says whether the connection ended in the middle of a frame", () => {
    const whole = encodeNative(gossip(10));
    const ends = [0, 1, 5, 6, whole.length - 1, whole.length].map((length) => {
      const reader = new NativeReader();
      reader.push(nativePreamble());
      reader.push(whole.subarray(0, length));
      return reader.end()?.reason;
    });
    expect(ends).toEqual([undefined, "incomplete", "incomplete", "incomplete", "incomplete", undefined]);
    expect(new NativeReader().end()).toBeUndefined();
  });

  test("returns messages that keep only small parts of the input buffer alive", () => {
    for (const size of [10, 500, 5_000]) {
      const writer = new FrameWriter();
      for (let i = 0; i < 100_000 / size; i++) writer.add(gossip(size));
      const { messages } = read([Uint8Array.from(Buffer.concat(writer.take()))]);
      for (const { batch } of messages as NativeGossip[]) {
        expect(encodeBatch(batch).buffer.byteLength).toBeLessThanOrEqual(16_384);
        expect(batch.messages[0]!.payload).toEqual(new Uint8Array(size).fill(7));
      }
    }
  });

  test("decodes a batch into its own buffer", () => {
    for (const batch of [gossip(10).batch, (read([encodeNative(gossip(10))]).messages[0] as NativeGossip).batch]) {
      batch.open((_seq, _topic, memory) => new Uint8Array(memory).fill(0));
      expect(batch.messages[0]!.payload).toEqual(new Uint8Array(10).fill(7));
    }
  });

  test("decodes at most 63,488 numbers or 1,024 epochs from an inventory of 65,536 bytes", () => {
    const evens = Array.from({ length: 512 }, (_, i) => 2 * (i >> 1) + 2);
    const numbers = inventory(62, { origin: one, epoch: 1, seen: evens, kept: evens });
    const epochs = inventory(1_024, { origin: one, epoch: 1, seen: [], kept: [] });
    for (const most of [numbers, epochs]) {
      expect(read([encodeNative(most)]).messages).toEqual([most]);
      expect(() => encodeNative({ ...most, epochs: [...most.epochs, ...most.epochs] })).toThrow(RangeError);
    }
  });

  test("members with equal secrets share one list, and the others keep their own", () => {
    const record = { id: one, address: "10.0.0.1:5000", epoch: 1, incarnation: 1, hasLeft: false, tags: {} };
    const lists = [["00000001"], ["00000001"], ["00000001", "00000002"], ["00000002"], []];
    const records = lists.map((secrets) => ({ ...record, secrets }));
    const { messages } = read([encodeNative({ type: "news", records, ended: [], accusations: [] })]);
    const decoded = (messages[0] as News).records.map(({ secrets }) => secrets);
    expect(decoded).toEqual(lists);
    expect(decoded[1]).toBe(decoded[0]);
  });

  test("reads a large frame in single bytes in linear time", () => {
    const frame = encodeNative(gossip(1_000_000));
    const reader = new NativeReader();
    reader.push(nativePreamble());
    const copies: Meter[] = [
      [typedArray, "set", (_target, [source]) => source.length],
      [typedArray, "slice", (_source, _range, copy) => copy.length],
    ];
    let count = 0;
    // Copying the held bytes for each piece would copy the frame half a million times.
    const copiedBytes = countWork(copies, 4 * frame.length, () => {
      for (let at = 0; at < frame.length; at++) count += reader.push(frame.subarray(at, at + 1)).messages.length;
    });
    expect(count).toBe(1);
    expect(copiedBytes, "the count includes the reader's copies").toBeGreaterThanOrEqual(frame.length);
  });
});

describe("a writer", () => {
  test("writes one message for many links as the same bytes, also across the ends of their buffers", () => {
    const writers = [new FrameWriter(), new FrameWriter(), new FrameWriter()];
    const messages = Array.from({ length: 200 }, (_, index) => gossip(13 * index));
    for (const message of messages) for (const writer of writers) writer.add(message);
    const expected = Buffer.concat(messages.map((message) => encodeNative({ ...message })));
    for (const writer of writers) {
      expect(writer.bytes).toBe(expected.length);
      expect(Buffer.concat(writer.take()).equals(expected)).toBe(true);
    }
  });

  test("reuses the frame of another link without a copy, and only once", () => {
    const message = gossip(10);
    const writers = [new FrameWriter(), new FrameWriter()];
    const [[first], [second]] = writers.map((writer) => {
      writer.add(message);
      return writer.take();
    });
    expect(second).toEqual(first);
    expect(second.buffer).toBe(first.buffer);
    expect(writers[1].take()).toEqual([]);
  });

  test("puts many small messages into one buffer, and sends a large batch as it is", () => {
    const writer = new FrameWriter();
    const large = gossip(50_000);
    const small: Message[] = Array.from({ length: 20 }, () => gossip(100));
    for (const message of [...small, large, ...small]) writer.add(message);
    const bytes = writer.bytes;
    const pieces = writer.take();
    expect(pieces.reduce((sum, piece) => sum + piece.length, 0)).toBe(bytes);
    expect(pieces.map(({ buffer }) => buffer)).toContain(encodeBatch(large.batch).buffer);
    expect(pieces.length).toBeLessThan(9);
    expect(writer.bytes).toBe(0);
    expect(writer.take()).toEqual([]);
    expect(read(pieces).messages.map(plain)).toEqual([...small, large, ...small].map(plain));
  });

  test("writes a batch once, however often it is sent, and keeps it in one place", () => {
    const batch = sealedBatch(gossip(10).batch);
    const bytes = encodeBatch(batch);
    expect(encodeBatch(batch)).toBe(bytes);
    expect(batch.messages[0]!.payload.buffer).toBe(bytes.buffer);
    const received = (read([encodeNative(gossip(10))]).messages[0] as NativeGossip).batch;
    expect(encodeBatch(received)).toBe(encodeBatch(received));
    expect(encodeBatch(received)).toEqual(bytes);
  });

  test("keeps an ihave of a busy origin at four bytes an entry", () => {
    const entries = Array.from({ length: 1024 }, (_, i) => ({
      origin: one,
      epoch: 1e12,
      seq: i + 1,
      count: 1,
      tree: one,
    }));
    expect(encodeNative({ type: "ihave", entries }).length).toBeLessThanOrEqual(5 + 2 + 22 + 4 * 1024);
  });

  test("throws a RangeError and writes nothing for a message that readers would refuse", () => {
    const contact = { id: two, address: "10.0.0.1:1" as never };
    const entry = { origin: one, epoch: 1, seq: 1, count: 1, tree: one };
    const life = { origin: one, epoch: 1, seen: [], kept: [] };
    const { batch } = gossip(1);
    const long = new NewBatch(batch, [{ topic: "x".repeat(256), payload: new Uint8Array() }]);
    const topics = Array.from({ length: 65 }, (_, i) => ({ topic: `${i}`, payload: new Uint8Array() }));
    const set = "directory";
    const impossible: Message[] = [
      { type: "hello", version: -1, network: "", capabilities: 0, self: contact, epoch: 0 },
      { type: "hello", version: 1, network: "é".repeat(128), capabilities: 0, self: contact, epoch: 0 },
      { type: "hello", version: 1, network: "", capabilities: 2 ** 32, self: contact, epoch: 0 },
      { type: "hello", version: 1, network: "", capabilities: 0, self: contact, epoch: 2 ** 53 },
      { type: "neighbor-request", priority: "middling" as never },
      { type: "shuffle-reply", contacts: new Array(65).fill(contact) },
      { type: "ihave", entries: new Array(1025).fill(entry) },
      { type: "ihave", entries: [entry, { ...entry, seq: 0 }] },
      { type: "gossip", tree: one, round: Number.NaN, batch },
      { type: "gossip", tree: one, round: 1, batch: new NewBatch({ ...batch, epoch: 0.5 }, topics.slice(0, 1)) },
      { type: "gossip", tree: one, round: 1, batch: new NewBatch(batch, topics) },
      { type: "repair", ageMs: -1, round: 1, batch },
      { type: "ihave", entries: [{ ...entry, count: 0 }] },
      { type: "want", origin: one, epoch: 1, seqs: [1] },
      { type: "want", origin: one, epoch: 1, seqs: [0, 3] },
      { type: "want", origin: one, epoch: 1, seqs: [3, 2] },
      { type: "want", origin: one, epoch: 1, seqs: [1, 3, 4, 5] },
      { type: "want", origin: one, epoch: 1, seqs: Array.from({ length: 514 }, (_, i) => 2 * i + 1 - (i % 2)) },
      { type: "versions", set, prefixes: ["012345678"], versions: [] },
      { type: "versions", set, prefixes: ["A"], versions: [] },
      { type: "versions", set, prefixes: [], versions: [{ id: one, version: 2 ** 32 }] },
      { type: "summary", set, lower: 0, upper: -1, count: 0 },
      { type: "sums", set, parts: [{ prefix: "", sums: [1] }] },
      { type: "sums", set, parts: new Array(257).fill({ prefix: "", sums: new Array(16).fill(0) }) },
      { type: "inventory", isAll: true, epochs: new Array(1_025).fill(life) },
      { type: "registered", leaseMs: 1, observedIp: "", contacts: [], classic: new Array(65).fill(contact.address) },
      { type: "gossip", tree: one, round: 1, batch: long },
    ];
    const writer = new FrameWriter();
    writer.add({ type: "disconnect" });
    for (const message of impossible) {
      expect(() => writer.add(message), JSON.stringify(message).slice(0, 200)).toThrow(RangeError);
    }
    writer.add({ type: "disconnect" });
    expect(read(writer.take()).messages).toEqual([{ type: "disconnect" }, { type: "disconnect" }]);
  });
});

function gossip(size: number): NativeGossip {
  const address = "127.0.0.1:6001" as never;
  const head = { origin: one, epoch: 1_731_234_567_890, seq: 1, publishedAt: 1, address };
  const batch = new NewBatch(head, [{ topic: "t", payload: new Uint8Array(size).fill(7) }]);
  return { type: "gossip", tree: two, round: 1, batch };
}

function inventory(count: number, life: EpochInventory): InventoryList {
  return { type: "inventory", isAll: false, epochs: new Array<EpochInventory>(count).fill(life) };
}

/** JSON has no undefined: what is absent is null there. */
function fromJson(json: object): Message {
  const message = present(json) as { batch?: BatchHead & { messages: Content[]; proof?: Uint8Array } };
  if (message.batch !== undefined) {
    const { messages, proof } = message.batch;
    const contents = messages.map(({ topic, payload }) => ({ topic, payload: bytesOf(`${payload}`) }));
    const batch = new NewBatch(message.batch, contents);
    message.batch = (proof === undefined ? batch : sealedBatch(batch, () => proof)) as never;
  }
  return message as Message;
}

function present(value: unknown): unknown {
  if (value === null) return undefined;
  if (Array.isArray(value)) return value.map(present);
  if (typeof value !== "object") return value;
  const isPacked = "hasLeft" in value || "isSnapshot" in value;
  return Object.fromEntries(
    Object.entries(value).map(([name, inner]) => {
      if ((name !== "proof" && name !== "value") || typeof inner !== "string") return [name, present(inner)];
      return [name, isPacked ? String.fromCharCode(...bytesOf(inner)) : bytesOf(inner)];
    }),
  );
}

function bytesOf(hex: string): Uint8Array {
  return Uint8Array.from(Buffer.from(hex, "hex"));
}

function hexOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("hex");
}
