/** The encoding of Raft's messages. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { decodeMessage, encodeMessage } from "../../../src/durable/raft/codec.ts";
import type { AppendEntries, InstallSnapshot, Message } from "../../../src/durable/raft/messages.ts";
import { Malformed } from "../../../src/protocol/wire/refusals.ts";
import { propertyRuns } from "../../support/seeded.ts";

const number = fc.oneof(fc.nat(200), fc.maxSafeNat());
const id = fc.string({ unit: "binary", maxLength: 20 });
const members = fc.record({ voters: fc.array(id, { maxLength: 4 }), learners: fc.array(id, { maxLength: 2 }) });
const entry = fc.record({ term: number, members, data: fc.uint8Array() }, { requiredKeys: ["term"] });
const fieldsByType: Record<(Message | InstallSnapshot)["type"], Record<string, fc.Arbitrary<unknown>>> = {
  PreVote: { lastLogIndex: number, lastLogTerm: number },
  PreVoteReply: { isGranted: fc.boolean() },
  RequestVote: { lastLogIndex: number, lastLogTerm: number, isTransfer: fc.boolean() },
  RequestVoteReply: { isGranted: fc.boolean() },
  AppendEntries: {
    prevLogIndex: number,
    prevLogTerm: number,
    entries: fc.array(entry),
    leaderCommit: number,
    matchIndex: number,
    rewindCount: number,
    readRound: number,
    sentAtMs: number,
  },
  AppendEntriesReply: { matchIndex: number, commitIndex: number, readRound: number, sentAtMs: number },
  AppendEntriesRejection: {
    retryIndex: number,
    rewindCount: number,
    reason: fc.constantFrom("mismatch", "entriesLost", "diverged"),
  },
  InstallSnapshot: { base: fc.record({ index: number, term: number, members }) },
  InstallSnapshotReply: { commitIndex: number },
  TimeoutNow: {},
  Ping: {},
  StaleTerm: {},
};
const message = fc.oneof(
  ...Object.entries(fieldsByType).map(([type, fields]) =>
    fc.record({ type: fc.constant(type), from: id, to: id, term: number, ...fields }),
  ),
) as fc.Arbitrary<Message | InstallSnapshot>;

const append: AppendEntries = {
  type: "AppendEntries",
  from: "a",
  to: "b",
  term: 2,
  prevLogIndex: 300,
  prevLogTerm: 1,
  leaderCommit: 4,
  matchIndex: 5,
  rewindCount: 3,
  readRound: 6,
  sentAtMs: 7,
  entries: [
    { term: 2, data: Uint8Array.of(0xfe, 0xff) },
    { term: 2, members: { voters: ["a"], learners: [] } },
  ],
};

test("every message survives a round trip", () => {
  fc.assert(
    fc.property(message, (sent) => {
      expect(decodeMessage(encodeMessage(sent))).toEqual(sent);
    }),
    { numRuns: propertyRuns(400) },
  );
});

test("a message that is cut short or has more bytes is refused", () => {
  fc.assert(
    fc.property(message, fc.nat(), (sent, cut) => {
      const bytes = encodeMessage(sent);
      expect(() => decodeMessage(bytes.subarray(0, cut % bytes.length))).toThrow(Malformed);
      expect(() => decodeMessage(Uint8Array.of(...bytes, 0))).toThrow(Malformed);
    }),
    { numRuns: propertyRuns(200) },
  );
});

test("garbage is refused, unless it is exactly the encoding of a message", () => {
  const damaged = fc.tuple(message, fc.nat(), fc.nat(255)).map(([sent, at, byte]) => {
    const bytes = encodeMessage(sent);
    return bytes.with(at % bytes.length, byte);
  });
  fc.assert(
    fc.property(fc.oneof(fc.uint8Array(), damaged), (bytes) => {
      let decoded: Message | InstallSnapshot;
      try {
        decoded = decodeMessage(bytes);
      } catch (error) {
        return error instanceof Malformed;
      }
      return Buffer.compare(encodeMessage(decoded), bytes) === 0;
    }),
    { numRuns: propertyRuns(1_000) },
  );
});

test("the bytes of a message stay as replicas of other versions expect them", () => {
  expect(encodeMessage(append).toHex()).toBe(
    "04 0161 0162 02 ac02 01 04 05 03 06 07 02 020202 0201 010161 00 feff".replaceAll(" ", ""),
  );
});

test("the host's prefix comes first, and decoded entries share the received bytes", () => {
  const bytes = encodeMessage(append, Uint8Array.of(9, 9));
  expect([...bytes.subarray(0, 2)]).toEqual([9, 9]);
  expect((decodeMessage(bytes.subarray(2)) as AppendEntries).entries[0]!.data!.buffer).toBe(bytes.buffer);
});

test("a message with thousands of entries, or an ID that is too long, does not harm the next one", () => {
  const large = { ...append, entries: Array.from({ length: 3_000 }, () => append.entries[1]!) };
  expect(decodeMessage(encodeMessage(large))).toEqual(large);
  expect(() => encodeMessage({ ...append, to: "x".repeat(256) })).toThrow("more than 255 bytes");
  expect(decodeMessage(encodeMessage(append))).toEqual(append);
});
