/** Who may link to a peer or seed. Users see these types, so they need no types of Node.js. */

/** A certificate from your own authority. Each field is a PEM file, read again when it changes, or a PEM string. */
export interface TlsOptions {
  /** This program's certificate, followed by the intermediate ones. It must be valid for both servers and clients. */
  readonly cert: string;
  /** The private key of the certificate. */
  readonly key: string;
  /** The authorities whose certificates are accepted: roots or intermediate ones. */
  readonly ca: string;
}

/** Which peers and seeds may link to each other. */
export interface SecurityOptions {
  /**
   * The network's secret. Links are encrypted, and only peers with the secret get in. Use a value from
   * `hearsay secret`, or any string of at least 16 characters. To change the secret, give several: the first is this
   * peer's own, and all are accepted. Or name a file with one secret on each line, which is read again when it changes.
   * Default: `HEARSAY_SECRET` or the file in `HEARSAY_SECRET_FILE`, else none.
   */
  readonly secret?: string | readonly string[] | { readonly file: string };
  /**
   * For networks with their own certificate authority, instead of a secret. Links are encrypted, and only peers with a
   * certificate get in. Default: the files in `HEARSAY_TLS_CERT`, `HEARSAY_TLS_KEY` and `HEARSAY_TLS_CA`, else none.
   */
  readonly tls?: TlsOptions;
  /**
   * Allows links without encryption. Without a secret or `tls`, other machines may then join, read and publish. With
   * one of them, peers that have none are accepted too, so that a network can change to encrypted links. Default:
   * false.
   */
  readonly insecure?: boolean;
}
