/** The options for secrets and certificates. */

import { checkExposure, isConfined } from "../../../peer/net/security/exposure.ts";
import { createIdentity } from "../../../peer/net/security/keys.ts";
import { tlsVariables } from "../../../peer/net/security/options.ts";
import type { Security } from "../../../peer/net/security/security.ts";
import type { SecurityOptions, TlsOptions } from "../../../peer/net/security/security-options.ts";
import { type Address, isLoopback } from "../../../protocol/core/model/address.ts";
import { nativeSecurity } from "../../../runtime/native-security.ts";
import { given } from "../../../runtime/option-checks.ts";
import { usageFailure } from "../failure.ts";
import type { Output } from "../terminal/output.ts";

/** Options for encrypted links. There is none for the secret itself: all users of a machine can read command lines. */
export interface SecretOptions {
  /** File with the secret, or with several secrets, one a line, while a network changes its secret. */
  readonly secretFile?: string;
  /** Files of a certificate, its key, and the accepted authorities. They replace a secret. */
  readonly tlsCert?: string;
  readonly tlsKey?: string;
  readonly tlsCa?: string;
  readonly insecure?: boolean;
}

/** Converts the options for the API. Throws a {@link Failure} if a certificate has no key or no authorities. */
export function secretOf({ secretFile, tlsCert, tlsKey, tlsCa, insecure }: SecretOptions): SecurityOptions {
  const files = given({ cert: tlsCert, key: tlsKey, ca: tlsCa });
  const isCertified = Object.keys(files).length > 0;
  const tls = { ...tlsVariables(), ...files };
  if (isCertified && Object.keys(tls).length < 3)
    throw usageFailure("--tls-cert, --tls-key and --tls-ca must be given together");
  return {
    ...(isCertified ? { tls: tls as TlsOptions } : {}),
    ...(secretFile === undefined ? {} : { secret: { file: secretFile } }),
    ...(insecure === undefined ? {} : { insecure }),
  };
}

/**
 * The credentials of a command that only dials. Throws an ExposedError if it would dial another machine without any.
 */
export function clientSecurityOf(options: SecretOptions, contacts: readonly Address[]): Promise<Security | undefined> {
  const security = secretOf(options);
  checkExposure(security, { contacts });
  return nativeSecurity(security, createIdentity());
}

/** Prints the fingerprints of the secrets. If they were generated for this user, it says who can connect instead. */
export function printSecurity(
  output: Output,
  options: SecretOptions & { readonly dataDir?: string | undefined; readonly host?: string | undefined },
  secrets: readonly string[],
): void {
  if (options.dataDir !== undefined || !isConfined(secretOf(options))) {
    if (secrets.length > 0) output.note(`Links are encrypted; fingerprints: ${secrets.join(", ")}`);
  } else if (options.host === undefined) {
    output.note(
      "Only this machine can reach it. To let other machines or users in, start all seeds and peers with the same --secret-file",
    );
  }
}

/**
 * Says who can connect to a classic program, which has no secret, unless the user has chosen that.
 *
 * @param host - where it listens; undefined for all interfaces
 * @param hasList - false for a seed that has found no list of seeds
 */
export function printClassicReach(
  output: Output,
  port: number,
  host: string | undefined,
  chosen: { readonly host?: string | undefined; readonly insecure?: boolean },
  hasList = true,
): void {
  const isOpen = host === undefined || !isLoopback(host);
  if (isOpen && chosen.insecure !== true)
    output.warning(
      `everybody who can reach port ${port} can join, read and publish; --host 127.0.0.1 keeps others out`,
    );
  if (!isOpen && chosen.host === undefined)
    output.note(
      hasList
        ? "Only this machine can reach it, because its seed list names only loopback. To let other machines in, list the seeds by their IPs"
        : "Only this machine can reach it, because it has no seed list. To let other machines in, list the seeds by their IPs in config.txt, or give --host 0.0.0.0",
    );
}
