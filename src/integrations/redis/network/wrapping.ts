/** Maps a channel to the topic of the same name, or wraps it on a reserved topic if that name can't be used. */
import { isUtf8 } from "node:buffer";
import type { PeerId, ReceivedMessage } from "../../../index.ts";
import { type Binary, bytesOf } from "../resp/binary.ts";
import { argumentMaxBytes } from "../resp/request-parser.ts";
import type { ChannelKind } from "../subscriptions.ts";

/** The prefix of the server's internal topics. */
export const reservedPrefix = "$redis/";

/** A message on these topics holds the length of the channel's name in four bytes, then the name, then the payload. */
const wrappedTopics = { channel: `${reservedPrefix}channel`, shard: `${reservedPrefix}shard` };
/** If name and payload don't fit in one message, these topics carry the name, and the next message the payload. */
const nameTopics = { channel: `${reservedPrefix}channel-name`, shard: `${reservedPrefix}shard-name` };
const payloadTopic = `${reservedPrefix}payload`;
const lengthBytes = 4;
const topicMaxBytes = 255;
const ascii = /^[ -~]*$/;

/** A message as peers carry it. */
export interface Carried {
  readonly topic: string;
  readonly payload: Buffer;
}

/** A message as Redis clients see it. */
export interface ChannelMessage {
  readonly kind: ChannelKind;
  readonly name: Binary;
  readonly payload: Buffer;
}

/** The topic of the same name as a channel. Undefined if the channel must be wrapped. */
export function topicOf(name: Binary): string | undefined {
  if (name === "" || name.length > topicMaxBytes || name === "classic" || name.startsWith(reservedPrefix)) {
    return undefined;
  }
  const bytes = bytesOf(name);
  return isUtf8(bytes) ? bytes.toString("utf8") : undefined;
}

/** The channel of the same name as a topic. */
export function channelOf(topic: string): Binary {
  return ascii.test(topic) ? topic : Buffer.from(topic).toString("latin1");
}

/** The one or two messages that carry a message whose channel has no topic. */
export function wrap(kind: ChannelKind, name: Binary, payload: Binary): Carried[] {
  if (lengthBytes + name.length + payload.length > argumentMaxBytes) {
    return [
      { topic: nameTopics[kind], payload: bytesOf(name) },
      { topic: payloadTopic, payload: bytesOf(payload) },
    ];
  }
  const wrapped = Buffer.allocUnsafe(lengthBytes + name.length + payload.length);
  wrapped.writeUInt32BE(name.length);
  wrapped.write(name, lengthBytes, "latin1");
  wrapped.write(payload, lengthBytes + name.length, "latin1");
  return [{ topic: wrappedTopics[kind], payload: wrapped }];
}

/** Finds the channels of the messages that a peer receives. */
export class Unwrapper {
  /** Names whose payloads are still to come, by publisher. */
  readonly #names = new Map<PeerId, Omit<ChannelMessage, "payload">>();

  /**
   * Returns a message's channel and payload. Undefined for a name whose payload follows in the next message, and for
   * messages on reserved topics that {@link wrap} did not create.
   */
  unwrap({ origin, topic, payload }: ReceivedMessage): ChannelMessage | undefined {
    if (!topic.startsWith(reservedPrefix)) {
      return { kind: "channel", name: channelOf(topic), payload };
    }
    const kind = topic.includes("shard") ? "shard" : "channel";
    if (topic === wrappedTopics[kind] && payload.length >= lengthBytes) {
      const end = lengthBytes + payload.readUInt32BE();
      if (end > payload.length) return undefined;
      return { kind, name: payload.toString("latin1", lengthBytes, end), payload: payload.subarray(end) };
    }
    const named = this.#names.get(origin);
    this.forget(origin);
    if (topic === nameTopics[kind]) this.#names.set(origin, { kind, name: payload.toString("latin1") });
    return topic === payloadTopic && named !== undefined ? { ...named, payload } : undefined;
  }

  /** Drops a publisher's pending name, because the message with its payload will not arrive. */
  forget(origin: PeerId): void {
    this.#names.delete(origin);
  }
}
