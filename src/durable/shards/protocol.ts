/** The names and messages that processes exchange about shards. Specification: docs/internals/protocol/shards.md. */
import { Buffer } from "node:buffer";
import type { InboundCall, Question } from "../../peer/api/calls/inbound-call.ts";
import { AnswerError, HearsayError, type HearsayErrorCode } from "../../peer/api/errors.ts";
import type { PeerState } from "../../protocol/core/model/record.ts";
import type { ShardQuestion } from "./types.ts";

/** Limit for `count`. It keeps the list of a host's shards within one value of a presence list. */
export const countMax = 4_096;
const keyMaxLength = 1_024;

/** Marks the reply to a call that has not started. Its value is the reason. */
export const refusedHeader = "hearsay-refused";

const failurePrefix = "hearsay-";

/** What a host throws for a failure that is not the handler's, so that the caller rejects with this code. */
export function callFailure(code: HearsayErrorCode, message: string): AnswerError {
  return new AnswerError(failurePrefix + code, message);
}

/** The failure of a call whose signal has fired. A caller that was wrongly declared dead still waits for it. */
export function givenUp(): AnswerError {
  return callFailure("gone", "the host has given the call up, because it took the caller for gone");
}

/** Restores the code of a {@link callFailure}. Other errors stay as they are. */
export function readFailure(error: HearsayError): HearsayError {
  const code = error.detail?.code;
  if (!code?.startsWith(failurePrefix)) return error;
  return new HearsayError(code.slice(failurePrefix.length) as HearsayErrorCode, error.message);
}

/** The topic of calls, and the presence list that shows where the shards are. */
export function publicName(name: string): string {
  return `hearsay/shards/${name}`;
}

/** The topic of the requests between hosts, and the presence list of the hosts. */
export function internalName(name: string): string {
  return `\u0001${publicName(name)}`;
}

/** Names one process. A peer with a stored identity keeps its id when it restarts. */
export function processOf({ id, epoch }: Pick<PeerState, "id" | "epoch">): string {
  return `${id}/${epoch}`;
}

/** A request between hosts. */
export type Control =
  { readonly type: "survey" | "ping" } | { readonly type: "discard"; readonly shards: readonly number[] };

/** The messages with which a host refuses a request. Unlike other failures, they prove that it has had no effect. */
export const refusals = {
  unknownHost: "the sender is not known to be alive",
  unknownRequest: "this request is not known",
  lapsed: "the lease of this host has lapsed",
} as const;

/** What a host can tell about the leases of hosts that are cut off. */
export interface Memory {
  /** Whether a lease may be older than this host, and so rest on the answer of a host that it has replaced. */
  readonly isNew: boolean;
  /** Whether a former contact is listed as dead. It may only be cut off. */
  readonly hasDeadContact: boolean;
}

/** A host's reply to a survey. */
export interface Holdings extends Memory {
  readonly count: number;
  /** The processes that must answer the survey too. */
  readonly contacts: readonly string[];
  readonly claimed: readonly number[];
  readonly running: readonly number[];
  /** Nothing reads this any more, but a survey of release 2.0 fails without it. */
  readonly parked: readonly [];
}

/** A key that UTF-8 would change could hash to one shard at the caller, and to another at the host. */
const unsendable = /[\0\p{Surrogate}]/u;

/** @throws HearsayError `bad-option` for a key that can't be sent */
export function checkKey(key: string): void {
  if (typeof key !== "string") throw new HearsayError("bad-option", `the key must be a string, not ${typeof key}`);
  if (key.length > keyMaxLength) {
    throw new HearsayError("bad-option", `the key has ${key.length} characters, and the limit is ${keyMaxLength}`);
  }
  if (unsendable.test(key)) throw new HearsayError("bad-option", "the key contains U+0000 or an unpaired surrogate");
}

/** Test runners' sandboxes have their own `Uint8Array`, so `instanceof` alone would reject a `Buffer` there. */
function isBytes(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array || Object.prototype.toString.call(value) === "[object Uint8Array]";
}

/**
 * Puts the key in front of a call's payload. A header would be simpler, but costs a good part of a request.
 *
 * @throws HearsayError `bad-payload`
 */
export function writeCall(key: string, payload: Uint8Array | string): Uint8Array | string {
  if (typeof payload === "string") return `${key}\0${payload}`;
  if (!isBytes(payload))
    throw new HearsayError("bad-payload", "a payload must be a Uint8Array, a string or json(value)");
  const start = Buffer.byteLength(key) + 1;
  const call = Buffer.allocUnsafe(start + payload.length);
  // Most keys are short and ASCII, and a loop copies those faster than a call of native code.
  if (start > key.length + 1) call.write(key);
  else for (let index = 0; index < key.length; index++) call[index] = key.charCodeAt(index);
  call[start - 1] = 0;
  call.set(payload, start);
  return call;
}

/** Moves the key of a call from its payload to the property `key`. */
export function readCall(question: Question): ShardQuestion {
  const { payload } = question;
  const end = payload.indexOf(0);
  if (end < 0) throw new Error("this topic takes only the calls of hearsay/shards");
  const call: { key?: string; payload: Uint8Array } = question;
  call.key = payload.toString("utf8", 0, end);
  call.payload = payload.subarray(end + 1);
  return question as ShardQuestion;
}

/** The peer's own side of a call, which applications don't see. */
export function inbound(question: Question): InboundCall {
  return question as InboundCall;
}
