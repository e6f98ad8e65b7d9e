/** The messages between replicas: Raft's, and the chunks of snapshots. Each names its history, and has its sender's clock. */
import { deflateRawSync, inflateRawSync } from "node:zlib";
import { decodeMessage, encodeMessage } from "../raft/codec.ts";
import type { Message } from "../raft/messages.ts";
import type { ReplicaId } from "../raft/types.ts";
import type { Snapshot, SnapshotDraft, Storage } from "../storage/types.ts";
import type { Runtime } from "./channel.ts";
import type { DeploymentClock } from "./clock.ts";
import type { RaftDriver } from "./raft-driver.ts";

/** A snapshot travels in chunks of this size, one at a time, so that it leaves room for calls on a slow link. */
const chunkBytes = 524_288;
/** A transfer that makes no progress for this long begins again. */
const chunkTimeoutMs = 30_000;

const kinds = { raft: 0, chunk: 1, chunkTaken: 2 } as const;
/** The kind, whether the clock is final, its two numbers, and the length of the history's ID. */
const headBytes = 19;
/** The offset, the size of the snapshot, and the length of Raft's message. */
const chunkHeadBytes = 20;

/** What the links need of their replica. */
export interface LinkParts {
  readonly history: string;
  readonly storage: Storage;
  readonly runtime: Runtime;
  readonly clock: DeploymentClock;
  driver(): RaftDriver;
  /** The peer that the announcements name for a replica. */
  peerOf(id: ReplicaId): string | undefined;
  post(peer: string, bytes: Uint8Array): void;
  run(code: () => void): void;
}

interface Outgoing {
  readonly snapshot: Snapshot;
  readonly peer: string;
  /** Raft's message, which each chunk repeats. */
  readonly message: Uint8Array;
  sentBytes: number;
  cancelTimeout?: () => void;
}

/** Sends and receives the messages of one replica in one history. */
export class Links {
  readonly #parts: LinkParts;
  readonly #history: Buffer;
  /** Where each replica's last message came from. A message may overtake its sender's announcement. */
  readonly #lastPeers = new Map<ReplicaId, string>();
  readonly #outgoing = new Map<ReplicaId, Outgoing>();
  #incoming: { readonly draft: SnapshotDraft; readonly message: Buffer; bytes: number } | undefined;

  constructor(parts: LinkParts) {
    this.#parts = parts;
    this.#history = Buffer.from(parts.history);
  }

  send(message: Message): void {
    const peer = this.#peerOf(message.to);
    if (peer !== undefined) this.#parts.post(peer, encodeMessage(message, this.#head(kinds.raft)));
  }

  sendSnapshot(to: ReplicaId): void {
    const { raft, state } = this.#parts.driver();
    const peer = this.#peerOf(to);
    if (peer === undefined || !raft.isLeader) return void raft.snapshotEnded(to);
    if (state.isDirty) state.commit();
    const snapshot = this.#parts.storage.openSnapshot();
    const message = encodeMessage(raft.describeSnapshot(to, snapshot.appliedIndex)!);
    const outgoing = { snapshot, peer, message, sentBytes: 0 };
    this.#outgoing.set(to, outgoing);
    this.#sendChunk(to, outgoing);
  }

  /** Ignores a message of another history, or for an ID that this replica no longer has. */
  receive(peer: string, view: Uint8Array): void {
    const bytes = Buffer.from(view.buffer, view.byteOffset, view.length);
    const start = headBytes + bytes[headBytes - 1]!;
    if (this.#history.compare(bytes, headBytes, start) !== 0) return;
    const body = bytes.subarray(start);
    if (bytes[0] === kinds.chunk) return void this.#takeChunk(peer, body);
    if (bytes[0] === kinds.chunkTaken) return void this.#chunkTaken(peer, body.readDoubleBE(0));
    const { raft } = this.#parts.driver();
    const message = decodeMessage(body);
    if (message.type === "InstallSnapshot" || message.to !== raft.id) return;
    this.#lastPeers.set(message.from, peer);
    raft.receive(message);
    const reading = { isFinal: bytes[1] === 1, now: bytes.readDoubleBE(2), unconfirmedMs: bytes.readDoubleBE(10) };
    const isOfLeader = message.type === "AppendEntries" && message.from === raft.leader;
    if (isOfLeader) this.#parts.clock.follow(message.term, reading);
    else this.#parts.clock.hear(message.from, reading);
  }

  /** Ends the transfers that nobody waits for any more, because they keep the log and the database from shrinking. */
  review(): void {
    const { raft } = this.#parts.driver();
    const members = [...raft.members.voters, ...raft.members.learners];
    for (const [to, { peer }] of this.#outgoing)
      if (!raft.isLeader || !members.includes(to) || this.#parts.peerOf(to) !== peer) this.#endTransfer(to);
    for (const id of this.#lastPeers.keys())
      if (!members.includes(id) && id !== raft.leader) this.#lastPeers.delete(id);
  }

  end(): void {
    for (const to of this.#outgoing.keys()) this.#endTransfer(to);
    this.#incoming?.draft.discard();
  }

  #peerOf(id: ReplicaId): string | undefined {
    return this.#parts.peerOf(id) ?? this.#lastPeers.get(id);
  }

  #head(kind: number, moreBytes = 0): Buffer {
    const { now, unconfirmedMs, isFinal } = this.#parts.clock.reading;
    const head = Buffer.allocUnsafe(headBytes + this.#history.length + moreBytes);
    head[0] = kind;
    head[1] = Number(isFinal);
    head.writeDoubleBE(now, 2);
    head.writeDoubleBE(unconfirmedMs, 10);
    head[headBytes - 1] = this.#history.length;
    head.set(this.#history, headBytes);
    return head;
  }

  #sendChunk(to: ReplicaId, outgoing: Outgoing): void {
    const { runtime, run, post } = this.#parts;
    const { snapshot, peer, message, sentBytes } = outgoing;
    const chunk = snapshot.read(sentBytes, chunkBytes);
    const head = this.#head(kinds.chunk, chunkHeadBytes);
    head.writeDoubleBE(sentBytes, head.length - chunkHeadBytes);
    head.writeDoubleBE(snapshot.bytes, head.length - 12);
    head.writeUInt32BE(message.length, head.length - 4);
    outgoing.sentBytes += chunk.length;
    outgoing.cancelTimeout?.();
    outgoing.cancelTimeout = runtime.after(chunkTimeoutMs, () => run(() => this.#endTransfer(to)));
    // The empty pages of a small database would take several round trips on a new connection, and a shutdown may wait for
    // them. Compressing all chunks would keep the leader from its calls.
    post(peer, Buffer.concat([head, message, sentBytes === 0 ? deflateRawSync(chunk, { level: 1 }) : chunk]));
  }

  /** @param takenBytes - how much the receiver has, or -1 if it has lost the thread */
  #chunkTaken(peer: string, takenBytes: number): void {
    for (const [to, outgoing] of this.#outgoing) {
      if (outgoing.peer !== peer) continue;
      if (takenBytes < 0 || takenBytes === outgoing.snapshot.bytes) this.#endTransfer(to);
      else if (takenBytes === outgoing.sentBytes) this.#sendChunk(to, outgoing);
    }
  }

  #endTransfer(to: ReplicaId): void {
    const outgoing = this.#outgoing.get(to);
    this.#outgoing.delete(to);
    outgoing?.cancelTimeout?.();
    outgoing?.snapshot.close();
    this.#parts.driver().raft.snapshotEnded(to);
  }

  #takeChunk(peer: string, body: Buffer): void {
    const driver = this.#parts.driver();
    const [offset, totalBytes] = [body.readDoubleBE(0), body.readDoubleBE(8)];
    const end = chunkHeadBytes + body.readUInt32BE(16);
    const encoded = body.subarray(chunkHeadBytes, end);
    const message = decodeMessage(encoded);
    const isWanted =
      message.type === "InstallSnapshot" && message.to === driver.raft.id && message.term >= driver.raft.term;
    if (isWanted && offset === 0) {
      this.#incoming?.draft.discard();
      this.#incoming = { draft: this.#parts.storage.draftSnapshot(), message: Buffer.from(encoded), bytes: 0 };
    }
    const incoming = this.#incoming;
    const isNext = isWanted && incoming?.bytes === offset && incoming.message.equals(encoded);
    if (isNext) {
      const sent = body.subarray(end);
      const chunk = offset === 0 ? inflateRawSync(sent, { maxOutputLength: chunkBytes }) : sent;
      incoming.draft.append(chunk);
      incoming.bytes += chunk.length;
    }
    if (isNext && incoming.bytes === totalBytes) {
      this.#incoming = undefined;
      this.#lastPeers.set(message.from, peer);
      driver.receiveSnapshot(message, incoming.draft);
    }
    const reply = this.#head(kinds.chunkTaken, 8);
    reply.writeDoubleBE(isNext ? incoming.bytes : -1, reply.length - 8);
    this.#parts.post(peer, reply);
  }
}
