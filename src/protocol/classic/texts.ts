/**
 * Translates messages between the native and the classic dialect.
 *
 * Many bridges translate the same message, and it must arrive once. So the result depends on the message alone. All
 * bridges make the same text of a native message, ending with its id. A classic text gets its hash as the id.
 *
 * A forger can write the id of a native message into a text. Such a text is not translated. If the forger is faster
 * than the bridges, it can keep the real message from being translated. No message can arrive twice or circulate.
 */

import { classicTopic, type Gossip, ipField } from "../core/classic.ts";
import { type Address, joinAddress, splitAddress } from "../core/model/address.ts";
import type { Envelope, MessageId } from "../core/model/batch.ts";
import { type PeerId, parsePeerId, peerIdBytes } from "../core/model/identity.ts";

/** The SHA-256 of some bytes: 64 lower-case hex digits. */
export type Sha256 = (bytes: Uint8Array) => string;

/** Maximum length of a text in bytes of UTF-8. The original reads that many at once, and would cut a longer text. */
export const maxGossipBytes = 1_024;
/** Beginning of the fourth field. The original accepts nothing else. */
export const gossipMark = "GOSSIP";

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Makes a text: `ts:ip:port:GOSSIP…`. Does not check its length, or that the body begins with `GOSSIP`. */
export function composeGossip(timestamp: string, origin: Address, body: string): Gossip {
  const { ip, port } = splitAddress(origin);
  return { type: "gossip", text: `${timestamp}:${ipField(ip)}:${port}:${body}`, timestamp, origin, body };
}

/** Length of a text in bytes of UTF-8. */
export function gossipBytes(text: string): number {
  return encoder.encode(text).length;
}

const gossipPattern = /^(\d+(?:\.\d*)?):(\[[^\]]{1,64}\]|[^:[\]]{1,255}):([1-9]\d{0,4}):(GOSSIP.*)$/s;

/**
 * Reads a text that is exactly one classic message. Undefined if it is not a message or is too long, or if readers
 * would take it for several. Texts from classic connections have no frames: `src/protocol/wire` reads those.
 */
export function parseGossip(text: string): Gossip | undefined {
  const [, timestamp, ip, port, body] = gossipPattern.exec(text) ?? [];
  if (timestamp === undefined || timestamp.length > 64 || gossipBytes(text) > maxGossipBytes) return undefined;
  const origin = joinAddress(ip!, Number(port));
  if (origin === undefined || !staysWhole(body!)) return undefined;
  return { type: "gossip", text, timestamp, origin, body: body! };
}

/** Beginnings that identify a message, whatever follows. */
const heads = ["New Connect Request From:", "Liveness Request:", "Dead Node:"];
const numberPattern = /^GOSSIP\d*[\0\n\r~]*/;
const otherPattern = /\d{10}(?:\.\d*)?:(\[[^\]]{1,64}\]|[^:[\]]{1,255}):([1-9]\d{0,4})(?=:GOSSIP)/g;

/**
 * Whether readers take this body as one message. Classic texts have no frames: the beginning of another gossip ends
 * this one, and so does a message with a fixed beginning directly after `GOSSIP` or its number.
 */
function staysWhole(body: string): boolean {
  const afterNumber = numberPattern.exec(body)?.[0].length ?? 0;
  if (heads.some((head) => body.startsWith(head, afterNumber))) return false;
  return [...body.matchAll(otherPattern)].every(([, ip, port]) => joinAddress(ip!, Number(port)) === undefined);
}

/** The message as classic text. Undefined for a forged classic text, which must not spread. */
export function toClassic(envelope: Envelope, sha256: Sha256): Gossip | undefined {
  return envelope.topic === classicTopic ? gossipOf(envelope, sha256) : classicForm(envelope);
}

/**
 * A classic text as native message. Undefined for the translation of a native message, which Hearsay peers get anyway.
 */
export function fromClassic(gossip: Gossip, sha256: Sha256): Envelope | undefined {
  return nativeIdOf(gossip) === undefined ? envelopeOf(gossip, sha256) : undefined;
}

/**
 * A native message as classic text, the same at every bridge: `ts:ip:port:GOSSIP <payload> [<id>]`. If the payload is
 * not one printable line of UTF-8, or the text would exceed 1,024 bytes, the text describes the payload:
 * `GOSSIP (4096 bytes on "topic") [<id>]`.
 *
 * If the publisher's address has a name, the text has the name, too: its IP may differ from bridge to bridge.
 */
export function classicForm(envelope: Envelope): Gossip {
  const { origin, epoch, seq, publishedAt, address, topic, payload } = envelope;
  const line = payload.length > maxGossipBytes ? undefined : decoded(payload);
  const size = `${payload.length} bytes`;
  const bodies = [`(${size})`];
  if (linePattern.test(topic)) bodies.unshift(`(${size} on "${topic}")`);
  if (line !== undefined && linePattern.test(line)) bodies.unshift(line);
  const timestamp = `${Math.floor(publishedAt / 1_000)}.${String(publishedAt % 1_000).padStart(3, "0")}`;
  const id = `[${origin}.${epoch.toString(36)}.${seq.toString(36)}]`;
  const texts = bodies.map((body) => composeGossip(timestamp, address, `${gossipMark} ${body} ${id}`));
  return texts.find(({ text, body }) => staysWhole(body) && gossipBytes(text) <= maxGossipBytes)!;
}

/** Finds the id even if a program has added characters after the text. */
const idPattern = /\[([0-9a-f]{32})\.([0-9a-z]{1,11})\.([0-9a-z]{1,11})\][\0\n\r~ ]*$/;

/** The id of the native message that a text was made from. Undefined for a text of classic origin. */
export function nativeIdOf({ body }: Gossip): MessageId | undefined {
  const [, origin, epochText, seqText] = idPattern.exec(body) ?? [];
  if (origin === undefined) return undefined;
  const epoch = Number.parseInt(epochText!, 36);
  const seq = Number.parseInt(seqText!, 36);
  const isId = Number.isSafeInteger(epoch) && Number.isSafeInteger(seq) && seq >= 1;
  return isId ? { origin: parsePeerId(origin)!, epoch, seq } : undefined;
}

/**
 * Converts a text of classic origin to a native message, which is the same at every bridge. The message's origin is the
 * hash of the text instead of a peer id, with epoch 0 and sequence number 1. Its time is the text's timestamp, or 0 if
 * the timestamp is invalid.
 */
export function envelopeOf({ text, timestamp, origin: address }: Gossip, sha256: Sha256): Envelope {
  const payload = encoder.encode(text);
  const [seconds, fraction = ""] = timestamp.split(".");
  const time = Number(seconds) * 1_000 + Number(fraction.slice(0, 3).padEnd(3, "0"));
  const publishedAt = Number.isSafeInteger(time) ? time : 0;
  return { origin: hashOf(payload, sha256), epoch: 0, seq: 1, publishedAt, address, topic: classicTopic, payload };
}

/**
 * The classic text in a message of classic origin, byte for byte. Undefined if the message is forged: its payload is
 * not a classic text, or its origin is not the hash of the text.
 */
export function gossipOf({ origin, epoch, seq, topic, payload }: Envelope, sha256: Sha256): Gossip | undefined {
  if (topic !== classicTopic || epoch !== 0 || seq !== 1 || payload.length > maxGossipBytes) return undefined;
  const text = decoded(payload);
  if (text === undefined || hashOf(payload, sha256) !== origin) return undefined;
  const gossip = parseGossip(text);
  return gossip !== undefined && nativeIdOf(gossip) === undefined ? gossip : undefined;
}

/**
 * One printable line: no control characters, line ends, or marks that change the writing direction. The list is fixed,
 * because all bridges must agree. Character classes of regular expressions grow with each version of Unicode.
 */
const linePattern = /^[ -~\u00a0-\u2027\u202f-\u2065\u206a-\ufefe\uff00-\uffff]+$/;

function decoded(payload: Uint8Array): string | undefined {
  try {
    return decoder.decode(payload);
  } catch {
    return undefined;
  }
}

function hashOf(payload: Uint8Array, sha256: Sha256): PeerId {
  return parsePeerId(sha256(payload).slice(0, 2 * peerIdBytes))!;
}
