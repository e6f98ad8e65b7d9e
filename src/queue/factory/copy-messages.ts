/**
 * The messages by which factories pass closed files to each other. They don't use the queue's own protocol, because a
 * replica can be made the leader at any moment, and a dormant copy must never serve.
 *
 * Specification: docs/internals/protocol/formats.md, "Factories".
 */
import type { ExtensionHooks } from "../../api/extension.js";
import type { CopySummary } from "../file/closed-file.js";

/** The timeout of one request, and of the wait for the next part of a file. */
export const copyStepMs = 10_000;

/** One factory of a peer, which may have several. */
export interface FactoryAddress {
  readonly id: string;
  readonly number: number;
}

/**
 * Why a copy is offered:
 *
 * - `drain`: its factory leaves.
 * - `fetch`: the receiver has asked for it.
 * - `check`: only to learn whether it is obsolete.
 */
export type OfferReason = "drain" | "fetch" | "check";

/** What only the sender knows about its file. */
export interface CopyOrigin {
  readonly isDormant: boolean;
  /** See `stale-copies.ts`. */
  readonly mayBeStale: boolean;
}

/** A request to a factory. `send` asks it to offer its dormant copy to the caller's factory `to`. */
export type CopyRequest = { readonly queue: string } & (
  | ({ readonly op: "offer"; readonly reason: OfferReason; readonly size: number } & CopySummary & CopyOrigin)
  | { readonly op: "part"; readonly offset: number }
  | { readonly op: "send"; readonly reason: OfferReason; readonly to: number }
);

/**
 * - `more`: the receiver waits for the next part, of at most `partBytes`.
 * - `kept`: it has all that the copy has.
 * - `obsolete`: the queue has moved on or was obliterated, so the copy is of no further use. `erasedAt` is the time
 *   of the last obliteration that the receiver knows of.
 * - `busy`: it is opening or closing its own file. The offer may be repeated.
 * - `leaving`: it drains too.
 * - `refused`: it can't take the copy. `why` continues "the process at that address …".
 */
export type CopyReply =
  | { readonly outcome: "more"; readonly partBytes: number }
  | { readonly outcome: "obsolete"; readonly erasedAt?: number | undefined }
  | { readonly outcome: "kept" | "busy" | "leaving" }
  | { readonly outcome: "refused"; readonly why: string };

/** Stands for a reply that has not come. */
export const noAnswer = { outcome: "refused", why: "has not answered in time" } as const;

const topicOf = (number: number): string => `\u0001hearsay/factory/${number}`;

function encode(head: object, bytes: Uint8Array = new Uint8Array(0)): Buffer {
  return Buffer.concat([Buffer.from(`${JSON.stringify(head)}\n`), bytes]);
}

/** Undefined if the payload is not a line of JSON. */
function decode<Head>(payload: Buffer): { head: Head; bytes: Buffer } | undefined {
  const end = payload.indexOf("\n");
  try {
    return { head: Object(JSON.parse(payload.toString("utf8", 0, end))), bytes: payload.subarray(end + 1) };
  } catch {
    return undefined;
  }
}

/** Sends a request, and the bytes of a `part`. */
export async function askFactory(
  hooks: ExtensionHooks,
  to: FactoryAddress,
  request: CopyRequest,
  timeoutMs: number,
  bytes?: Uint8Array,
): Promise<CopyReply> {
  if (timeoutMs <= 0) return noAnswer;
  const answer = await hooks.ask(to.id, topicOf(to.number), encode(request, bytes), Math.ceil(timeoutMs));
  return (answer && decode<CopyReply>(answer)?.head) ?? noAnswer;
}

/** Answers the requests to one factory of this peer. An error of `respond` becomes a refusal. */
export function answerFactories(
  hooks: ExtensionHooks,
  number: number,
  respond: (request: CopyRequest, from: string, bytes: Buffer) => Promise<CopyReply>,
): void {
  hooks.answer(topicOf(number), async ({ payload, origin }) => {
    const message = decode<CopyRequest>(payload);
    try {
      if (typeof message?.head.queue !== "string") throw new Error("the request is malformed");
      // The payload's memory is reused, and a part is written only later.
      return encode(await respond(message.head, origin, Buffer.from(message.bytes)));
    } catch (error) {
      return encode({ outcome: "refused", why: `cannot store it: ${(error as Error).message}` } satisfies CopyReply);
    }
  });
}
