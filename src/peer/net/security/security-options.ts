/** Who may link to a peer or seed. Users see these types, so they need no types of Node.js. */

/** A certificate from your own authority. Each field is a PEM file, read again when it changes, or a PEM string. */
export interface TlsOptions {
  /**
   * This program's certificate, followed by the intermediate ones. A peer's needs the extended key usages `serverAuth`
   * and `clientAuth`, and a seed's only `serverAuth`. Startup fails with `bad-option` if one is missing, or if the
   * certificate is not valid at that time.
   */
  readonly cert: string;
  /** The private key of the certificate. Startup fails with `bad-option` if it has a passphrase or doesn't match. */
  readonly key: string;
  /**
   * The authorities whose certificates are accepted: roots or intermediate ones. With an intermediate but not its root,
   * the root's other intermediates are not trusted. Host names are not checked.
   */
  readonly ca: string;
}

/** Which peers and seeds may link to each other. */
export interface SecurityOptions {
  /**
   * The network's secret. Links are encrypted, and only peers with the secret get in. Use a value from
   * `hearsay secret`, or any string of at least 16 characters. To change the secret, give several: the first is this
   * peer's own, and all are accepted. Or name a file with one secret on each line, which is read again when it changes.
   * Default: `HEARSAY_SECRET` or the file in `HEARSAY_SECRET_FILE`. If both are set, the file must contain that secret.
   * With neither, a secret that is generated for the data directory or for this user, and serves only this machine. An
   * explicit `undefined` fails at startup, so that an unset variable can't go unnoticed.
   */
  readonly secret?: string | readonly string[] | { readonly file: string };
  /**
   * For networks with their own certificate authority, instead of a secret. Links are encrypted, and only peers with a
   * certificate get in. Default: the files in `HEARSAY_TLS_CERT`, `HEARSAY_TLS_KEY` and `HEARSAY_TLS_CA`, else none.
   */
  readonly tls?: TlsOptions;
  /**
   * Allows links without encryption. Without `secret` or `tls`, no secret is generated, and anyone can join, read and
   * publish. With one of them, peers that have none are accepted too, so that a network can change to encrypted links.
   * Default: false.
   */
  readonly insecure?: boolean;
}
