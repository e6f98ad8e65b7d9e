/**
 * Every reason to refuse a connection, with the text that logs show. `wire/refusals.ts` has the reasons to refuse
 * bytes.
 *
 * A core has two more reasons, which apply to valid messages. `mismatched` means that the hello names another network,
 * and `misbehaved` that the message is not allowed on this link. A peer closes a link without any report if it has
 * dialed itself or a seed by mistake, or if too many handshakes are open.
 */

import type { SeedEvent } from "../../../protocol/seed/seed-core.ts";
import { expectedForm } from "../../../protocol/wire/classic/expected-forms.ts";
import { type ClassicExpectation, maxClassicMessageBytes } from "../../../protocol/wire/classic.ts";
import type { ClassicRefusal, NativeRefusal } from "../../../protocol/wire/refusals.ts";
import { upgradeStep } from "./outdated-peers.ts";

/** Reasons that have nothing to do with trust. */
export const nuisances = {
  "too-many-connections": "too many connections are open",
  /** Too many sockets have not yet revealed their protocol or identity, so the oldest is closed. */
  "too-many-silent": "too many connections have sent nothing yet",
  "not-spoken": "it speaks a protocol that is turned off here",
  "took-too-long": "it sent no complete message in time",
  /** Classic connections only. */
  "stayed-too-long": "it stayed open too long",
  /** Too many unsent bytes were queued for the other side. */
  "does-not-read": "it does not read its answers",
  unwritable: "this program made a message that can't be encoded, which is a bug",
};

const causes = {
  ...nuisances,
  "wrong-secret": "it has another secret",
  "no-certificate": "it sent no certificate",
  /** The certificate is not for a peer's key, or (with `tls`) the authorities do not vouch for it. */
  "bad-certificate": "its certificate is not accepted",
  "handshake-failed": "the TLS handshake failed",
  "too-many-handshakes": "too many handshakes from its IP have failed: more are refused for a second",
  "not-encrypted": "it has no secret, and this program has one: give both the same HEARSAY_SECRET",
  encrypted: "it has a secret, and this program has none",
  /** The address was not dialed, because a program with a generated secret stays on its own machine. */
  "other-machine": "it may be another machine, and this program was given no secret",
  impostor: "it does not prove that it is the peer that it claims to be",
  outdated: `its release of Hearsay is too old: ${upgradeStep}`,
};

/** Why a seed refuses a valid request. */
export const seedCauses: Readonly<Record<Extract<SeedEvent, { type: "refused" }>["why"], string>> = {
  unexpected: "that is for peers",
  stale: "that peer was restarted, and is registered at another address",
  "registrations-full": "too many registrations",
  "reports-full": "too many death reports",
  "conversations-full": "too many conversations",
};

/** A refusal: of bytes that are not a message, or of a connection. */
export interface Refusal {
  /** Address of the other side, or `unknown`. */
  readonly remote: string;
  /** Refused classic bytes. */
  readonly refusal?: ClassicRefusal;
  /** What should have come in place of the refused classic bytes. */
  readonly expects?: ClassicExpectation;
  /** Refused native bytes. */
  readonly nativeRefusal?: NativeRefusal;
  /** The reason, if no bytes were refused. */
  readonly why?: keyof typeof causes;
  /** Whether this side has dialed. Only for `outdated`. */
  readonly isDialed?: boolean;
  /** The cause of `unwritable`, `handshake-failed` and `bad-certificate`. */
  readonly error?: Error;
}

/** The reason in one word. */
export function reasonOf({ why, nativeRefusal, refusal }: Refusal): string {
  return why ?? nativeRefusal?.reason ?? refusal?.reason ?? "unknown";
}

/** A human-readable description of the reason. */
export function causeOf({ why, nativeRefusal, refusal, error }: Refusal): string {
  if (why === undefined) return nativeRefusal?.message ?? refusal?.preview ?? "unknown";
  if (error === undefined) return causes[why];
  // Errors of OpenSSL have a reason in words, and a message full of numbers.
  const { message, reason = message } = error as Error & { readonly reason?: string };
  return `${causes[why]} (${reason})`;
}

/** For a refused classic text, an addition to its description that names the right form. Otherwise empty. */
export function expectationOf({ refusal, expects }: Refusal, role: "seed" | "peer"): string {
  if (refusal === undefined || expects === undefined) return "";
  if (refusal.reason === "too-long" && expects === "requests")
    return `; expected at most ${maxClassicMessageBytes} bytes`;
  return `; expected ${expectedForm(refusal.preview, expects, role)}`;
}

/** Number of refusals by reason. */
export class Refusals {
  readonly #counts = new Map<string, number>();

  get counts(): ReadonlyMap<string, number> {
    return this.#counts;
  }

  add(reason: string): void {
    this.#counts.set(reason, (this.#counts.get(reason) ?? 0) + 1);
  }
}
