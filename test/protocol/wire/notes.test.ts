/** The two forms of notes on the wire, and heads that repeat. */
import { describe, expect, test } from "vitest";
import { NewBatch } from "../../../src/protocol/core/model/batch.ts";
import { parsePeerId } from "../../../src/protocol/core/model/identity.ts";
import { proofBytes } from "../../../src/protocol/core/model/record.ts";
import { seededRandom } from "../../../src/protocol/core/random.ts";
import { encodeNative, FrameWriter } from "../../../src/protocol/wire/native.ts";
import { read } from "./native-messages.ts";

const one = parsePeerId("000102030405060708090a0b0c0d0e0f")!;
const two = parsePeerId("101112131415161718191a1b1c1d1e1f")!;
const head = { origin: one, epoch: 5, seq: 1, publishedAt: 9, address: "10.0.0.1:5000" };
const contents = [
  { topic: "a", payload: Uint8Array.of(1), note: "x".repeat(600) },
  { topic: "b", payload: Uint8Array.of(2), note: undefined },
  { topic: "a", payload: Uint8Array.of(3), note: "last" },
];

function direct(messages = contents, proof = undefined) {
  const batch = new NewBatch(head, messages);
  return { type: "direct", to: two, toEpoch: 1, kind: "message", about: 0, first: 1, heard: 0, proof, batch };
}

/** The frame for a reader that takes notes as fields. */
function withFields(message) {
  const writer = new FrameWriter();
  writer.hasNoteFields = true;
  writer.add(message);
  return Buffer.concat(writer.take());
}

describe("notes as fields", () => {
  test("each note precedes its payload, and the topic list has only real topics", () => {
    const frame = withFields(direct([{ topic: "t", payload: Uint8Array.of(7), note: "{}" }]));
    expect(frame.subarray(-9).toString("hex")).toBe("81" + "0174" + "01" + "027b7d" + "0107");
  });

  test("both forms are read as the same messages", () => {
    for (const frame of [withFields(direct()), encodeNative(direct())]) {
      const [{ batch }] = read([frame]).messages;
      expect(batch).toMatchObject({ topics: ["a", "b"], payloadBytes: 607, messages: contents });
    }
  });

  test("a relay writes the form that its reader supports", () => {
    const [received] = read([withFields(direct())]).messages;
    expect(withFields(received)).toEqual(withFields(direct()));
    expect(encodeNative(received)).toEqual(encodeNative(direct()));
  });

  test("broadcasts and signed frames keep the form that every release passes on", () => {
    const gossip = { type: "gossip", tree: one, round: 1, batch: direct().batch };
    for (const message of [gossip, direct(contents, new Uint8Array(proofBytes))]) {
      expect(withFields(message)).toEqual(Buffer.from(encodeNative({ ...message })));
    }
  });

  test("notes that a signed frame could not hold are refused", () => {
    const noted = (note) => direct([{ topic: "t", payload: Uint8Array.of(7), note }]);
    for (const note of ["a\nb", "ü"]) expect(read([withFields(noted(note))]).refusal?.reason).toBe("bad-text");
    const longest = withFields(noted("x".repeat(63 * 255)));
    expect(read([longest]).refusal).toBeUndefined();
    expect(() => withFields(noted("x".repeat(63 * 255 + 1)))).toThrow(RangeError);
    const noteAt = longest.indexOf("xxxx");
    const longer = Buffer.concat([longest.subarray(0, noteAt), Buffer.from("x"), longest.subarray(noteAt)]);
    longer[noteAt - 2]++;
    longer.writeUInt32BE(longest.readUInt32BE() + 1);
    expect(read([longer]).refusal?.reason).toBe("too-long");
  });
});

test("a reader that caches the last header parses the same as a fresh reader", () => {
  const random = seededRandom(1);
  const pick = (...values) => values[random.below(values.length)];
  const frames = Array.from({ length: 500 }, () => {
    const varied = { origin: pick(one, two), epoch: pick(5, 6, 133), address: pick(head.address, "host:5000") };
    const message = () => ({
      topic: pick("a", "a", "ab", "l".repeat(200)),
      payload: Uint8Array.of(1),
      note: pick(undefined, undefined, "{}"),
    });
    const batch = new NewBatch({ ...head, ...varied }, Array.from({ length: pick(1, 1, 2) }, message));
    return pick(withFields, encodeNative)({ ...direct(), batch });
  });
  const messagesOf = (pieces) => read(pieces).messages.map(({ batch }) => batch.messages);
  expect(messagesOf(frames)).toHaveLength(500);
  expect(messagesOf(frames)).toEqual(frames.flatMap((frame) => messagesOf([frame])));
});
