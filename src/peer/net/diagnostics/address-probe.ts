/**
 * Finds out what is at an address, in more detail than a peer needs. It never asks to join, so the other side does
 * not take it for a member.
 */

import { connect, isIP, type Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { type Address, canonicalIp, splitAddress } from "../../../protocol/core/model/address.ts";
import { type DialOutcome, type Hello, type Message, seedCapability } from "../../../protocol/core/model/message.ts";
import { distrustNotice, encodeNative, NativeReader, nativePreamble } from "../../../protocol/wire/native.ts";
import { lookupAll, sharedLookup } from "../addresses/shared-lookup.ts";
import { endWith } from "../connections/end-with.ts";
import { dialTestCapabilities, isOutdatedPeer } from "../connections/outdated-peers.ts";
import { authorityName } from "../security/secret.ts";
import type { Proof, Security } from "../security/security.ts";
import { clientHello } from "./directory-query.ts";

/** How the probe connects and identifies itself. */
export interface ProbeOptions {
  readonly network: string;
  /** Default: plain text. */
  readonly security?: Security | undefined;
  /** Timeout for the dial, and then for the answer. */
  readonly timeoutMs: number;
}

/** What is at an address. */
export type Probed =
  /** A peer or seed, of any network. `localIp`: this machine's IP on the route to it. */
  | { readonly type: "hello"; readonly hello: Hello; readonly localIp: string }
  /** The dial failed with this system error code. `ETIMEDOUT` also stands for the probe's own timeout. */
  | { readonly type: "dial-failed"; readonly code: string }
  /**
   * The other side accepts the connection. It then stays silent, closes before this side's hello, or closes after it.
   */
  | { readonly type: "mute" | "closes-at-once" | "closes-after-hello" }
  /** Another protocol. `sample`: its first bytes, or the error of TLS. */
  | { readonly type: "foreign"; readonly sample: string }
  | { readonly type: "other-version"; readonly message: string }
  /** A peer whose release is too old for this one. */
  | { readonly type: "outdated" }
  /** A peer or seed without encryption, while this side has a secret or certificate. */
  | { readonly type: "plain" }
  /** The other side does not accept this side's secret or certificate, or the lack of one. */
  | { readonly type: "refuses-us" }
  /**
   * This side does not accept the other side's certificate. `fingerprint` identifies the other side's secret, if any.
   */
  | {
      readonly type: "untrusted";
      readonly fingerprint: string | undefined;
      readonly issuer: string;
      readonly reason: string;
    };

/** The outcome of one connection. `closed` and `tls-failed` are ambiguous, and need another connection to diagnose. */
type Attempt =
  | Probed
  | { readonly type: "closed" }
  | { readonly type: "tls-failed"; readonly reason: string }
  | { readonly type: "report"; readonly outcome: DialOutcome };

/**
 * How long the probe stays silent to detect a proxy without a backend. Such a proxy closes the connection by itself,
 * while peers and seeds wait longer than this for the first bytes.
 */
const listenMs = 1_500;
/** How long a peer may take to dial an address at the probe's request. */
const reportMs = 3_000;
const sampleBytes = 40;

/** The IPs of a name, or the error code of the resolver. An IP resolves to itself. */
export async function resolveName(name: string, timeoutMs: number): Promise<readonly string[] | string> {
  if (isIP(name) !== 0) return [name];
  let timer: NodeJS.Timeout | undefined;
  const limit = new Promise<string>((resolve) => {
    timer = setTimeout(resolve, timeoutMs, "ETIMEDOUT");
  });
  const found = lookupAll(name).then(
    (all) => [...new Set(all.flatMap(({ address }) => canonicalIp(address) ?? []))],
    (error: NodeJS.ErrnoException) => error.code ?? error.message,
  );
  return Promise.race([found, limit]).finally(() => clearTimeout(timer));
}

/** Dials an address at most three times. Never rejects. */
export async function probeAddress(address: Address, options: ProbeOptions): Promise<Probed> {
  const first = await attempt(address, options.timeoutMs, (socket, end) => greet(socket, options, end));
  if (first.type !== "closed" && first.type !== "tls-failed") return first as Probed;
  if (first.type === "tls-failed") {
    // Retry in plaintext, but with a dummy network name, because the real one is only for those who have the secret.
    const plain = { ...options, network: "?", security: undefined };
    const second = await attempt(address, options.timeoutMs, (socket, end) => greet(socket, plain, end));
    if (second.type === "hello" || second.type === "outdated") return { type: "plain" };
    if (second.type === "refuses-us" || second.type === "other-version" || second.type === "foreign") return second;
    return { type: "foreign", sample: first.reason };
  }
  const silent = await attempt(address, Math.min(listenMs, options.timeoutMs), (socket, end) => {
    socket.once("data", (bytes: Buffer) => end(foreign(bytes)));
    socket.once("close", () => end({ type: "closed" }));
  });
  if (silent.type === "foreign") return silent;
  return { type: silent.type === "mute" ? "closes-after-hello" : "closes-at-once" };
}

/**
 * Asks a peer to dial an address. A successful dial is reported as `replaced`, because the process there has another id
 * than this probe. Undefined if the peer sends no report.
 */
export async function askToDial(
  tester: Address,
  address: Address,
  options: ProbeOptions,
): Promise<DialOutcome | undefined> {
  const result = await attempt(tester, options.timeoutMs + reportMs, (socket, end) =>
    greet(socket, options, end, { toDial: address }),
  );
  return result.type === "report" ? result.outcome : undefined;
}

/** What a probe adds to the hellos. */
export interface Conversation {
  /** Sent right after this side's hello. */
  readonly frames: readonly Uint8Array[];
  onOffer(offer: Uint8Array): void;
  /** Runs once the other side's hello is verified, and must not reject. The connection stays open meanwhile. */
  afterHello(): Promise<void>;
}

/** Exchanges hellos, and resolves when the conversation has ended, or could not begin. */
export async function converse(address: Address, options: ProbeOptions, conversation: Conversation): Promise<void> {
  let running: Promise<void> | undefined;
  const afterHello = (): Promise<void> => (running = conversation.afterHello());
  await attempt(address, options.timeoutMs + reportMs, (socket, end) =>
    greet(socket, options, end, { conversation: { ...conversation, afterHello } }),
  );
  await running;
}

/** Dials, and lets `talk` use the connection until it ends the attempt. */
function attempt(
  address: Address,
  timeoutMs: number,
  talk: (socket: Socket, end: (result: Attempt) => void) => void,
): Promise<Attempt> {
  const { ip: host, port } = splitAddress(address);
  return new Promise((resolve) => {
    const socket = connect({ host, port, lookup: sharedLookup(port), noDelay: true });
    let isConnected = false;
    let isOver = false;
    const end = (result: Attempt): void => {
      if (isOver) return;
      isOver = true;
      clearTimeout(timer);
      // An untrusted socket is closed by `endWith` instead, so that the other side still receives the reason.
      if (result.type !== "untrusted") socket.destroy();
      resolve(result);
    };
    const timer = setTimeout(
      () => end(isConnected ? { type: "mute" } : { type: "dial-failed", code: "ETIMEDOUT" }),
      timeoutMs,
    );
    socket.on("error", ({ code = "unknown error" }: NodeJS.ErrnoException) => {
      // A reset may arrive before this process has seen the connection.
      if (!isConnected) end(code === "ECONNRESET" ? { type: "closed" } : { type: "dial-failed", code });
    });
    socket.once("connect", () => {
      isConnected = true;
      timer.refresh();
      talk(socket, end);
    });
  });
}

/** If `toDial` is set, the other side is asked to dial that address after the hellos. */
function greet(
  tcp: Socket,
  { network, security }: ProbeOptions,
  end: (result: Attempt) => void,
  { toDial, conversation }: { readonly toDial?: Address; readonly conversation?: Conversation } = {},
): void {
  const localIp = canonicalIp(tcp.localAddress?.replace(/%.*$/, "") ?? "") ?? "";
  const socket = security?.dial({ socket: tcp }) ?? tcp;
  const reader = new NativeReader({ onOffer: conversation?.onOffer });
  let proof: Proof | undefined;
  const sayHello = (): void => {
    const capabilities = toDial === undefined ? 0 : dialTestCapabilities;
    const client = clientHello(network, security?.id);
    // A peer dials only the address that the hello names.
    const own = { ...client, capabilities, self: { ...client.self, address: toDial ?? client.self.address } };
    socket.write(
      Buffer.concat([nativePreamble(), encodeNative(proof?.sign(own) ?? own), ...(conversation?.frames ?? [])]),
    );
  };
  if (security === undefined) sayHello();
  socket.once("secureConnect", () => {
    const verdict = security!.verify(socket as TLSSocket, false, security!.fingerprints);
    if ("why" in verdict) {
      end(untrusted(socket as TLSSocket, verdict.error?.message ?? "it has another secret"));
      endWith(socket, distrustNotice());
    } else {
      proof = verdict;
      sayHello();
    }
  });
  let isGreeted = false;
  const onMessage = (message: Message): void => {
    if (message.type === "dial-report" && toDial !== undefined) end({ type: "report", outcome: message.outcome });
    else if (isGreeted) return;
    else if (message.type !== "hello" || proof?.confirms(message) === false)
      end({ type: "foreign", sample: "no valid hello" });
    else if (isOutdatedPeer(message)) end({ type: "outdated" });
    else if (conversation !== undefined) void conversation.afterHello().then(() => end({ type: "closed" }));
    else if (toDial === undefined || (message.capabilities & seedCapability) !== 0)
      end({ type: "hello", hello: message, localIp });
    else socket.write(encodeNative({ type: "dial-request", address: toDial }));
    isGreeted = true;
  };
  socket.on("data", (bytes: Buffer) => {
    const { messages, refusal } = reader.push(bytes);
    for (const message of messages) onMessage(message);
    if (refusal?.reason === "untrusted") end({ type: "refuses-us" });
    else if (refusal?.reason === "other-version") end({ type: "other-version", message: refusal.message });
    else if (refusal !== undefined) end(foreign(bytes));
  });
  socket.on("error", ({ code = "", reason = code }: NodeJS.ErrnoException & { readonly reason?: string }) => {
    end(/^ERR_SSL_|^EPROTO$/.test(code) ? { type: "tls-failed", reason } : { type: "closed" });
  });
  socket.once("end", () => end({ type: "closed" })).once("close", () => end({ type: "closed" }));
}

function untrusted(socket: TLSSocket, reason: string): Probed {
  const issuer = String(socket.getPeerCertificate()?.issuer?.CN ?? "");
  const fingerprint = /[0-9a-f]{16}$/.exec(issuer)?.[0];
  return {
    type: "untrusted",
    fingerprint: fingerprint !== undefined && issuer === authorityName(fingerprint) ? fingerprint : undefined,
    issuer,
    reason,
  };
}

function foreign(bytes: Buffer): Probed {
  const [line = ""] = bytes.toString("latin1", 0, sampleBytes).split(/[\r\n]/);
  return { type: "foreign", sample: line.replace(/[^\x20-\x7e]/g, ".") };
}
