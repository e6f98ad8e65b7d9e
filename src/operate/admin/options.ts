/** The options of `hearsay/admin`. Users see these types, so they need no types of Node.js. */
import type { MetricsRegistry } from "../http/metrics-registry.ts";

/** Options of both `serveAdmin` and `createAdmin`. */
export interface AdminOptions {
  /**
   * The admin token. All requests need it, except those for `/healthz`, `/readyz` and the dashboard's files. At least
   * 16 printable ASCII characters. Default: the variable `HEARSAY_HTTP_TOKEN`, or the file in
   * `HEARSAY_HTTP_TOKEN_FILE`. Without any token, `serveAdmin` generates one for its `url`.
   */
  readonly token?: string | undefined;
  /**
   * A second token, which opens only `/metrics`. Without `token`, the dashboard and the API are then closed. Default: the
   * variable `HEARSAY_METRICS_TOKEN`, or the file in `HEARSAY_METRICS_TOKEN_FILE`.
   */
  readonly metricsToken?: string | undefined;
  /**
   * A prom-client registry. The peer's metrics are added to it, and `/metrics` serves the whole registry. Default: a
   * new one, with the metrics of the peer and the process.
   */
  readonly registry?: MetricsRegistry | undefined;
  /**
   * Called with errors inside the endpoint. By default they become peer warnings, which go to the peer's `logger`. If it
   * throws, the process emits one warning.
   */
  readonly onError?: ((error: unknown) => void) | undefined;
}

/** Options of `serveAdmin`. */
export interface ServeAdminOptions extends AdminOptions {
  /** The port to listen on. Default: any free port. */
  readonly port?: number | undefined;
  /**
   * IP or name to listen on. Default: loopback. Any other host needs a token of your own. `::` is every interface, with IPv4 and,
   * where the host has it, IPv6.
   */
  readonly host?: string | undefined;
}

/** Options of `createAdmin`. */
export interface CreateAdminOptions extends AdminOptions {
  /**
   * Who authenticates requests: with `token` (the default) the endpoint does, and with `application` your own
   * middleware does. Any client that gets through can read messages, publish, and write shared maps.
   */
  readonly auth?: "token" | "application" | undefined;
}
