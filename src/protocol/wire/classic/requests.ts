/**
 * Reads what arrives on a connection that others have opened: gossip, requests, reports and registrations.
 *
 * The texts have no frames and no end marks. A message ends at the next message, at a separator, or where no more bytes
 * come. So its end may stay undecided until the connection is quiet or closed. Three kinds begin with a fixed head, and
 * end at the next head, the next gossip, or a separator. For the others, see `endOfGossip`, `splitRegistrations` and
 * `portless-gossip.ts`.
 */

import type { ClassicMessage } from "../../core/classic.ts";
import { type Address, canonicalIp } from "../../core/model/address.ts";
import { readReport } from "./death-reports.ts";
import {
  deathMark,
  gossipMark,
  heads,
  isIpOrName,
  isPlain,
  isSeparator,
  isTimestamp,
  livenessHead,
  looksLikePort,
  type Moment,
  maxClassicMessageBytes,
  readAddress,
  skipSeparators,
  splitFields,
  stripSeparators,
} from "./fields.ts";
import { readPortlessGossip } from "./portless-gossip.ts";
import { utf8Length } from "./utf8.ts";

/** The result of reading a string. */
export interface TextReading {
  readonly messages: ClassicMessage[];
  /** The number of characters that were parsed, and can be discarded. */
  readonly consumed: number;
  /** Why reading has stopped. */
  readonly refusal?: TextRefusal;
}

/** Why a string is not a message. */
export type TextRefusal = "not-a-message" | "ambiguous" | "incomplete" | "too-long";

/** The context that affects how a string is parsed. */
export interface RequestsContext {
  readonly moment: Moment;
  /** Source of the connection. Decides how registrations without a separator are split. */
  readonly remoteIp: string;
  /**
   * True if the connection has carried no message yet. A gossip that is the connection's only message keeps its
   * trailing separators.
   */
  readonly first: boolean;
}

/** Reads all messages whose end is already known. */
export function readRequests(text: string, context: RequestsContext): TextReading {
  const messages: ClassicMessage[] = [];
  let at = 0;
  for (;;) {
    at = skipSeparators(text, at);
    if (at === text.length) return { messages, consumed: at };
    const alone = context.first && messages.length === 0;
    const step = readOne(text.slice(at), alone, context);
    if (step === "wait") return { messages, consumed: at };
    if (typeof step === "string") return { messages, consumed: at, refusal: step };
    for (const message of step.messages) messages.push(message);
    at += step.length;
  }
}

type Step = { messages: ClassicMessage[]; length: number } | "wait" | TextRefusal;

function readOne(text: string, alone: boolean, context: RequestsContext): Step {
  const gossip = readGossipHeader(text);
  if (gossip !== undefined) return readGossip(text, gossip, alone, context.moment);
  const portless = readPortlessGossip(text, context.moment);
  if (portless === "wait") return portless;
  if (portless !== undefined) {
    const { gossip, length } = portless;
    return utf8Length(gossip.text) > maxClassicMessageBytes ? "too-long" : { messages: [gossip], length };
  }
  const head = heads.find((candidate) => text.startsWith(candidate));
  const end = endOf(text, head?.length ?? 1);
  const own = text.slice(0, end);
  const read = head !== undefined || own.startsWith(deathMark) ? readHeaded : readRegistrations;
  if (end === text.length) return read(own, context.moment, context.remoteIp);
  const step = read(own, "ended", context.remoteIp);
  return step === "incomplete" ? "not-a-message" : step;
}

// ── Gossip ──────────────────────────────────────────────────────────────────────────────────────────────────────────

interface GossipHeader {
  readonly timestamp: string;
  readonly origin: Address;
  /** Index of the fourth field. */
  readonly bodyAt: number;
}

function readGossipHeader(text: string): GossipHeader | undefined {
  const [timestamp, ip, port, rest] = splitFields(text, 4);
  if (rest === undefined || !rest.startsWith(gossipMark) || !isTimestamp(timestamp!)) return undefined;
  const origin = readAddress(ip!, port!);
  return origin && { timestamp: timestamp!, origin, bodyAt: text.length - rest.length };
}

function readGossip(text: string, header: GossipHeader, alone: boolean, moment: Moment): Step {
  const next = endOfGossip(text, header.bodyAt);
  if (next === undefined && moment === "open") return "wait";
  const length = next ?? text.length;
  const whole = next === undefined && alone ? text : stripSeparators(text.slice(0, length));
  const body = whole.slice(header.bodyAt);
  // No program writes a gossip without a number or a body: the rest is still on its way.
  if (next === undefined && moment !== "ended" && stripSeparators(body) === gossipMark) return "wait";
  const { timestamp, origin } = header;
  return { messages: [{ type: "gossip", text: whole, timestamp, origin, body }], length };
}

/**
 * Finds the end of a gossip. Its body can be any text, so it ends only where another gossip begins with
 * `ts:ip:port:GOSSIP`. A timestamp has ten digits of seconds (the years 2001–2286), so in `GOSSIP11731234567.8:…` the
 * last ten digits are the next timestamp. A numbered gossip (`GOSSIP7`) also ends at a fixed head, and at a gossip
 * without a port. Text that a person typed does not: typing `Dead Node:…` must not report a death.
 */
function endOfGossip(text: string, bodyAt: number): number | undefined {
  let afterNumber = bodyAt + gossipMark.length;
  while (isDigit(text.charCodeAt(afterNumber))) afterNumber++;
  while (isSeparator(text.charCodeAt(afterNumber))) afterNumber++;
  if (heads.some((head) => text.startsWith(head, afterNumber))) return afterNumber;
  const portless = numberBeforePortless.exec(text.slice(bodyAt));
  return portless !== null && isIpOrName(portless[1]!) ? bodyAt + portless[0].length : nextGossip(text, bodyAt);
}

/** A gossip's number and separators, if `ts:ip:` follows. Without a separator, the timestamp has ten digits. */
const numberBeforePortless =
  /^GOSSIP(?:\d*[\0\n\r~]+(?=\d{10})|\d*?(?=\d{10}[.:]))(?=\d+(?:\.\d*)?:(\[[^\]]*\]|[^:[\]]+):)/;

/** Index of the next gossip from `from` on. Looks for `:GOSSIP`, and reads backwards from there. */
function nextGossip(text: string, from: number): number | undefined {
  for (let mark = text.indexOf(`:${gossipMark}`, from); mark >= 0; mark = text.indexOf(`:${gossipMark}`, mark + 1)) {
    const start = gossipStart(text, mark);
    if (start !== undefined && start >= from) return start;
  }
  return undefined;
}

function gossipStart(text: string, mark: number): number | undefined {
  let portAt = mark;
  while (isDigit(text.charCodeAt(portAt - 1)) && mark - portAt <= 5) portAt--;
  const ipAt = ipStart(text, portAt - 1);
  if (ipAt === undefined || text[ipAt - 1] !== ":") return undefined;
  if (readAddress(text.slice(ipAt, portAt - 1), text.slice(portAt, mark)) === undefined) return undefined;
  const timestampEnd = ipAt - 1;
  const digitsAt = runOfDigits(text, timestampEnd);
  if (text[digitsAt - 1] === ".") {
    const wholeAt = runOfDigits(text, digitsAt - 1);
    if (digitsAt - 1 - wholeAt >= 10) return digitsAt - 1 - 10;
  }
  return timestampEnd - digitsAt >= 10 ? timestampEnd - 10 : undefined;
}

/** Index of the IP field that ends at this colon; undefined if there is none. */
function ipStart(text: string, colon: number): number | undefined {
  if (colon < 1 || text[colon] !== ":") return undefined;
  if (text[colon - 1] === "]") {
    const open = text.lastIndexOf("[", colon);
    return open >= 0 && colon - open < 64 ? open : undefined;
  }
  const before = text.lastIndexOf(":", colon - 1);
  return before >= 0 && colon - before <= 256 ? before + 1 : undefined;
}

/** Index of the first of the digits that end here. Looks no further than the length of a timestamp. */
function runOfDigits(text: string, end: number): number {
  let start = end;
  while (isDigit(text.charCodeAt(start - 1)) && end - start < 64) start--;
  return start;
}

function isDigit(code: number): boolean {
  return code >= 48 && code <= 57;
}

// ── Messages with a fixed head ──────────────────────────────────────────────────────────────────────────────────────

/** Index where the first message ends: at a separator, the next head, the next gossip, or the end of the text. */
function endOf(text: string, from: number): number {
  let end = nextGossip(text, from) ?? text.length;
  for (const head of heads) {
    const at = text.indexOf(head, from);
    if (at >= 0 && at < end) end = at;
  }
  for (let at = from; at < end; at++) if (isSeparator(text.charCodeAt(at))) end = at;
  return end;
}

function readHeaded(text: string, moment: Moment): Step {
  if (moment === "open") return "wait";
  const outcome = parseHeaded(text);
  if (typeof outcome !== "string") return { messages: [outcome], length: text.length };
  // The message may be cut in two, or the first half of the next one may follow it.
  return moment === "ended" ? outcome : "wait";
}

function parseHeaded(text: string): ClassicMessage | TextRefusal {
  const [, first = "", second = ""] = splitFields(text, 4).map((field) => field.trimEnd());
  if (text.startsWith(livenessHead)) {
    if (first === "") return "incomplete";
    if (!isTimestamp(first) || !isPlain(second)) return "not-a-message";
    return { type: "liveness-request", timestamp: first, ip: second };
  }
  if (second === "") return "incomplete";
  if (text.startsWith(deathMark)) return readReport(text);
  const from = readAddress(first, second);
  return from === undefined ? "not-a-message" : { type: "connect-request", from };
}

// ── Registrations ───────────────────────────────────────────────────────────────────────────────────────────────────

function readRegistrations(text: string, moment: Moment, remoteIp: string): Step {
  if (moment !== "ended" && !couldBegin(text)) return "not-a-message";
  if (moment === "open") return "wait";
  const addresses = splitRegistrations(text, remoteIp);
  if (addresses === "ambiguous") return "ambiguous";
  if (addresses !== undefined) {
    return { messages: addresses.map((address) => ({ type: "registration", address })), length: text.length };
  }
  if (moment !== "ended") return "wait";
  const wholeButWrong = /:\d+$/.test(text.slice(-8)) && !isTimestamp(splitFields(text, 2)[0]!);
  return couldBegin(text) && !wholeButWrong ? "incomplete" : "not-a-message";
}

/**
 * Whether this text, which has no complete head, could be the beginning of a message. The check is approximate. It
 * rejects an HTTP request at its first space, but accepts a registration that is followed by part of another message.
 */
function couldBegin(text: string): boolean {
  if (heads.some((head) => head.startsWith(text))) return true;
  const fields = splitFields(text, 5);
  const [first, second, third, fourth] = fields;
  if (second === undefined) return text.trimEnd().length <= 255 && /^(?:[\w.-]+|\[[\da-fA-F:.]*\]?)\s*$/.test(text);
  if (!isTimestamp(first!)) return isIpOrName(first!.trimEnd()) && (second === "" || /^[1-9]/.test(second));
  // Only a gossip begins with a timestamp, and no other message can come between that and `GOSSIP`.
  if (third === undefined) return second.length <= 255 && /^(?:[\w.-]*|\[[\da-fA-F:.]*\]?)$/.test(second);
  if (!isIpOrName(second)) return false;
  if (fourth === undefined) return third === "" || looksLikePort(third);
  return readAddress(second, third) !== undefined && gossipMark.startsWith(fourth) && fields.length === 4;
}

/**
 * Splits registrations that have no separator, which can be ambiguous: `127.0.0.1:5001127.0.0.1:5002` is 5001 and
 * 127.0.0.1, or 50011 and 27.0.0.1. If exactly one split makes every IP the connection's source or a wildcard, that
 * split is used. Otherwise the text is accepted only if it has a single valid split. Pieces between colons are split
 * one by one, not in all combinations.
 */
function splitRegistrations(text: string, remoteIp: string): Address[] | "ambiguous" | undefined {
  const [firstIp, ...pieces] = splitFields(text, text.length + 1).map((piece) => piece.trimEnd());
  // Fields after the first piece that is exactly a port are ignored.
  const last = pieces.findIndex(looksLikePort);
  if (last < 0 || !isIpOrName(firstIp!)) return undefined;
  const cuts = pieces.slice(0, last).map(cutsAfterPort);
  const source = canonicalIp(remoteIp.replace(/%.*$/, ""));
  const isSource = (ip: string) => ["0.0.0.0", "::", source].includes(canonicalIp(ip));
  const cutsAtSource = cuts.map((options) => options.filter(({ nextIp }) => isSource(nextIp)));
  const onlyOne = (options: Cut[]) => options.length === 1;
  const chosen = isSource(firstIp!) && cutsAtSource.every(onlyOne) ? cutsAtSource : cuts;
  if (chosen.some((options) => options.length === 0)) return undefined;
  if (!chosen.every(onlyOne)) return "ambiguous";
  const ips = [firstIp!, ...chosen.map(([cut]) => cut!.nextIp)];
  const ports = [...chosen.map(([cut]) => cut!.port), pieces[last]!];
  const addresses = ips.flatMap((ip, index) => readAddress(ip, ports[index]!) ?? []);
  return addresses.length === ips.length ? addresses : undefined;
}

/** A port at the beginning of a piece, and the IP of the next registration after it. */
interface Cut {
  readonly port: string;
  readonly nextIp: string;
}

function cutsAfterPort(piece: string): Cut[] {
  const cuts = [1, 2, 3, 4, 5].map((length) => ({ port: piece.slice(0, length), nextIp: piece.slice(length) }));
  return cuts.filter(({ port, nextIp }) => readAddress(nextIp, port) !== undefined);
}
