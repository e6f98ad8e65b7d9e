import * as fc from "fast-check";
import { expect, test } from "vitest";
import { encodeFrame, FrameReader, frameMaxBytes, noBytes } from "../../../../src/peer/api/short-path/frames.ts";
import { propertyRuns } from "../../../support/seeded.ts";

const headBytes = 11;
const runs = { numRuns: propertyRuns(200) };
const kinds = ["hello", "welcome", "request", "answer", "failed", "declined"] as const;

const frames = fc.array(
  fc.record({
    kind: fc.constantFrom(...kinds),
    call: fc.nat(2 ** 30),
    text: fc.string({ unit: "grapheme", maxLength: 12 }),
    payload: fc
      .tuple(fc.oneof({ arbitrary: fc.nat(40), weight: 9 }, { arbitrary: fc.nat(60_000), weight: 1 }), fc.nat(255))
      .map(([length, fill]) => Buffer.alloc(length, fill)),
  }),
  { maxLength: 6 },
);
/** The sizes of the reads, which repeat until the stream ends. */
const reads = fc.array(fc.oneof(fc.integer({ min: 1, max: 13 }), fc.integer({ min: 1, max: 70_000 })), {
  minLength: 1,
});

const streamOf = (list) => Buffer.concat(list.map(encodeFrame));
const comparable = (list) => list.map((frame) => ({ ...frame, payload: frame.payload.toString("latin1") }));

function readAll(stream: Buffer, sizes: number[]) {
  const taken = [];
  const reader = new FrameReader((frame) => taken.push(frame));
  let isValid = true;
  for (let [at, index] = [0, 0]; at < stream.length; index++) {
    const end = at + sizes[index % sizes.length]!;
    isValid = reader.read(stream.subarray(at, end));
    at = end;
  }
  return { isValid, frames: comparable(taken) };
}

function head({ length = headBytes, kind = 0, textBytes = 0 }) {
  const bytes = Buffer.alloc(headBytes);
  bytes.writeUInt32BE(length);
  bytes[4] = kind;
  bytes.writeUInt16BE(textBytes, 9);
  return bytes;
}

test("frames are read whole, however the stream is split", async () => {
  await fc.assert(
    fc.property(frames, reads, (list, sizes) => {
      expect(readAll(streamOf(list), sizes)).toEqual({ isValid: true, frames: comparable(list) });
    }),
    runs,
  );
});

test("a frame that is cut off is never passed on", async () => {
  await fc.assert(
    fc.property(frames, reads, fc.integer({ min: 1, max: headBytes }), (list, sizes, missing) => {
      const { frames } = readAll(streamOf(list).subarray(0, -missing), sizes);
      expect(frames).toEqual(comparable(list.slice(0, -1)));
    }),
    runs,
  );
});

test.each([
  ["an oversized frame", fc.record({ length: fc.integer({ min: frameMaxBytes + 1, max: 2 ** 32 - 1 }) })],
  ["a frame that is shorter than its head", fc.record({ length: fc.nat(headBytes - 1) })],
  ["an unknown kind", fc.record({ kind: fc.integer({ min: kinds.length, max: 255 }) })],
  [
    "a text that ends after its frame",
    fc
      .tuple(fc.nat(500), fc.nat(500))
      .map(([rest, excess]) => ({ length: headBytes + rest, textBytes: rest + excess + 1 })),
  ],
])("%s is refused by its head alone, and ends the stream", async (_name, heads) => {
  await fc.assert(
    fc.property(frames, heads, frames, reads, (before, bad, after, sizes) => {
      const expected = { isValid: false, frames: comparable(before) };
      expect(readAll(Buffer.concat([streamOf(before), head(bad)]), sizes)).toEqual(expected);
      expect(readAll(Buffer.concat([streamOf(before), head(bad), streamOf(after)]), sizes)).toEqual(expected);
    }),
    runs,
  );
});

test("a damaged stream never throws, and gives the same frames however it is split", async () => {
  const damages = fc.array(fc.tuple(fc.nat(200), fc.nat(255)), { minLength: 1, maxLength: 5 });
  await fc.assert(
    fc.property(frames, damages, reads, (list, changes, sizes) => {
      const stream = streamOf(list);
      for (const [at, value] of changes) stream[at % stream.length] = value;
      expect(readAll(stream, sizes)).toEqual(readAll(stream, [stream.length]));
    }),
    runs,
  );
});

test("the largest frame that can be encoded can be read", () => {
  const frameOf = (bytes) => ({ kind: "request", call: 1, text: "ä", payload: Buffer.alloc(bytes) }) as const;
  const largest = frameOf(frameMaxBytes - headBytes - 2);
  expect(readAll(encodeFrame(largest)!, [1_000]).frames).toEqual(comparable([largest]));
  expect(encodeFrame(frameOf(frameMaxBytes - headBytes - 1))).toBeUndefined();
});

test("the bytes of a frame follow the specification", () => {
  const request = encodeFrame({ kind: "request", call: 258, text: "ab", payload: Buffer.from([9]) })!;
  expect(request.toString("hex")).toBe("0000000e02000001020002616209");
  expect(kinds.map((kind) => encodeFrame({ kind, call: 0, text: "", payload: noBytes })![4])).toEqual([
    ...kinds.keys(),
  ]);
});
