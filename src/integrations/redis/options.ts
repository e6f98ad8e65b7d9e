/** The options of {@link serveRedis}. Users see these types, so they need no types of Node.js. */

/** Options of {@link serveRedis}, all of them optional. */
export interface RedisOptions {
  /** Default: 6379. 0 takes any free port. */
  readonly port?: number | undefined;
  /** Default: 127.0.0.1. A port needs `password`, and also `tls` if other machines can reach its host. */
  readonly host?: string | undefined;
  /**
   * A Unix socket to listen on, instead of a port. It needs no password, because only your own user may open its file.
   * With `password` or `insecure`, the umask decides who may. Default: none.
   */
  readonly path?: string | undefined;
  /**
   * What clients must give to `AUTH`: a string, or a file with one line, which is read at the start. The username is
   * `default`. Default: `HEARSAY_REDIS_PASSWORD` or the file in `HEARSAY_REDIS_PASSWORD_FILE`, else none.
   */
  readonly password?: string | { readonly file: string } | undefined;
  /** Makes the port speak only TLS, for `rediss://`. Changed files are read again within ten seconds. Default: none. */
  readonly tls?: RedisTlsOptions | undefined;
  /** Allows a port without a password, or without TLS. Whoever reaches it can use every topic. Default: false. */
  readonly insecure?: boolean | undefined;
  /** The maximum number of clients. Further clients get an error, and are disconnected. Default: 10,000. */
  readonly maxClients?: number | undefined;
  /**
   * Whose subscribers the reply to `PUBLISH` counts. `network` asks the other peers that serve Redis clients, so the
   * reply takes a round trip. Default: `local`.
   */
  readonly publishCount?: "local" | "network" | undefined;
  /**
   * Gets a line for each client that is disconnected or refused, and for other problems: at most ten a second.
   * Default: `process.emitWarning`.
   */
  readonly onWarning?: ((line: string) => void) | undefined;
}

/** The server's certificate. Each field is a PEM file, read again when it changes, or a PEM string. */
export interface RedisTlsOptions {
  /** The certificate, followed by the intermediate ones. */
  readonly cert: string;
  /** Its private key. */
  readonly key: string;
}
