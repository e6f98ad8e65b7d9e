/** The options of `hearsay/admin`. Users see these types, so they need no types of Node.js. */
import type { MetricsRegistry } from "../http/metrics-registry.js";

/** Options of both `serveAdmin` and `createAdmin`. */
export interface AdminOptions {
  /**
   * All requests need it, except those for `/healthz`, `/readyz` and the dashboard's files. At least 16 printable ASCII
   * characters. Default: the variable `HEARSAY_HTTP_TOKEN`, or the file in `HEARSAY_HTTP_TOKEN_FILE`.
   */
  readonly token?: string | undefined;
  /**
   * A second token, which opens only `/metrics`. Without `token`, the dashboard and the API are then closed. Default: the
   * variable `HEARSAY_METRICS_TOKEN`, or the file in `HEARSAY_METRICS_TOKEN_FILE`.
   */
  readonly metricsToken?: string | undefined;
  /** A registry of prom-client. It gets the peer's metrics, and `/metrics` serves all that it has. */
  readonly registry?: MetricsRegistry | undefined;
  /** Called with errors inside the endpoint. Default: a warning of the peer, which its `logger` gets. */
  readonly onError?: ((error: unknown) => void) | undefined;
}

/** Options of `serveAdmin`. */
export interface ServeAdminOptions extends AdminOptions {
  /** Default: any free port. */
  readonly port?: number | undefined;
  /** IP or name to listen on. Default: loopback. All others need a token. */
  readonly host?: string | undefined;
}

/** Options of `createAdmin`. */
export interface CreateAdminOptions extends AdminOptions {
  /**
   * Who checks the requests. `token` (default): the endpoint. `application`: your own middleware in front of it. Whoever
   * passes that can read messages, publish, and write shared maps.
   */
  readonly auth?: "token" | "application" | undefined;
}
