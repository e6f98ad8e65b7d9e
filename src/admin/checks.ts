/** Checks what applications pass to `hearsay/admin`. */
import { closedError, HearsayError } from "../api/errors.js";
import type { Peer } from "../api/peer.js";
import { guarded } from "../net/platform/process-warning.js";
import { tokenIn } from "../net/security/token.js";
import { type PeerWatch, watches } from "../observe/peer-watch.js";
import type { AdminOptions } from "./options.js";

/** The variable with the default token, as for the command line. */
export const tokenVariable = "HEARSAY_HTTP_TOKEN";

/** The names of {@link AdminOptions}. */
export const adminOptions = {
  token: true,
  registry: true,
  onError: true,
} as const satisfies Record<keyof AdminOptions, true>;

/** @throws HearsayError `bad-option` if the peer is not on a real port; `closed` */
export function watchOf(peer: Peer): PeerWatch {
  const watch = watches.get(peer);
  if (watch === undefined) {
    throw new HearsayError(
      "bad-option",
      "hearsay/admin needs a peer of `await createPeer()`, not one of a test network",
    );
  }
  if (watch.isEnded) throw closedError();
  return watch;
}

/** The token of the options, or else of the environment. @throws HearsayError `bad-option` */
export function tokenOf({ token }: AdminOptions): string | undefined {
  const given: unknown = token ?? (process.env[tokenVariable] || undefined);
  if (given === undefined) return undefined;
  if (typeof given !== "string") throw new HearsayError("bad-option", "token must be a string");
  return tokenIn(given, token === undefined ? `the variable ${tokenVariable}` : "the options");
}

/** The option `onError`, or its default. @throws HearsayError `bad-option` */
export function onErrorOf({ onError }: AdminOptions, watch: PeerWatch): (error: unknown) => void {
  if (onError === undefined) return (error) => watch.warn(`the admin endpoint failed: ${String(error)}`);
  if (typeof onError === "function") return guarded("onError", onError);
  throw new HearsayError("bad-option", "onError must be a function");
}
