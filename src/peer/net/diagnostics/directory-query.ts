/** Asks a running peer or seed for its member list, without joining the network. */

import { randomBytes } from "node:crypto";
import { connect } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import type { TLSSocket } from "node:tls";
import { helloOf } from "../../../protocol/core/links/hello.ts";
import { type Address, splitAddress } from "../../../protocol/core/model/address.ts";
import { type PeerId, parsePeerId } from "../../../protocol/core/model/identity.ts";
import {
  type DirectoryEntry,
  type DirectoryPage,
  entryKey,
  type Hello,
  type Message,
  seedCapability,
} from "../../../protocol/core/model/message.ts";
import { distrustNotice, encodeNative, NativeReader, nativePreamble } from "../../../protocol/wire/native.ts";
import { HearsayError } from "../../api/errors.ts";
import { abortable } from "../../api/scheduling/waiting.ts";
import { sharedLookup } from "../addresses/shared-lookup.ts";
import { downReasonOf } from "../addresses/socket-address.ts";
import { endWith } from "../connections/end-with.ts";
import { toolAddress } from "../connections/outdated-peers.ts";
import { now } from "../platform/clock.ts";
import { distrustText, type Proof, type Security } from "../security/security.ts";

/** The address to ask, and how. */
export interface DirectoryQuery {
  readonly address: Address;
  readonly network: string;
  /** Timeout for the whole query, from the dial to the last page. */
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
  /** Encrypts the connection. Default: plain text. */
  readonly security?: Security | undefined;
  /** Reads one page only: the entries after this key. Default: all pages. */
  readonly pageAfter?: string | undefined;
}

/** The answer to a {@link DirectoryQuery}. */
export interface DirectoryAnswer {
  /** Whether a seed answered. A seed knows which peers are registered, but not their tags and round trips. */
  readonly isSeed: boolean;
  /** The peer or seed that answered. A peer is in its own member list, too. */
  readonly asked: PeerId;
  /** The entries in ascending order of ids. Classic peers have no id, and come last. */
  readonly entries: readonly DirectoryEntry[];
}

/** Limit of entries: as many as a seed may have registered. */
const entriesMax = 250_000;
/** Backoff after the other side has rate limited the query. */
const busyMs = 250;
/** The longest key that a request can carry, which is the wire format's limit for strings. */
const keyMaxBytes = 255;
/** OpenSSL's errors for an answer that is no TLS record. A peer without a secret sends one, which is an alert. */
const notTls = new Set<string | undefined>(["ERR_SSL_WRONG_VERSION_NUMBER", "ERR_SSL_PACKET_LENGTH_TOO_LONG"]);

/**
 * Reads the whole member list.
 *
 * @throws HearsayError `wrong-network`; `wrong-secret`; `timeout` if the answer did not come completely in time;
 *   `alone` if no peer or seed answers there; `aborted`
 */
export async function queryDirectory(query: DirectoryQuery): Promise<DirectoryAnswer> {
  const deadline = now() + query.timeoutMs;
  const entries: DirectoryEntry[] = [];
  for (;;) {
    const before = entries.length;
    const { isComplete, ...answer } = await readPages(query, Math.max(1, deadline - now()), entries);
    if (isComplete || entries.length >= entriesMax) return { ...answer, entries };
    // The other side limits how long one connection may query it. Reconnect, and continue after the last entry.
    if (entries.length > before) continue;
    if (entries.length === 0) throw new HearsayError("timeout", `${query.address} hung up without an answer`);
    // No progress means that the other side's rate limit, which all clients share, is exhausted.
    await pause(busyMs, undefined, query.signal === undefined ? {} : { signal: query.signal }).catch(() => {});
  }
}

function readPages(
  query: DirectoryQuery,
  timeoutMs: number,
  entries: DirectoryEntry[],
): Promise<Omit<DirectoryAnswer, "entries"> & { readonly isComplete: boolean }> {
  const { address, network, signal, security, pageAfter } = query;
  const { ip, port } = splitAddress(address);
  const reader = new NativeReader();
  let theirs: Hello | undefined;
  let isSettled = false;
  return abortable(signal, ({ resolve, reject }) => {
    const to = { host: ip, port, lookup: sharedLookup(port), noDelay: true };
    const fingerprints = security?.fingerprints ?? [];
    const socket = security?.dial(to) ?? connect(to);
    let isDistrusted = false;
    const settle = (error?: Error, isComplete = false) => {
      isDistrusted = error instanceof HearsayError && error.code === "wrong-secret";
      if (error !== undefined || theirs === undefined) reject(error ?? wrongProtocol(address));
      else resolve({ isSeed: (theirs.capabilities & seedCapability) !== 0, asked: theirs.self.id, isComplete });
    };
    const timer = setTimeout(() => {
      const what =
        entries.length === 0 ? "does not answer" : `has sent ${entries.length} peers so far, and takes too long`;
      settle(new HearsayError("timeout", `${address} ${what}`));
    }, timeoutMs);
    const ask = () => {
      const last = entries.at(-1);
      const after = last === undefined ? (pageAfter ?? "") : entryKey(last);
      socket.write(encodeNative({ type: "directory-request", after }));
    };
    let proof: Proof | undefined;
    const onMessage = (message: Message) => {
      if (isSettled) return;
      if (message.type === "hello" && theirs === undefined) {
        if (proof?.confirms(message) === false) return settle(distrusted(query));
        theirs = message;
        if (message.network === network) ask();
        else settle(wrongNetwork(address, message.network, network));
      } else if (message.type === "directory-page" && theirs !== undefined) {
        if (!isNext(entries, message)) settle(new HearsayError("alone", `${address} sends invalid answers`));
        else {
          for (const entry of message.entries) entries.push(entry);
          if (message.isLast || pageAfter !== undefined || entries.length >= entriesMax) settle(undefined, true);
          else ask();
        }
      } else settle(new HearsayError("alone", `${address} does not answer requests for its directory`));
    };
    socket.once(security === undefined ? "connect" : "secureConnect", () => {
      const verdict = security?.verify(socket as TLSSocket, false, fingerprints);
      if (verdict !== undefined && "why" in verdict) return settle(distrusted(query, verdict));
      proof = verdict;
      const own = clientHello(network, security?.id);
      socket.write(Buffer.concat([nativePreamble(), encodeNative(proof?.sign(own) ?? own)]));
    });
    socket.on("data", (bytes: Buffer) => {
      const { messages, refusal } = reader.push(bytes);
      for (const message of messages) onMessage(message);
      if (refusal !== undefined) settle(refusal.reason === "untrusted" ? distrusted(query) : wrongProtocol(address));
    });
    socket.once("error", (cause: NodeJS.ErrnoException) => {
      const reason = downReasonOf(cause);
      if (notTls.has(cause.code)) settle(wrongProtocol(address));
      else if (reason === "untrusted") settle(distrusted(query, { why: "handshake-failed" }));
      // A classic program hangs up on the handshake, which TLS reports as a reset.
      else if (reason === "reset" && security !== undefined && proof === undefined) settle(wrongProtocol(address));
      else settle(new HearsayError("alone", failureText(address, cause), { cause }));
    });
    socket.once("close", () => settle());
    return () => {
      isSettled = true;
      clearTimeout(timer);
      // Ends without a reset, so that the other side gets this side's certificate, and can name the cause too.
      if (isDistrusted) endWith(socket, distrustNotice());
      else socket.destroy();
    };
  });
}

function wrongProtocol(address: Address): HearsayError {
  return new HearsayError("alone", `${address} does not speak this protocol`);
}

function distrusted(
  { address, security }: DirectoryQuery,
  cause: { readonly why?: string; readonly error?: Error } = {},
): HearsayError {
  return new HearsayError("wrong-secret", `${address} ${distrustText(security, cause)}`);
}

function failureText(address: Address, { code, message }: NodeJS.ErrnoException): string {
  if (code === "ECONNREFUSED") return `${address} refuses connections`;
  if (code === "ENOTFOUND") return `${address}: the hostname does not resolve`;
  return `${address} cannot be reached: ${message}`;
}

/**
 * Whether a page continues where the earlier pages ended. Accepting any other page could make the query loop forever.
 */
function isNext(entries: readonly DirectoryEntry[], { entries: more, isLast }: DirectoryPage): boolean {
  const last = more.at(-1);
  if (last === undefined) return isLast;
  if (!isLast && Buffer.byteLength(entryKey(last)) > keyMaxBytes) return false;
  let before = entries.length === 0 ? "" : entryKey(entries.at(-1)!);
  for (const entry of more) {
    const key = entryKey(entry);
    if (key <= before) return false;
    before = key;
  }
  return true;
}

function wrongNetwork(address: Address, theirs: string, ours: string): HearsayError {
  return new HearsayError("wrong-network", `${address} belongs to the network "${theirs}", and not to "${ours}"`);
}

/** The hello of a diagnostic tool. */
export function clientHello(network: string, id = parsePeerId(randomBytes(16).toString("hex"))!): Hello {
  return helloOf({ contact: { id, address: toolAddress }, epoch: now(), network });
}
