/** A private certificate authority, created with OpenSSL in its own folder. */
import { execFileSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TlsOptions } from "../../../../src/peer/net/security/security-options.ts";

/** The contents of a certificate. */
export interface Request {
  /** The validity period, in milliseconds since 1970. Default: from an hour ago until a day from now. */
  readonly from?: number;
  readonly to?: number;
  readonly uris?: readonly string[];
  /** Its extended key usage, such as `serverAuth`. Default: none, which allows all. */
  readonly usage?: string;
}

const hourMs = 3_600_000;

/** An authority, and the files of the certificates that it has issued. */
export class TestAuthority {
  /** The file of its certificate. */
  readonly ca: string;
  readonly #folder: string;
  /** The file of its own certificate, even if it is not the root. */
  readonly own: string;
  readonly #key: string;
  /** The intermediate certificates, which a peer sends along with its own. */
  readonly #chain: string;

  /** `above` is the parent authority. Default: self-signed. */
  constructor(folder: string, name: string, above?: TestAuthority, request: Request = {}) {
    this.#folder = join(folder, name);
    mkdirSync(this.#folder);
    writeFileSync(join(this.#folder, "index.txt"), "");
    const isRoot = above === undefined;
    const own = (above ?? this).#issue(this.#folder, name, "basicConstraints=critical,CA:TRUE", request, isRoot);
    this.own = own.cert;
    this.#key = own.key;
    this.#chain = isRoot ? "" : own.text;
    this.ca = isRoot ? own.cert : above.ca;
  }

  /** Issues a certificate, and returns the TLS files for a peer or seed. */
  issue(name: string, request: Request = {}): TlsOptions {
    const uris = (request.uris ?? []).map((uri, index) => `URI.${index}=${uri}\n`).join("");
    const names = uris === "" ? "" : `subjectAltName=@names\n[names]\n${uris}`;
    const usage = request.usage === undefined ? "" : `extendedKeyUsage=${request.usage}\n`;
    const { cert, key, text } = this.#issue(this.#folder, name, `basicConstraints=CA:FALSE\n${usage}${names}`, request);
    writeFileSync(cert, text + this.#chain);
    return { cert, key, ca: this.ca };
  }

  #issue(folder: string, name: string, extensions: string, { from, to }: Request, signsItself = false) {
    const file = (ending: string) => join(folder, `${name}.${ending}`);
    writeFileSync(file("extensions"), extensions);
    const [cert, key, request] = [file("crt"), file("key"), file("csr")];
    const curve = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"];
    openssl("req", ...curve, "-keyout", key, "-out", request, "-subj", `/CN=${name}`);
    const config = join(this.#folder, "ca.conf");
    writeFileSync(
      config,
      `[ca]\ndefault_ca=own\n[own]\ndatabase=${this.#folder}/index.txt\nnew_certs_dir=${this.#folder}\nrand_serial=yes\n` +
        "default_md=sha256\nunique_subject=no\npolicy=any\n[any]\ncommonName=supplied\n",
    );
    const issuer = signsItself ? ["-selfsign", "-keyfile", key] : ["-cert", this.own, "-keyfile", this.#key];
    const dates = [
      "-startdate",
      dateOf(from ?? Date.now() - hourMs),
      "-enddate",
      dateOf(to ?? Date.now() + 24 * hourMs),
    ];
    const what = ["-in", request, "-out", cert, "-extfile", file("extensions"), "-notext", "-batch"];
    openssl("ca", "-config", config, ...issuer, ...dates, ...what);
    return { cert, key, text: readFileSync(cert, "utf8") };
  }
}

/** Formats a time like `20261231235959Z`. */
function dateOf(ms: number): string {
  return `${new Date(ms)
    .toISOString()
    .replace(/\.\d+|[-:T]/g, "")
    .replace("Z", "")}Z`;
}

function openssl(...words: string[]): void {
  execFileSync("openssl", words, { stdio: ["ignore", "ignore", "pipe"] });
}
