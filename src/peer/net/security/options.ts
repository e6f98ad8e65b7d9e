/** The options that decide who may link to a peer or seed. */

import { setTimeout as sleep } from "node:timers/promises";
import { HearsayError } from "../../api/errors.ts";
import { checkNames, checkPlainNames } from "../../api/options/option-names.ts";
import { readVariable } from "../platform/read-variable.ts";
import { checkUsable, followCertificates, readCertificates, type TlsRole } from "./certificate-files.ts";
import { trustCertificates } from "./certificate-trust.ts";
import { pollCredentials } from "./file-polling.ts";
import type { Identity } from "./keys.ts";
import { type Warn, warnOfQuotes } from "./quotes.ts";
import { checkRuntime } from "./runtime-support.ts";
import { authorityOf } from "./secret.ts";
import { readSecrets, secretIn } from "./secret-texts.ts";
import { trustSecrets } from "./secret-trust.ts";
import { hasExpired, Security, type Trust } from "./security.ts";
import type { SecurityOptions, TlsOptions } from "./security-options.ts";

/** The authority's clock may be a little ahead, so startup waits up to this long for a certificate to become valid. */
const validityWaitMaxMs = 5_000;

/**
 * Whether a secret or `tls` is given, in the options or the environment.
 *
 * @throws HearsayError `bad-option` if `secret` is given but undefined, or if environment variables are contradictory
 */
export function hasCredentials(options: SecurityOptions): boolean {
  if ("tls" in withVariables(options)) return true;
  if ("secret" in options && options.secret === undefined) {
    throw new HearsayError(
      "bad-option",
      "secret is undefined. Is an environment variable missing? To use a generated secret on one machine, leave the option out",
    );
  }
  return withVariables(options).secret !== undefined;
}

/** The variables `HEARSAY_TLS_CERT`, `HEARSAY_TLS_KEY` and `HEARSAY_TLS_CA`. Empty ones are ignored. */
export function tlsVariables(read: typeof readVariable = readVariable): Partial<TlsOptions> {
  const [cert, key, ca] = ["HEARSAY_TLS_CERT", "HEARSAY_TLS_KEY", "HEARSAY_TLS_CA"].map(read);
  return { ...(cert ? { cert } : {}), ...(key ? { key } : {}), ...(ca ? { ca } : {}) };
}

/** Adds the secret or `tls` from the environment, if neither is given. */
function withVariables(options: SecurityOptions): SecurityOptions {
  if ("tls" in options || "secret" in options) return options;
  // With `insecure`, ignoring an unreadable secret would send plaintext to other machines. So let Deno's denial throw.
  const read = options.insecure ? (name: string) => process.env[name] : readVariable;
  const file = read("HEARSAY_SECRET_FILE")?.trim();
  const secret = file ? { file } : read("HEARSAY_SECRET") || undefined;
  const { cert, key, ca } = tlsVariables(read);
  if (cert === undefined && key === undefined && ca === undefined) {
    return secret === undefined ? options : { ...options, secret };
  }
  if (cert === undefined || key === undefined || ca === undefined) {
    throw new HearsayError("bad-option", "HEARSAY_TLS_CERT, HEARSAY_TLS_KEY and HEARSAY_TLS_CA must be given together");
  }
  if (secret === undefined) return { ...options, tls: { cert, key, ca } };
  const variable = file ? "HEARSAY_SECRET_FILE" : "HEARSAY_SECRET";
  throw new HearsayError("bad-option", `${variable} and HEARSAY_TLS_CERT are both set: choose one of the two`);
}

/**
 * The security for the secret or certificate; undefined without either.
 *
 * @param role - `server` for a seed, which never dials
 * @param warn - gets the warnings of the start. Default: they are process warnings
 * @throws HearsayError `bad-option` for an invalid secret, or a certificate or files that can't be used
 */
export async function securityOf(
  given: SecurityOptions,
  identity: Identity,
  role: TlsRole = "client",
  warn?: Warn,
): Promise<Security | undefined> {
  const options = withVariables(given);
  if ("tls" in options) return certifiedSecurity(options, identity, role);
  const secrets = await ("secret" in given
    ? secretsOf(options, "the secret", warn)
    : secretsOfVariables(options, warn));
  if (secrets === undefined) return undefined;
  checkRuntime("secret");
  const trustOf = async (texts: readonly string[]) => trustSecrets(identity, await Promise.all(texts.map(authorityOf)));
  const security = new Security(await trustOf(secrets));
  const { secret } = options;
  if (typeof secret === "object" && "file" in secret) {
    security.onClose = follow(secret.file, secrets, security, trustOf);
  }
  return security;
}

async function certifiedSecurity(
  { tls, secret }: SecurityOptions,
  identity: Identity,
  role: TlsRole,
): Promise<Security> {
  if (secret !== undefined) throw new HearsayError("bad-option", "secret and tls are both set: choose one");
  if (typeof tls !== "object" || tls === null) throw new HearsayError("bad-option", "tls must be { cert, key, ca }");
  checkNames(tls, { cert: true, key: true, ca: true }, "tls");
  checkRuntime("tls");
  const certificates = await readCertificates(tls);
  if (hasExpired(certificates.expiresAt)) {
    const end = new Date(certificates.expiresAt).toISOString();
    throw new HearsayError(
      "bad-option",
      `the certificate in tls.cert has expired at ${end}: renew it, or its intermediate authority if that has ended`,
    );
  }
  const earlyMs = certificates.validAt - Date.now();
  // Timers may fire a millisecond early.
  if (earlyMs > 0 && earlyMs <= validityWaitMaxMs) await sleep(earlyMs + 10);
  checkUsable(certificates, role);
  const security = new Security(trustCertificates(identity, certificates));
  security.onClose = followCertificates(tls, certificates, security, (changed) => {
    checkUsable(changed, role);
    security.replace(trustCertificates(identity, changed));
  });
  return security;
}

/**
 * Reads the secret file again every few seconds. An unreadable or empty file changes nothing, and is reported once.
 *
 * @param used - the current secrets
 * @returns a function that stops the polling
 */
function follow(
  file: string,
  used: readonly string[],
  security: Security,
  trustOf: (secrets: readonly string[]) => Promise<Trust>,
): () => void {
  let current = used.join("\n");
  let fault: string | undefined;
  return pollCredentials(file, security, async () => {
    const before = fault;
    fault = undefined;
    try {
      const secrets = await readSecrets(file);
      if (secrets.join("\n") === current) return;
      security.replace(await trustOf(secrets));
      current = secrets.join("\n");
    } catch (error) {
      fault = (error as Error).message;
      const message = `the earlier secrets stay in use: ${fault}`;
      if (fault !== before) security.onTrouble?.({ type: "credentials", state: "unread", message });
    }
  });
}

/**
 * Reads the secrets from `HEARSAY_SECRET` or `HEARSAY_SECRET_FILE`. Both may be set if they agree, because a
 * container's entry point often copies the file into `HEARSAY_SECRET`.
 */
async function secretsOfVariables(options: SecurityOptions, warn?: Warn): Promise<readonly string[] | undefined> {
  const { secret } = options;
  if (typeof secret !== "object" || !("file" in secret)) return secretsOf(options, "HEARSAY_SECRET", warn);
  warnOfQuotes(secret.file, "HEARSAY_SECRET_FILE", warn);
  const secrets = await readSecrets(secret.file, warn, "HEARSAY_SECRET_FILE");
  const text = readVariable("HEARSAY_SECRET");
  if (!text || secrets.includes(secretIn(text, "HEARSAY_SECRET", warn))) return secrets;
  throw new HearsayError(
    "bad-option",
    "HEARSAY_SECRET and HEARSAY_SECRET_FILE have different secrets: set only one of them",
  );
}

async function secretsOf(options: SecurityOptions, place: string, warn?: Warn): Promise<readonly string[] | undefined> {
  if (!hasCredentials(options)) return undefined;
  const { secret } = options;
  checkPlainNames(secret, { file: true }, "secret");
  if (typeof secret === "object" && secret !== null && "file" in secret) return readSecrets(secret.file, warn);
  const secrets = typeof secret === "string" ? [secret] : secret;
  if (!Array.isArray(secrets) || secrets.length === 0 || !secrets.every((one) => typeof one === "string")) {
    throw new HearsayError(
      "bad-option",
      "secret must be a string, an array of strings, or { file } with one secret per line",
    );
  }
  return secrets.map((text) => secretIn(text, place, warn));
}
