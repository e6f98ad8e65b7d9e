/** The encoding of a datagram's content, and of the frame that offers its key. */
import { type Datagram, datagramKinds, repeatMaxBytes } from "../../core/links/stream-repair.ts";

/** The frame type with which a side offers to take datagrams. */
export const datagramOfferCode = 194;
/** The size of a connection ID, with which an offer and a datagram begin. */
export const connectionIdBytes = 4;
/** An offer is a connection ID, followed by a key for AES-128-GCM. */
export const offerBytes: number = connectionIdBytes + 16;

/** The size of the content without its repeated bytes: the kind, the offset and the time. */
export const fieldBytes = 13;
/** What precedes the content: the connection ID and the packet number. */
export const headerBytes: number = connectionIdBytes + 4;
/** The authentication tag that follows the content. */
export const tagBytes = 16;

const hasSeenLossBit = 0x80;
const ticksPerMs = 16;

/** Encodes the fields of a datagram. The caller fills in the repeated bytes, from {@link fieldBytes} on. */
export function encodeDatagram({ kind, offset, length, sentAt, hasSeenLoss }: Datagram): Uint8Array {
  const content = new Uint8Array(fieldBytes + length);
  content[0] = datagramKinds.indexOf(kind) | (hasSeenLoss ? hasSeenLossBit : 0);
  writeU48(content, 1, offset);
  writeU48(content, 7, Math.floor(sentAt * ticksPerMs));
  return content;
}

/** Undefined for an unknown kind or an impossible size. */
export function decodeDatagram(content: Uint8Array): Datagram | undefined {
  const length = content.length - fieldBytes;
  const kind = datagramKinds[content[0]! & ~hasSeenLossBit];
  if (kind === undefined || length < 0 || length > (kind === "repeat" ? repeatMaxBytes : 0)) return undefined;
  const hasSeenLoss = (content[0]! & hasSeenLossBit) !== 0;
  return { kind, offset: readU48(content, 1), length, sentAt: readU48(content, 7) / ticksPerMs, hasSeenLoss };
}

function writeU48(to: Uint8Array, at: number, value: number): void {
  for (let i = 0; i < 6; i++) to[at + i] = (value / 256 ** (5 - i)) % 256;
}

function readU48(from: Uint8Array, at: number): number {
  return from.subarray(at, at + 6).reduce((value, byte) => 256 * value + byte, 0);
}
