/** Sends messages of up to 64 MiB. Those that are too large for one payload travel in parts. */
import type { Peer, PeerId, ReceivedMessage, Subscription } from "../index.js";
import { deliver } from "./deliver.js";
import { sendInTurn } from "./in-turn.js";

/** Bytes of a part, without its head. A network accepts payloads of 1 MiB, unless configured otherwise. */
const partBytesMax = 900_000;
/** Largest message: 64 MiB. Limits the memory that a receiver needs. */
const wholeBytesMax = 67_108_864;
/**
 * The head of a part: a byte with these flags, and its number, counted from 0. Undivided JSON has no such byte: it begins
 * with a brace or bracket.
 */
const isFirst = 1;
const isLast = 2;

/**
 * Splits content into payloads. Text must be a JSON object or list. The payloads must be sent in this order, with no
 * other message in between.
 */
function partsOf(content: string | Uint8Array): Uint8Array[] {
  const bytes = typeof content === "string" ? Buffer.from(content) : content;
  if (bytes.length > wholeBytesMax) {
    throw new RangeError(`the message has ${bytes.length} bytes, and the limit is ${wholeBytesMax}`);
  }
  if (typeof content === "string" && bytes.length <= partBytesMax) return [bytes];
  const parts: Uint8Array[] = [];
  for (let start = 0; parts.length === 0 || start < bytes.length; start += partBytesMax) {
    const kind = (start === 0 ? isFirst : 0) + (start + partBytesMax >= bytes.length ? isLast : 0);
    parts.push(Buffer.concat([Buffer.of(kind, parts.length), bytes.subarray(start, start + partBytesMax)]));
  }
  return parts;
}

/** Joins the parts that one subscription receives. */
export class Parts {
  /** Incomplete messages, by sender and `isDirect`: published and direct messages may arrive interleaved. */
  readonly #begun = new Map<string, Uint8Array[]>();

  /** Takes the next payload. Returns the content after its last part. Drops content of which a part was lost. */
  join({ origin, isDirect, payload }: ReceivedMessage): Buffer | undefined {
    const kind = payload[0];
    if (kind === undefined || kind > isFirst + isLast) return Buffer.from(payload);
    const way = `${origin} ${isDirect}`;
    const before = kind & isFirst ? [] : this.#begun.get(way);
    this.#begun.delete(way);
    if (before === undefined || payload[1] !== before.length) return undefined;
    const parts = [...before, payload.subarray(2)];
    if (kind & isLast) return Buffer.concat(parts);
    if (parts.length * partBytesMax < wholeBytesMax) this.#begun.set(way, parts);
    return undefined;
  }
}

/**
 * Publishes a JSON object or list, or any bytes, of up to 64 MiB. Calls need not await each other. Resolves when
 * another peer has everything. Also resolves if there is no other peer, or if none answers for 5 seconds.
 *
 * @throws as a rejection: RangeError above 64 MiB; the errors of `Peer.publish`
 */
export async function publishWhole(peer: Peer, topic: string, content: string | Uint8Array): Promise<void> {
  await sendInTurn(peer, undefined, topic, partsOf(content));
}

/** Like {@link publishWhole}, but for one peer. Resolves when that peer has everything. */
export async function sendWhole(peer: Peer, to: PeerId, topic: string, content: string | Uint8Array): Promise<void> {
  await sendInTurn(peer, to, topic, partsOf(content));
}

/** Like {@link deliver}, for messages of {@link publishWhole} and {@link sendWhole}. */
export function deliverWhole(peer: Peer, topic: string, read: (content: Buffer) => () => unknown): Subscription {
  const parts = new Parts();
  return deliver(peer, topic, (received) => {
    const content = parts.join(received);
    return content === undefined ? () => {} : read(content);
  });
}
