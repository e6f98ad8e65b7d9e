/**
 * Large messages are split into parts, each in a batch of its own. A part's index is in its metadata (`Note`).
 *
 * Each payload also begins with two bytes, which receivers of every release strip: flags for the first and last part,
 * and the index.
 */

import { lruSet } from "../../../protocol/core/collections/lru.ts";
import {
  type Batch,
  type Content,
  type EpochId,
  NewBatch,
  unretainedSeqMin,
} from "../../../protocol/core/model/batch.ts";
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import type { Gap } from "../../../protocol/core/peer-events.ts";
import { HearsayError } from "../errors.ts";
import { type Note, readNote, writeNote } from "../messages/message-note.ts";
import { joined } from "../messages/payload.ts";

/** Size limit of a multipart message. Each receiver briefly needs several times that much memory. */
export const multipartMaxBytes = 67_108_864;
const partMaxBytes = 900_000;
const headBytes = 2;
const isFirst = 1;
const isLast = 2;
/** Limit for the total size of incomplete messages at one receiver. Beyond it, the oldest message is abandoned. */
const partialMaxBytes = 8 * multipartMaxBytes;
/**
 * Maximum number of senders for which an abandoned message is remembered. An entry is cleared by its sender's next
 * part, but most of these senders have died.
 */
const abandonedMax = 10_000;

/** The largest payload that `inParts` does not split. */
export function partBytesOf(maxPayloadBytes: number): number {
  return Math.max(1, Math.min(partMaxBytes, maxPayloadBytes - headBytes));
}

/** @throws HearsayError `too-large` */
export function checkMultipartSize(bytes: number): void {
  if (bytes <= multipartMaxBytes) return;
  throw new HearsayError("too-large", `the payload has ${bytes} bytes, and the limit in parts is ${multipartMaxBytes}`);
}

/** Copies a payload into parts. The first one has the note of the message. */
export function partsOf(topic: string, whole: Uint8Array, note: Note | undefined, partBytes: number): Content[] {
  const partCount = Math.ceil(whole.length / partBytes);
  return Array.from({ length: partCount }, (_, part) => {
    const flags = (part === 0 ? isFirst : 0) + (part === partCount - 1 ? isLast : 0);
    const payload = joined([Uint8Array.of(flags, part), whole.subarray(part * partBytes, (part + 1) * partBytes)]);
    return { topic, payload, note: writeNote({ part, partCount, ...(part === 0 ? note : undefined) }) };
  });
}

/** Whether a batch is a part of a message. */
export function isPart({ notes }: Batch): boolean {
  return notes?.[0]?.startsWith('{"part":') === true;
}

/** A message whose parts have all come. */
export interface AssembledMessage {
  readonly topic: string;
  /** When the first part was published, as estimated on this peer's clock. */
  readonly arrivedAt: number;
  /** Converts the message to a batch, which copies all its bytes. */
  toBatch(): Batch;
}

/** Called with the next part of a message that was abandoned. `gap` has the number of its first part. */
type LossListener = (gap: Gap, part: Batch, isDirect: boolean) => void;

interface PartialMessage {
  readonly first: Batch;
  readonly note: Note;
  readonly arrivedAt: number;
  readonly payloads: Uint8Array[];
  bytes: number;
  lastSeq: number;
  /** Whether a part has come since the last {@link MultipartAssembler.sweep}. */
  isActive: boolean;
}

/**
 * Reassembles multipart messages. Parts must arrive in order, so each sequence of a sender has at most one incomplete
 * message. A message with a missing part is dropped, and never delivered partially.
 *
 * Specification: docs/internals/protocol/calls.md, "Multipart messages".
 */
export class MultipartAssembler {
  readonly #partials = new Map<string, PartialMessage>();
  /** The sequence number of each abandoned message's first part, for reporting a `gap` if the rest arrives later. */
  readonly #abandoned = new Map<string, number>();
  readonly #lost: LossListener;
  #bytes = 0;

  constructor(lost: LossListener = () => {}) {
    this.#lost = lost;
  }

  get isEmpty(): boolean {
    return this.#partials.size === 0;
  }

  /** The incomplete messages, each with its sender and a predicate for whether it is still incomplete. */
  incomplete(): { readonly origin: PeerId; isOpen(): boolean }[] {
    return [...this.#partials].map(([sequenceKey, one]) => ({
      origin: one.first.origin,
      isOpen: () => this.#partials.get(sequenceKey) === one,
    }));
  }

  /** Adds the next part. @returns the whole message, if this was its last part */
  take(batch: Batch, arrivedAt: number, isDirect = false): AssembledMessage | undefined {
    const sequenceKey = sequenceKeyOf(batch, isDirect, batch.seq >= unretainedSeqMin);
    const note = readNote(batch.notes![0]) ?? {};
    const before = this.#remove(sequenceKey);
    const first = this.#abandoned.get(sequenceKey);
    if (this.#abandoned.delete(sequenceKey) && note.part !== 0) {
      this.#lost({ origin: batch.origin, epoch: batch.epoch, first: first!, last: first!, count: 1 }, batch, isDirect);
    }
    const partial: PartialMessage | undefined =
      note.part === 0 ? { first: batch, note, arrivedAt, payloads: [], bytes: 0, lastSeq: 0, isActive: true } : before;
    if (partial === undefined || note.part !== partial.payloads.length) return undefined;
    // After a gap, the next part may belong to a later message. Published parts have consecutive numbers.
    if (note.part > 0 && !isDirect && batch.seq !== partial.lastSeq + 1) return undefined;
    const payload = batch.messages[0]!.payload.subarray(headBytes);
    partial.payloads.push(payload);
    partial.bytes += payload.length;
    partial.lastSeq = batch.seq;
    partial.isActive = true;
    if (partial.bytes > multipartMaxBytes) return undefined;
    if (partial.payloads.length === partial.note.partCount) return assemble(partial);
    this.#partials.set(sequenceKey, partial);
    this.#bytes += partial.bytes;
    for (const oldest of this.#partials.keys()) if (this.#bytes > partialMaxBytes) this.#abandon(oldest);
    return undefined;
  }

  /**
   * Drops a sender's incomplete direct message, because its next part was refused. Direct parts have no consecutive
   * numbers, so a part of a later message could otherwise complete it.
   */
  onRefused(sender: EpochId): void {
    this.#remove(sequenceKeyOf(sender, true, false));
  }

  /** Drops the messages that have received no part since the last call. Their senders have died or given up. */
  sweep(): void {
    for (const [sequenceKey, partial] of this.#partials) {
      if (!partial.isActive) this.#abandon(sequenceKey);
      partial.isActive = false;
    }
  }

  #abandon(sequenceKey: string): void {
    lruSet(this.#abandoned, sequenceKey, this.#remove(sequenceKey)!.first.seq, abandonedMax);
  }

  #remove(sequenceKey: string): PartialMessage | undefined {
    const partial = this.#partials.get(sequenceKey);
    this.#partials.delete(sequenceKey);
    this.#bytes -= partial?.bytes ?? 0;
    return partial;
  }
}

/** A sender's direct, retained and unretained messages are three independent sequences, whose parts can interleave. */
function sequenceKeyOf({ origin, epoch }: EpochId, isDirect: boolean, isUnretained: boolean): string {
  return `${origin} ${epoch} ${isDirect} ${isUnretained}`;
}

function assemble({ first, note, arrivedAt, payloads }: PartialMessage): AssembledMessage {
  const topic = first.topics[0]!;
  const toBatch = (): Batch =>
    new NewBatch(first, [{ topic, payload: joined(payloads), note: writeNote({ ...note, part: undefined }) }]);
  return { topic, arrivedAt, toBatch };
}

/** The same batches, with whole messages in place of parts. */
export function reassembled(batches: readonly Batch[]): readonly Batch[] {
  if (!batches.some(isPart)) return batches;
  const joiner = new MultipartAssembler();
  // With `order: "any"`, parts are listed in arrival order, but reassembly needs them in sequence.
  const parts = batches.filter(isPart).sort((one, other) => one.seq - other.seq);
  const wholes = new Map(parts.map((part) => [part, joiner.take(part, 0)]));
  return batches.flatMap((batch) => (isPart(batch) ? (wholes.get(batch)?.toBatch() ?? []) : batch));
}
