/** Checks topics, and compares them with those that subscribers want. */
import { HearsayError } from "../errors.ts";

/** Maximum length of a topic, in bytes of UTF-8. */
export const topicBytesMax = 255;

/** The topic of the requests with which peers coordinate calls. Never routed to the application's responders. */
export const controlTopic = "hearsay/calls";

const plainTopic = /^[\x20-\x7e]{1,255}$/;
const halfPair = /\p{Surrogate}/u;

/**
 * Checks that a topic can be sent. Names and keys of maps have the same rules.
 *
 * @throws HearsayError `bad-topic` unless it is a string of 1 to 255 bytes of UTF-8. Half a surrogate pair is refused,
 *   too: it would arrive as another topic
 */
export function checkTopic(topic: string, what: "topic" | "key" | "name" = "topic"): void {
  if (typeof topic !== "string")
    throw badTopic(`a ${what} must be a string, not ${topic === null ? "null" : typeof topic}`);
  if (plainTopic.test(topic)) return;
  if (topic === "") throw badTopic(`a ${what} needs at least one character`);
  if (halfPair.test(topic)) throw badTopic(`the ${what} contains an unpaired surrogate`);
  const bytes = new TextEncoder().encode(topic).length;
  if (bytes > topicBytesMax)
    throw badTopic(`the ${what} has ${bytes} bytes of UTF-8, and the limit is ${topicBytesMax}`);
}

/** Whether a subscription is for several topics, such as `config/*`, or for all. */
export function isBroad(wanted: string | undefined): boolean {
  return wanted === undefined || wanted.endsWith("*");
}

/** Whether a subscription to `wanted` gets messages on this topic. Undefined: all topics are wanted. */
export function isWantedTopic(wanted: string | undefined, topic: string): boolean {
  if (wanted === undefined || wanted === topic) return true;
  return isBroad(wanted) && topic.startsWith(wanted.slice(0, -1));
}

function badTopic(message: string): HearsayError {
  return new HearsayError("bad-topic", message);
}

/** Whether a topic or map belongs to Hearsay's own protocols. An application's `*` does not match it. */
export function isInternal(name: string): boolean {
  return name.startsWith("\u0001hearsay/");
}

/** Selects peers by the topics that they handle. A peer must meet all of the given conditions, and none may be `undefined`. */
export interface Abilities {
  /** The peer has a subscription or listener that gets messages on this topic. Default: any peer. */
  readonly subscribes?: string;
  /** The peer has a responder for this topic, and is not draining. Default: any peer. */
  readonly answers?: string;
  /** The peer has a worker for this topic, and is not draining. Default: any peer. */
  readonly works?: string;
}
