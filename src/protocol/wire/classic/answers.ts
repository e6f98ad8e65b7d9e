/** Reads the one answer on a connection that this side has opened. Bytes after it are ignored. */

import type { ClassicMessage } from "../../core/classic.ts";
import { type Address, splitAddress } from "../../core/model/address.ts";
import type { Moment } from "./fields.ts";
import { isPlain, isSeparator, isTimestamp, readListElement, skipSeparators, splitFields } from "./fields.ts";
import type { TextRefusal } from "./requests.ts";

/** The answer to a connect request. */
export const connectAccepted = "New Connect Accepted";
/** Beginning of the answer to a liveness request. */
export const replyHead = "Liveness Reply:";

/** An answer, the reason why the text is not one, or `wait` if more bytes are needed. */
export type AnswerReading = ClassicMessage | TextRefusal | "wait";

/** Reads `New Connect Accepted`. The message is returned as soon as its text is complete. */
export function readConnectAccepted(text: string, moment: Moment): AnswerReading {
  const answer = text.slice(skipSeparators(text, 0));
  if (answer.startsWith(connectAccepted)) return { type: "connect-accepted" };
  if (!connectAccepted.startsWith(answer)) return "not-a-message";
  // A classic peer refuses a connect request by closing without a reply. That is valid, but produces no message.
  return moment === "ended" && answer !== "" ? "incomplete" : "wait";
}

/**
 * Reads `Liveness Reply:ts:ip:own-ip`. The last field is unused, so the message is returned as soon as that field's
 * first character has arrived.
 */
export function readLivenessReply(text: string, moment: Moment): AnswerReading {
  const start = skipSeparators(text, 0);
  let end = start;
  while (end < text.length && !isSeparator(text.charCodeAt(end))) end++;
  const answer = text.slice(start, end);
  if (!answer.startsWith(replyHead)) {
    if (end < text.length || !replyHead.startsWith(answer)) return "not-a-message";
    return moment === "ended" && answer !== "" ? "incomplete" : "wait";
  }
  const [, timestamp = "", ip, ownIp = ""] = splitFields(answer, 5).map((field) => field.trimEnd());
  const known = end < text.length ? "ended" : moment;
  if (timestamp !== "" && !isTimestamp(timestamp)) return "not-a-message";
  if (ip === undefined) return known === "ended" ? "incomplete" : "wait";
  if (timestamp === "" || !isPlain(ip)) return "not-a-message";
  if (ownIp === "" && known === "open") return "wait";
  return { type: "liveness-reply", timestamp, ip, ownIp: isPlain(ownIp) ? ownIp : "" };
}

/** Reads `a:p,b:p,…,own:p`. On a quiet connection, the list is complete only if it ends with the asking peer. */
export function readPeerList(text: string, moment: Moment, ownPort: number | undefined): AnswerReading {
  if (moment === "open") return "wait";
  const elements = text.split(/[,\s~\0]+/).filter((element) => element !== "");
  if (elements.length === 0) return moment === "ended" && text !== "" ? "not-a-message" : "wait";
  const last = readListElement(elements.at(-1)!);
  if (moment !== "ended" && !isAsker(last, ownPort)) return "wait";
  const peers = elements.flatMap((element) => readListElement(element) ?? []);
  return peers.length > 0 ? { type: "peer-list", peers } : "not-a-message";
}

function isAsker(last: Address | undefined, ownPort: number | undefined): boolean {
  return last !== undefined && (ownPort === undefined || splitAddress(last).port === ownPort);
}
