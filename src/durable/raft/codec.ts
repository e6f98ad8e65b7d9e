/**
 * Encodes Raft's messages. A message is its type's code, the header and its fields, with numbers as varints. The data
 * of all entries comes last, so that encoding copies it once, and decoding never does.
 */
import { ByteReader } from "../../protocol/wire/native/byte-reader.ts";
import { ByteWriter } from "../../protocol/wire/native/byte-writer.ts";
import type { InstallSnapshot, Message } from "./messages.ts";
import type { Entry, Members, ReplicaId } from "./types.ts";

/** A type's code is its position. Running replicas of other versions read these, so new types go at the end. */
const types = [
  "PreVote",
  "PreVoteReply",
  "RequestVote",
  "RequestVoteReply",
  "AppendEntries",
  "AppendEntriesReply",
  "AppendEntriesRejection",
  "InstallSnapshot",
  "InstallSnapshotReply",
  "TimeoutNow",
  "Ping",
  "StaleTerm",
] as const;
const reasons = ["mismatch", "entriesLost", "diverged"] as const;

/** The flags of an entry. */
const hasMembers = 1;
const hasData = 2;

const writer = new ByteWriter();

/**
 * Throws a RangeError for an ID of more than 255 bytes.
 *
 * @param prefix - bytes of the host's own, which the result begins with. That saves the host a copy
 * @returns bytes that fill a buffer of their own, which may be transferred to another thread
 */
export function encodeMessage(message: Message | InstallSnapshot, prefix?: Uint8Array): Uint8Array<ArrayBuffer> {
  const fields = writer.alone((to) => writeFields(to, message));
  const parts = prefix === undefined ? [fields] : [prefix, fields];
  if (message.type === "AppendEntries") for (const { data } of message.entries) if (data) parts.push(data);
  const bytes = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  return bytes;
}

/**
 * Throws `Malformed` for bytes that are not exactly one message.
 *
 * @param bytes - the data of the entries are views of them, so they must not change afterwards
 */
export function decodeMessage(bytes: Uint8Array): Message | InstallSnapshot {
  const reader = new ByteReader(bytes.length);
  reader.begin(bytes, 0, bytes.length);
  const message = readMessage(reader);
  reader.finish();
  return message;
}

function writeFields(to: ByteWriter, message: Message | InstallSnapshot): void {
  to.varint(types.indexOf(message.type));
  to.text(message.from);
  to.text(message.to);
  to.varint(message.term);
  switch (message.type) {
    case "PreVote":
      writeNumbers(to, message.lastLogIndex, message.lastLogTerm);
      return;
    case "RequestVote":
      writeNumbers(to, message.lastLogIndex, message.lastLogTerm, Number(message.isTransfer));
      return;
    case "PreVoteReply":
    case "RequestVoteReply":
      writeNumbers(to, Number(message.isGranted));
      return;
    case "AppendEntries":
      writeNumbers(to, message.prevLogIndex, message.prevLogTerm, message.leaderCommit, message.matchIndex);
      writeNumbers(to, message.rewindCount, message.readRound, message.sentAtMs);
      writeEntries(to, message.entries);
      return;
    case "AppendEntriesReply":
      writeNumbers(to, message.matchIndex, message.commitIndex, message.readRound, message.sentAtMs);
      return;
    case "AppendEntriesRejection":
      writeNumbers(to, message.retryIndex, message.rewindCount, reasons.indexOf(message.reason));
      return;
    case "InstallSnapshot":
      writeNumbers(to, message.base.index, message.base.term);
      writeMembers(to, message.base.members);
      return;
    case "InstallSnapshotReply":
      writeNumbers(to, message.commitIndex);
      return;
    case "TimeoutNow":
    case "Ping":
    case "StaleTerm":
      return;
  }
}

function readMessage(reader: ByteReader): Message | InstallSnapshot {
  const type = types[reader.varint(types.length - 1)]!;
  const from = reader.text();
  const to = reader.text();
  const term = reader.varint();
  const number = () => reader.varint();
  const flag = () => reader.varint(1) === 1;
  switch (type) {
    case "PreVote":
      return { type, from, to, term, lastLogIndex: number(), lastLogTerm: number() };
    case "RequestVote":
      return { type, from, to, term, lastLogIndex: number(), lastLogTerm: number(), isTransfer: flag() };
    case "PreVoteReply":
    case "RequestVoteReply":
      return { type, from, to, term, isGranted: flag() };
    case "AppendEntries":
      return {
        type,
        from,
        to,
        term,
        prevLogIndex: number(),
        prevLogTerm: number(),
        leaderCommit: number(),
        matchIndex: number(),
        rewindCount: number(),
        readRound: number(),
        sentAtMs: number(),
        entries: readEntries(reader),
      };
    case "AppendEntriesReply":
      return {
        type,
        from,
        to,
        term,
        matchIndex: number(),
        commitIndex: number(),
        readRound: number(),
        sentAtMs: number(),
      };
    case "AppendEntriesRejection":
      return {
        type,
        from,
        to,
        term,
        retryIndex: number(),
        rewindCount: number(),
        reason: reasons[reader.varint(reasons.length - 1)]!,
      };
    case "InstallSnapshot":
      return { type, from, to, term, base: { index: number(), term: number(), members: readMembers(reader) } };
    case "InstallSnapshotReply":
      return { type, from, to, term, commitIndex: number() };
    case "TimeoutNow":
    case "Ping":
    case "StaleTerm":
      return { type, from, to, term };
  }
}

function writeNumbers(to: ByteWriter, ...numbers: number[]): void {
  for (const number of numbers) to.varint(number);
}

function writeEntries(to: ByteWriter, entries: readonly Entry[]): void {
  to.varint(entries.length);
  for (const { term, members, data } of entries) {
    to.varint(term);
    to.varint((members ? hasMembers : 0) | (data ? hasData : 0));
    if (members) writeMembers(to, members);
    if (data) to.varint(data.length);
  }
}

function readEntries(reader: ByteReader): Entry[] {
  const heads = readList(reader, () => {
    const term = reader.varint();
    const flags = reader.varint(hasMembers | hasData);
    const members = flags & hasMembers ? readMembers(reader) : undefined;
    return { term, members, dataBytes: flags & hasData ? reader.varint() : undefined };
  });
  return heads.map(({ term, members, dataBytes }) => {
    const entry = dataBytes === undefined ? { term } : { term, data: reader.view(dataBytes) };
    return members === undefined ? entry : { ...entry, members };
  });
}

function writeMembers(to: ByteWriter, { voters, learners }: Members): void {
  for (const ids of [voters, learners]) {
    to.varint(ids.length);
    for (const id of ids) to.text(id);
  }
}

function readMembers(reader: ByteReader): Members {
  const readId = (): ReplicaId => reader.text();
  return { voters: readList(reader, readId), learners: readList(reader, readId) };
}

/** Each item takes at least a byte, so a wrong count allocates no more than the message's size. */
function readList<Item>(reader: ByteReader, readItem: () => Item): Item[] {
  const items: Item[] = [];
  for (let left = reader.varint(); left > 0; left--) items.push(readItem());
  return items;
}
