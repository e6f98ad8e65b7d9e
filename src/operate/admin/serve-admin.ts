// The types use `Symbol.asyncDispose`, which not every compiler of a user loads by itself.
/// <reference lib="esnext.disposable" preserve="true" />
/** The admin endpoint of a peer, on a port of its own. */
import { HearsayError } from "../../peer/api/errors.ts";
import { checkNames } from "../../peer/api/options/option-names.ts";
import type { Peer } from "../../peer/api/peer.ts";
import { adminTokenVariable, followTokens } from "../../peer/net/security/endpoint-tokens.ts";
import { isLoopback } from "../../protocol/core/model/address.ts";
import { peerSubject } from "../http/peer-subject.ts";
import { startEndpoint } from "../http/server.ts";
import { adminOptions, onErrorOf, tokensOf, watchOf } from "./checks.ts";
import type { ServeAdminOptions } from "./options.ts";
import { registerMetrics } from "./register-metrics.ts";

/** A running admin endpoint. */
export interface AdminServer extends AsyncDisposable {
  /**
   * The URL of the dashboard, to which you can append `metrics` or `api/v1/…`. It uses loopback if the endpoint listens
   * on all interfaces.
   *
   * **If you gave no token, the URL contains a generated one**, as in `http://127.0.0.1:9090/token/0123…/`. Whoever has
   * it can use the endpoint, so log `port` instead. A token that you gave is never part of it.
   */
  readonly url: string;
  /** The port that it listens on. */
  readonly port: number;
  /** Closes the port and all its connections. This also happens when the peer closes. */
  close(): Promise<void>;
}

/**
 * Serves the dashboard, the health checks, the metrics and the HTTP API of a peer, until the peer closes. The
 * server keeps the process running. The peer must come from `createPeer`, and not from a test network.
 *
 * ```ts
 * const { url } = await serveAdmin(peer, { port: 9090 });
 * ```
 *
 * @throws HearsayError as a rejection: `bad-option`, also if other machines could reach it without a token; `closed`.
 *   `ListenError` if it can't listen there
 */
export async function serveAdmin(peer: Peer, options: ServeAdminOptions = {}): Promise<AdminServer> {
  const watch = watchOf(peer);
  checkNames(options, { port: true, host: true, ...adminOptions });
  const { port = 0, host, registry } = options;
  const tokens = tokensOf(options);
  checkPlace(port, host, (tokens.admin ?? tokens.metrics) !== undefined);
  const onError = onErrorOf(options, watch);
  const unregister = registry === undefined ? () => {} : registerMetrics(peer, registry);
  const { token, metricsToken, close: stopFollowing } = followTokens(tokens, (text) => watch.warn(text));
  const starting = startEndpoint(peerSubject({ peer, watch }), { port, host, token, metricsToken, registry, onError });
  const endpoint = await starting.catch((error: unknown) => {
    unregister();
    stopFollowing();
    throw error;
  });
  let closing: Promise<void> | undefined;
  const end = () => {
    unregister();
    stopFollowing();
    closing ??= endpoint.close();
    return closing;
  };
  const stopWatching = watch.whenEnded(() => void end().catch(onError));
  const close = () => {
    stopWatching();
    return end();
  };
  return { url: endpoint.url, port: endpoint.port, close, [Symbol.asyncDispose]: close };
}

function checkPlace(port: number, host: string | undefined, hasToken: boolean): void {
  if (!Number.isInteger(port) || port < 0 || port > 65_535) {
    throw new HearsayError("bad-option", `port must be an integer from 0 to 65535, not ${JSON.stringify(port)}`);
  }
  if (host === undefined) return;
  if (typeof host !== "string" || host === "") throw new HearsayError("bad-option", "host must be an IP or a name");
  if (hasToken || isLoopback(host)) return;
  throw new HearsayError("bad-option", `other machines can reach ${host}: give a token, or set ${adminTokenVariable}`);
}
