/**
 * Reads gossip as descriptions of the protocol give it: `ts:ip:Msg#`.
 *
 * The original peer drops a connection that carries only three fields. So the text is completed to
 * `ts:ip:9:GOSSIP…` as it is read. The result depends on the text alone, so peers that complete it independently
 * recognize each other's copies.
 */

import { type Gossip, unknownPort } from "../../core/classic.ts";
import {
  gossipMark,
  heads,
  isTimestamp,
  looksLikePort,
  type Moment,
  readAddress,
  splitFields,
  stripSeparators,
} from "./fields.ts";

/** A completed gossip, and the number of characters that it was read from. */
export interface PortlessGossip {
  readonly gossip: Gossip;
  readonly length: number;
}

/** Reads the gossip at the beginning of the text. Undefined if no such gossip begins there. */
export function readPortlessGossip(text: string, moment: Moment): PortlessGossip | "wait" | undefined {
  const [timestamp, ip, rest] = splitFields(text, 3);
  const origin = rest !== undefined && isTimestamp(timestamp!) ? readAddress(ip!, String(unknownPort)) : undefined;
  if (rest === undefined || origin === undefined) return undefined;
  const stop = rest.search(/[:\0\r\n]/);
  // A number may be the port of a full gossip whose fourth field is still on its way.
  if (stop < 0 && (moment === "open" || (moment === "quiet" && looksLikePort(rest)))) return "wait";
  const end = stop < 0 ? rest.length : rest[stop] === ":" ? nextMessage(rest.slice(0, stop), timestamp!) : stop;
  const written = stripSeparators(rest.slice(0, end ?? 0)).trim();
  if (end === undefined || written === "") return undefined;
  const body = written.startsWith(gossipMark) ? written : `${gossipMark}${/^\d+$/.test(written) ? "" : " "}${written}`;
  const full = `${timestamp}:${ip}:${unknownPort}:${body}`;
  return {
    gossip: { type: "gossip", text: full, timestamp: timestamp!, origin, body },
    length: text.length - rest.length + end,
  };
}

/**
 * Where the next message begins in a third field that ends at a colon. Such a field is a message's number or text,
 * followed by a fixed head, or by a timestamp with as many digits as this message's. Undefined for any other field.
 */
function nextMessage(field: string, timestamp: string): number | undefined {
  const head = heads.find((candidate) => `${field}:`.endsWith(candidate));
  if (head !== undefined) return field.length + 1 - head.length;
  const digits = Math.max(10, timestamp.split(".")[0]!.length);
  const dot = field.lastIndexOf(".");
  const ends = dot >= 0 ? [dot, field.length] : [field.length];
  return ends
    .map((end) => end - digits)
    .find((start) => start >= 0 && isTimestamp(field.slice(start)) && /^\d{10}/.test(field.slice(start)));
}
