import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { batchFrameMaxBytes } from "../../../src/protocol/wire/native/batch.ts";
import { ByteReader } from "../../../src/protocol/wire/native/byte-reader.ts";
import { ByteWriter } from "../../../src/protocol/wire/native/byte-writer.ts";
import { encodeNative, FrameWriter, NativeReader, nativePreamble } from "../../../src/protocol/wire/native.ts";
import { propertyRuns } from "../../support/seeded.ts";
import { cut, cuts, message, plain, read } from "./native-messages.ts";

const numRuns = propertyRuns(200);
const maxPayloadBytes = 8192;
/** What a frame may hold at most: one with a batch. */
const maxFrameBytes = batchFrameMaxBytes(maxPayloadBytes);

/** Heads of frames that claim all sorts of things, and what may follow. */
const head = fc
  .tuple(
    fc.oneof(fc.nat({ max: 40 }), fc.constantFrom(65_535, 65_536, 65_537, 9216, 9217, 0xffff_ffff)),
    fc.oneof(fc.nat({ max: 45 }), fc.nat({ max: 255 })),
  )
  .map(([length, code]) => {
    const bytes = Buffer.alloc(5, code);
    bytes.writeUInt32BE(length);
    return Uint8Array.from(bytes);
  });
const frames = fc.array(message, { maxLength: 4 }).map((messages) => join(messages.map((one) => encodeNative(one))));
/** Whole frames with some bytes changed, dropped or put in between. */
const mutated = fc
  .tuple(frames, fc.array(fc.tuple(fc.nat(), fc.nat({ max: 255 }), fc.nat({ max: 2 })), { minLength: 1, maxLength: 5 }))
  .map(([whole, changes]) => {
    const bytes = [...whole];
    for (const [place, byte, removed] of changes) bytes.splice(place % (bytes.length + 1), removed, byte);
    return Uint8Array.from(bytes);
  });
const stream = fc.oneof(
  fc.uint8Array({ maxLength: 500 }),
  fc.array(fc.oneof(head, frames, fc.uint8Array({ maxLength: 60 })), { maxLength: 6 }).map(join),
  mutated,
);

describe("frames of Hearsay's own protocol", () => {
  test("every message is read as it was written, and written again as the same bytes", async () => {
    await fc.assert(
      fc.property(message, (written) => {
        const bytes = encodeNative(written);
        const { messages, refusal } = read([bytes]);
        expect(refusal).toBeUndefined();
        expect(messages.map(plain)).toEqual([plain(written)]);
        expect(encodeNative(messages[0]!)).toEqual(bytes);
      }),
      { numRuns: 3 * numRuns },
    );
  });

  test("messages are parsed the same in any chunks as in one", async () => {
    await fc.assert(
      fc.property(fc.array(message, { maxLength: 8 }), cuts, (written, places) => {
        const writer = new FrameWriter();
        for (const one of written) writer.add(one);
        const pieces = writer.take();
        expect(read(pieces).messages.map(plain)).toEqual(written.map(plain));
        expect(read(cut(join(pieces), places)).messages.map(plain)).toEqual(written.map(plain));
      }),
      { numRuns },
    );
  });

  test("for any input, a reader never throws, buffers at most one frame, and emits nothing after a refusal", async () => {
    await fc.assert(
      fc.property(stream, cuts, fc.boolean(), (bytes, places, greeted) => {
        const reader = new NativeReader({ maxPayloadBytes });
        if (greeted) reader.push(nativePreamble());
        let refused = false;
        for (const piece of cut(bytes, places)) {
          const reading = reader.push(piece);
          if (refused) expect(reading).toEqual({ messages: [] });
          refused ||= reading.refusal !== undefined;
          expect(reader.heldBytes).toBeLessThanOrEqual(refused ? 0 : Math.min(maxFrameBytes, bytes.length));
          expect(reading.refusal?.message ?? "").toMatch(/^[ -~]{0,160}$/);
        }
        const last = reader.end();
        if (refused) expect(last).toBeUndefined();
        expect(reader.heldBytes).toBe(0);
      }),
      { numRuns: 3 * numRuns },
    );
  });

  test("any input is parsed the same in chunks, byte by byte, and whole", async () => {
    await fc.assert(
      fc.property(stream, cuts, (bytes, places) => {
        const whole = read([bytes], { maxPayloadBytes });
        for (const pieces of [cut(bytes, places), cut(bytes, [...bytes.keys()])]) {
          expect(read(pieces, { maxPayloadBytes })).toEqual(whole);
        }
      }),
      { numRuns: numRuns / 4 },
    );
  });

  test("every parsed message can be encoded, and round-trips", async () => {
    await fc.assert(
      fc.property(stream, (bytes) => {
        const { messages } = read([bytes]);
        const again = read(messages.map((one) => encodeNative(one)));
        expect(again.refusal).toBeUndefined();
        expect(again.messages.map(plain)).toEqual(messages.map(plain));
      }),
      { numRuns },
    );
  });

  test("numbers are encoded as by a reference BigInt writer", async () => {
    await fc.assert(
      fc.property(fc.oneof(fc.maxSafeNat(), fc.nat(), fc.nat({ max: 300 })), (value) => {
        const to = new ByteWriter();
        to.varint(value);
        const bytes = join(to.take());
        const groups: number[] = [];
        for (let rest = BigInt(value); groups.length === 0 || rest > 0n; rest >>= 7n) groups.push(Number(rest & 127n));
        expect([...bytes]).toEqual(groups.map((group, index) => group + (index < groups.length - 1 ? 128 : 0)));
        const from = new ByteReader(0);
        from.begin(bytes, 0, bytes.length);
        expect(from.varint()).toBe(value);
        from.finish();
      }),
      { numRuns },
    );
  });
});

function join(pieces: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  return Uint8Array.from(Buffer.concat(pieces));
}
