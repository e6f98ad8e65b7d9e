/**
 * Large messages travel in parts, each in a batch of its own. A part's note has its number.
 *
 * A part's payload begins with two bytes that say the same: flags and a number. The adapters of release 0.2 see no
 * notes, and join the parts by these.
 */

import { lruSet } from "../../core/collections/lru.js";
import { type Batch, type Content, NewBatch, unretainedSeqMin } from "../../core/model/batch.js";
import type { PeerId } from "../../core/model/identity.js";
import type { Gap } from "../../core/peer-events.js";
import { HearsayError } from "../errors.js";
import { type Note, readNote, writeNote } from "../messages/message-note.js";
import { joined } from "../messages/payload.js";

/** Size limit of a multipart message. Each receiver briefly needs several times that much memory. */
export const wholeMaxBytes = 67_108_864;
const partMaxBytes = 900_000;
const headBytes = 2;
const isFirst = 1;
const isLast = 2;
/** Limit for all incomplete messages at one reader. Beyond it, the oldest is given up. */
const begunMaxBytes = 8 * wholeMaxBytes;
/** Maximum number of senders for which an abandoned message is remembered. Most have died, and never clear theirs. */
const givenUpMax = 10_000;

/** The largest payload that `inParts` does not split. */
export function partBytesOf(maxPayloadBytes: number): number {
  return Math.max(1, Math.min(partMaxBytes, maxPayloadBytes - headBytes));
}

/** @throws HearsayError `too-large` */
export function checkWhole(bytes: number): void {
  if (bytes <= wholeMaxBytes) return;
  throw new HearsayError("too-large", `the payload has ${bytes} bytes, and the limit in parts is ${wholeMaxBytes}`);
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
export interface Whole {
  readonly topic: string;
  /** When its first part came to the network. */
  readonly arrivedAt: number;
  /** Makes a batch of it, which copies all its bytes. */
  toBatch(): Batch;
}

interface Begun {
  readonly first: Batch;
  readonly note: Note;
  readonly arrivedAt: number;
  readonly payloads: Uint8Array[];
  bytes: number;
  lastSeq: number;
  /** Whether a part has come since the last {@link PartJoiner.sweep}. */
  isActive: boolean;
}

/**
 * Reassembles multipart messages. Parts must arrive in order, so each sequence of a sender has at most one incomplete
 * message. A message with a missing part is dropped, and never delivered partially.
 *
 * Specification: docs/internals/protocol/calls.md, "Multipart messages".
 */
export class PartJoiner {
  readonly #begun = new Map<string, Begun>();
  /** The number of the first part of each message that was given up. */
  readonly #givenUp = new Map<string, number>();
  readonly #lost: (gap: Gap) => void;
  #bytes = 0;

  /** @param lost - called if the rest of a published message arrives after it was abandoned */
  constructor(lost: (gap: Gap) => void = () => {}) {
    this.#lost = lost;
  }

  get isEmpty(): boolean {
    return this.#begun.size === 0;
  }

  /** The incomplete messages, each with its sender and a predicate for whether it is still incomplete. */
  incomplete(): { readonly origin: PeerId; isOpen(): boolean }[] {
    return [...this.#begun].map(([way, one]) => ({
      origin: one.first.origin,
      isOpen: () => this.#begun.get(way) === one,
    }));
  }

  /** Takes the next part. @returns the message after its last part */
  take(batch: Batch, arrivedAt: number, isDirect = false): Whole | undefined {
    // A sender's direct, retained and unretained messages are three independent sequences, whose parts can interleave.
    const way = `${batch.origin} ${batch.epoch} ${isDirect} ${batch.seq >= unretainedSeqMin}`;
    const note = readNote(batch.notes![0]) ?? {};
    const before = this.#remove(way);
    const first = this.#givenUp.get(way);
    if (this.#givenUp.delete(way) && note.part !== 0 && !isDirect) {
      this.#lost({ origin: batch.origin, epoch: batch.epoch, first: first!, last: first!, count: 1 });
    }
    const begun: Begun | undefined =
      note.part === 0 ? { first: batch, note, arrivedAt, payloads: [], bytes: 0, lastSeq: 0, isActive: true } : before;
    if (begun === undefined || note.part !== begun.payloads.length) return undefined;
    // After a gap, the next part may belong to a later message. Published parts have consecutive numbers.
    if (note.part > 0 && !isDirect && batch.seq !== begun.lastSeq + 1) return undefined;
    const payload = batch.messages[0]!.payload.subarray(headBytes);
    begun.payloads.push(payload);
    begun.bytes += payload.length;
    begun.lastSeq = batch.seq;
    begun.isActive = true;
    if (begun.bytes > wholeMaxBytes) return undefined;
    if (begun.payloads.length === begun.note.partCount) return wholeOf(begun);
    this.#begun.set(way, begun);
    this.#bytes += begun.bytes;
    for (const oldest of this.#begun.keys()) if (this.#bytes > begunMaxBytes) this.#giveUp(oldest);
    return undefined;
  }

  /** Drops the messages that have got no part since the last call. Their senders have died or given up. */
  sweep(): void {
    for (const [way, begun] of this.#begun) {
      if (!begun.isActive) this.#giveUp(way);
      begun.isActive = false;
    }
  }

  #giveUp(way: string): void {
    lruSet(this.#givenUp, way, this.#remove(way)!.first.seq, givenUpMax);
  }

  #remove(way: string): Begun | undefined {
    const begun = this.#begun.get(way);
    this.#begun.delete(way);
    this.#bytes -= begun?.bytes ?? 0;
    return begun;
  }
}

function wholeOf({ first, note, arrivedAt, payloads }: Begun): Whole {
  const topic = first.topics[0]!;
  const toBatch = (): Batch =>
    new NewBatch(first, [{ topic, payload: joined(payloads), note: writeNote({ ...note, part: undefined }) }]);
  return { topic, arrivedAt, toBatch };
}

/** The same batches, with whole messages in place of parts. */
export function withWholes(batches: readonly Batch[]): readonly Batch[] {
  if (!batches.some(isPart)) return batches;
  const joiner = new PartJoiner();
  // With `order: "any"`, parts are listed in arrival order, but reassembly needs them in sequence.
  const parts = batches.filter(isPart).sort((one, other) => one.seq - other.seq);
  const wholes = new Map(parts.map((part) => [part, joiner.take(part, 0)]));
  return batches.flatMap((batch) => (isPart(batch) ? (wholes.get(batch)?.toBatch() ?? []) : batch));
}
