/**
 * Mutual TLS 1.3 between peers. A {@link Trust} decides whom to trust: peers with the same secret, or with a
 * certificate of an authority.
 *
 * The TLS layer accepts every certificate. {@link Security.verify} checks it after the handshake, and untrusted
 * connections are closed only then, so that both sides can report the cause. Host names are not checked.
 */

import { constants } from "node:crypto";
import type { Socket, TcpNetConnectOpts } from "node:net";
import {
  type ConnectionOptions,
  connect,
  createSecureContext,
  createServer,
  type SecureContext,
  type SecureContextOptions,
  type Server,
  type TLSSocket,
} from "node:tls";
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import type { Hello } from "../../../protocol/core/model/message.ts";
import { secretDigits, secretsMax } from "../../../protocol/core/model/record.ts";
import type { CredentialsEvent } from "../../../protocol/core/peer-events.ts";
import { preferredGroups } from "./key-exchange.ts";

/** What a handshake has proven about the other side. */
export interface Proof {
  /**
   * Fingerprints of the secret, or of all authorities trusted at the handshake. The proof holds while all are trusted.
   */
  readonly fingerprints: readonly string[];
  /** When the other side's certificate expires, in milliseconds since 1970; `Infinity` with a secret. */
  readonly expiresAt: number;
  /** The other side's names in its certificate: URIs, such as SPIFFE ids. Empty with a secret. */
  readonly names: readonly string[];
  /** Adds the proof of this side's identity to its hello, if the certificate is not enough. */
  sign(hello: Hello): Hello;
  /** Whether the other side is the peer that its hello names. */
  confirms(hello: Hello): boolean;
}

/** Why the other side is not trusted. */
export interface AuthFailure {
  /** See `../connections/refusals.ts`. */
  readonly why: "no-certificate" | "wrong-secret" | "bad-certificate";
  readonly error?: Error;
}

/** How a program proves its identity, and whom it trusts. */
export interface Trust {
  readonly id: PeerId;
  /** Fingerprints of the accepted secrets or authorities. This program's own comes first. */
  readonly fingerprints: readonly string[];
  /** When this program's certificate expires, in milliseconds since 1970; undefined with a secret. */
  readonly expiresAt: number | undefined;
  readonly credentials: Credentials;
  /** See {@link Security.verify}. */
  verify(socket: TLSSocket, isInbound: boolean, fingerprints: readonly string[]): Proof | AuthFailure;
}

/** This program's key and certificates, in PEM. */
export interface Credentials {
  readonly key: string;
  readonly cert: string;
  /** The authorities by which TLS checks the other side. An empty list means none, not those of the system. */
  readonly ca: string | string[];
  /** See trust-anchors.ts. */
  readonly allowPartialTrustChain?: boolean;
}

/** What to do about two programs of which only one has a secret, as during an upgrade. */
export const oneSecretAdvice =
  "give both the same HEARSAY_SECRET. For a rolling restart, see docs/operate/security.md#add-a-secret-without-downtime";

/**
 * Explains why authentication failed, and what to do. The result is appended to the dialed address.
 *
 * @param security - undefined if this program has no secret or certificate
 */
export function distrustText(
  security: Security | undefined,
  { why, error }: { readonly why?: string; readonly error?: Error },
): string {
  if (security === undefined) return `has a secret or certificate, and this program has none: ${oneSecretAdvice}`;
  if (why === "bad-certificate" && error !== undefined) return `is not trusted: ${error.message}`;
  if (why === "handshake-failed")
    return `has no secret or certificate, and this program has one; or it is not a Hearsay peer or seed. If it is one, ${oneSecretAdvice}`;
  const origin = security.generatedFor && `, whose secret was generated for ${security.generatedFor}`;
  const remedy = security.expiresAt === undefined ? ": give both the same HEARSAY_SECRET" : "";
  return `has another secret or certificate authority than this program${origin ?? ""}${remedy}`;
}

/** Receives the events of inbound handshakes. */
export interface SecurityOwner {
  /** A handshake is complete. This proves nothing yet: see {@link Security.verify}. */
  secured(socket: TLSSocket): void;
  /** A handshake has failed, or took too long. The socket is closed afterwards. */
  failed(socket: TLSSocket, error: Error): void;
}

/** Whether a certificate has expired, by the system's clock, as in TLS. That clock may be set back. */
export function hasExpired(expiresAt: number | undefined): boolean {
  return expiresAt !== undefined && expiresAt <= Date.now();
}

/**
 * The TLS configuration of one peer or seed. {@link replace} swaps it atomically when credentials rotate. No socket may
 * carry messages before {@link verify} has accepted it.
 *
 * Specification: docs/internals/protocol/security.md, "TLS".
 */
export class Security {
  /** Who shares the secret, if the program was given none, such as `this user`. */
  readonly generatedFor: string | undefined;
  #trust: Trust;
  /** Shared by all dials, because creating it takes longer than a handshake. */
  #context: SecureContext | undefined;
  #server: Server | undefined;
  /** Called when existing links may no longer be accepted: see {@link accepts}. */
  onRevalidate: (() => void) | undefined;
  /** Called after {@link onRevalidate} if the {@link fingerprints} have changed, to tell other peers. */
  onFingerprintsChanged: (() => void) | undefined;
  /** Called if this program's own secret or certificate has a problem. */
  onTrouble: ((event: CredentialsEvent) => void) | undefined;
  /** Called when this side has stopped listening and dialing. */
  onClose: (() => void) | undefined;

  constructor(trust: Trust, generatedFor?: string) {
    this.generatedFor = generatedFor;
    this.#trust = trust;
    // Given files that TLS can't use must fail here. A process with a generated secret is often alone and never dials,
    // and `listen` shows whether its runtime refuses the same options.
    if (generatedFor === undefined) this.#context = dialContextOf(trust);
  }

  get id(): PeerId {
    return this.#trust.id;
  }

  /** See {@link Trust.fingerprints}. */
  get fingerprints(): readonly string[] {
    return this.#trust.fingerprints;
  }

  /** The first few {@link fingerprints}, shortened for the peer's membership record. */
  get secrets(): string[] {
    return this.fingerprints.slice(0, secretsMax).map((fingerprint) => fingerprint.slice(0, secretDigits));
  }

  /** See {@link Trust.expiresAt}. */
  get expiresAt(): number | undefined {
    return this.#trust.expiresAt;
  }

  /** Uses another trust from now on. Existing links stay: see {@link accepts}. */
  replace(trust: Trust): void {
    const fingerprints = this.fingerprints.join();
    // Create the context first. It throws for files that TLS can't use, and nothing must have changed by then.
    this.#context = dialContextOf(trust);
    this.#trust = trust;
    this.#server?.setSecureContext(optionsOf(trust));
    this.onRevalidate?.();
    if (this.fingerprints.join() !== fingerprints) this.onFingerprintsChanged?.();
  }

  /** Whether a link with this proof may stay. */
  accepts({ fingerprints, expiresAt }: Proof): boolean {
    return !hasExpired(expiresAt) && fingerprints.every((fingerprint) => this.fingerprints.includes(fingerprint));
  }

  /**
   * Makes a server for handshakes. Give it each socket as its `connection` event, and enforce the handshake timeout
   * yourself.
   */
  listen({ secured, failed }: SecurityOwner): Server {
    const server = createServer({
      ...optionsOf(this.#trust),
      allowHalfOpen: true,
      // Disable Node's timeout, which would outlive the handshake and be refreshed at each read and write. A value of 0
      // would select the default of 2 minutes.
      handshakeTimeout: -1,
      requestCert: true,
      rejectUnauthorized: false,
    });
    server.on("secureConnection", secured);
    server.on("tlsClientError", (error, socket) => {
      failed(socket, error);
      // Node.js does not close the socket after every error.
      socket.destroy();
    });
    this.#server = server;
    return server;
  }

  /**
   * Dials, or uses a socket that connects later. The socket's event `secureConnect` means that the handshake is
   * complete. This proves nothing yet.
   */
  dial(to: TcpNetConnectOpts | { readonly socket: Socket }): TLSSocket {
    // `allowHalfOpen` is for the inner socket. Node.js accepts it here, its types don't. `noDelay` does not work here.
    const own = { allowHalfOpen: true, checkServerIdentity: () => undefined, rejectUnauthorized: false };
    this.#context ??= dialContextOf(this.#trust);
    return connect({ ...to, ...own, secureContext: this.#context } as ConnectionOptions).setNoDelay(true);
  }

  /**
   * What a complete handshake proves.
   *
   * @param isInbound - whether the other side has dialed
   * @param fingerprints - the {@link fingerprints} at the start of the handshake, against which TLS has checked the
   *   certificate. They may have changed since, because the other side can prolong a handshake
   */
  verify(socket: TLSSocket, isInbound: boolean, fingerprints: readonly string[]): Proof | AuthFailure {
    const verdict = this.#trust.verify(socket, isInbound, fingerprints);
    if ("why" in verdict || this.accepts(verdict)) return verdict;
    return { why: "bad-certificate", error: new Error("secrets or certificates changed during the handshake") };
  }
}

/** The dialer's first key exchange group is used if the other side allows it, so only dials need a preference. */
function dialContextOf(trust: Trust): SecureContext {
  const context = createSecureContext(optionsOf(trust));
  const ecdhCurve = preferredGroups(context);
  return ecdhCurve === undefined ? context : createSecureContext({ ...optionsOf(trust), ecdhCurve });
}

function optionsOf({ credentials }: Trust): SecureContextOptions {
  // No session tickets: a resumed session would reuse what was proven earlier.
  return { ...credentials, minVersion: "TLSv1.3", secureOptions: constants.SSL_OP_NO_TICKET };
}
