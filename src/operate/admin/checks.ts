/** Checks what applications pass to `hearsay/admin`. */
import { closedError, HearsayError } from "../../peer/api/errors.ts";
import type { Peer } from "../../peer/api/peer.ts";
import { guarded } from "../../peer/net/platform/process-warning.ts";
import { readVariable } from "../../peer/net/platform/read-variable.ts";
import {
  adminTokenVariable,
  checkDistinct,
  type FoundToken,
  type FoundTokens,
  metricsTokenVariable,
  tokenOfEnvironment,
} from "../../peer/net/security/endpoint-tokens.ts";
import { tokenIn } from "../../peer/net/security/token.ts";
import { type PeerWatch, watches } from "../../peer/observe/peer-watch.ts";
import type { AdminOptions } from "./options.ts";

/** The names of {@link AdminOptions}. */
export const adminOptions = {
  token: true,
  metricsToken: true,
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

/**
 * Reads the tokens from the options, falling back to the environment.
 * @throws HearsayError `bad-option`
 */
export function tokensOf({ token, metricsToken }: AdminOptions): FoundTokens {
  const tokens = {
    admin: givenToken(token, "token", "the options") ?? tokenOfEnvironment(adminTokenVariable),
    // A Deno program that passes `token` may not be allowed to read the environment, so that is not an error here.
    // Without a metrics token, the admin token still protects /metrics.
    metrics:
      givenToken(metricsToken, "metricsToken", "the option metricsToken") ??
      tokenOfEnvironment(metricsTokenVariable, readVariable),
  };
  checkDistinct(tokens);
  return tokens;
}

function givenToken(given: unknown, name: string, place: string): FoundToken | undefined {
  if (given === undefined || given === null) return undefined;
  if (typeof given !== "string") throw new HearsayError("bad-option", `${name} must be a string`);
  return { text: tokenIn(given, place) };
}

/** The option `onError`, or its default. @throws HearsayError `bad-option` */
export function onErrorOf({ onError }: AdminOptions, watch: PeerWatch): (error: unknown) => void {
  if (onError === undefined) return (error) => watch.warn(`the admin endpoint failed: ${String(error)}`);
  if (typeof onError === "function") return guarded("onError", onError);
  throw new HearsayError("bad-option", "onError must be a function");
}
