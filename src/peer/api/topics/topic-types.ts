/**
 * The types of payloads by topic, for `createPeer<Topics>()`. They exist only for the compiler: nothing is checked when
 * a message arrives.
 */
import type { Json } from "../messages/payload.ts";

declare const exchange: unique symbol;

/** In a list of topics: a topic for requests or jobs, with the types of the request and of its answer. */
export interface Exchange<Asked, Answered = undefined> {
  readonly [exchange]: readonly [Asked, Answered];
}

/** Every topic, with any payload. It is `any`, so that a peer with typed topics also counts as a plain `Peer`. */
// biome-ignore lint/suspicious/noExplicitAny: see above.
export type AnyTopics = any;

/** The names in a list of topics. */
export type TopicOf<Topics> = keyof Topics & string;

/** The value of a message, request or job on a topic. */
export type ValueOf<Entry> = unknown extends Entry
  ? unknown
  : [Entry] extends [Exchange<infer Asked, unknown>]
    ? Asked
    : Entry;

/** The value of an answer on a topic. */
export type AnswerOf<Entry> = unknown extends Entry
  ? unknown
  : [Entry] extends [Exchange<unknown, infer Answered>]
    ? Answered
    : unknown;

/**
 * The payload type for a value: text for `string`, bytes for `Uint8Array`, nothing for `undefined`, otherwise
 * `json(value)`.
 */
export type PayloadOf<Value> = unknown extends Value
  ? Uint8Array | string
  : [Value] extends [Uint8Array]
    ? Uint8Array
    : [Value] extends [undefined]
      ? ""
      : [Value] extends [string]
        ? Value
        : Json<Value>;

/** The arguments after a topic. The payload may be left out only if it may be empty. */
export type PayloadAnd<Value, Options> =
  "" extends PayloadOf<Value>
    ? [payload?: PayloadOf<Value> | undefined, options?: Options | undefined]
    : [payload: PayloadOf<Value>, options?: Options | undefined];

/**
 * The type of the messages on a topic, or `unknown` for a pattern.
 *
 * The compiler defers a condition on a generic `Name`, and then accepts no value for the type. Testing `Topics` first
 * avoids that for peers without typed topics.
 */
export type ReadValue<Topics, Name> = unknown extends Topics
  ? unknown
  : Name extends keyof Topics
    ? ValueOf<Topics[Name]>
    : unknown;

/** The type of the answers on a topic, or `unknown` for a pattern. */
export type AnsweredValue<Topics, Name> = unknown extends Topics
  ? unknown
  : Name extends keyof Topics
    ? AnswerOf<Topics[Name]>
    : unknown;

/** A topic of the list, or a pattern. */
export type TopicOrPattern<Topics> = TopicOf<Topics> | `${string}${"*" | "?" | "["}${string}`;
