/** Reads and checks the files of a certificate from an authority. Reads them again when they change. */
import { createPrivateKey, X509Certificate } from "node:crypto";
import type { CredentialsEvent } from "../../../protocol/core/peer-events.ts";
import { HearsayError } from "../../api/errors.ts";
import { readTextFile } from "../platform/text-file.ts";
import { pollCredentials } from "./file-polling.ts";
import { hasKey, pemIn, shownFileName } from "./key-text.ts";
import { encryptedKeyFault, pemBlocks, privateKeyBlock } from "./pem.ts";
import { fingerprintOf } from "./secret.ts";
import { type Credentials, hasExpired, type Security } from "./security.ts";
import type { TlsOptions } from "./security-options.ts";
import { anchorsOf, isIssuedBy } from "./trust-anchors.ts";

/** The end of a connection that a certificate must be good for. Peers dial, so they are clients; seeds are servers. */
export type TlsRole = "client" | "server";

/** The content of the files, in PEM, and the values derived from it. */
export interface Certificates extends Credentials {
  /**
   * Fingerprints of all authorities: 16 hex digits of each key's hash. The issuer of the local certificate is first.
   */
  readonly fingerprints: readonly string[];
  /** The roles that the certificate allows. */
  readonly roles: readonly TlsRole[];
  /** When the certificate becomes valid, in milliseconds since 1970. */
  readonly validAt: number;
  /** When the certificate or one of its intermediate ones expires, in milliseconds since 1970. */
  readonly expiresAt: number;
  /** When it is time to renew the certificate, because a third of its lifetime is left. */
  readonly renewAt: number;
}

/**
 * Reads the certificate, its key, and the authorities.
 *
 * @throws HearsayError `bad-option` for files that can't be read, are not PEM, or do not belong together
 */
export async function readCertificates(options: TlsOptions): Promise<Certificates> {
  const [certText, keyText, caText] = await Promise.all([
    textOf(options, "cert"),
    textOf(options, "key"),
    textOf(options, "ca"),
  ]);
  const presented = certificatesIn("cert", certText);
  const listed = certificatesIn("ca", caText);
  const key = keyIn(keyText);
  const chain = presented.map(({ certificate }) => certificate);
  const authorities = listed.map(({ certificate }) => certificate);
  const [own, last] = [chain[0]!, chain.at(-1)!];
  if (!own.checkPrivateKey(parsed("key", "private key", () => createPrivateKey(key)))) {
    throw new HearsayError("bad-option", "tls.key is not the key of the first certificate in tls.cert");
  }
  const expiresAt = Math.min(...chain.map(endOf), intermediateEnd(last, authorities));
  const renewAt = expiresAt - (expiresAt - Date.parse(own.validFrom)) / 3;
  const heightOf = ({ subject }: X509Certificate) => chain.findLastIndex(({ issuer }) => issuer === subject);
  const fingerprints = authorities
    .sort((a, b) => heightOf(b) - heightOf(a))
    .map(({ publicKey }) => fingerprintOf(publicKey));
  const cert = presented.map(({ text }) => text).join("");
  const validAt = Date.parse(own.validFrom);
  return { cert, key, ...anchorsOf(listed), fingerprints, roles: rolesOf(own), validAt, expiresAt, renewAt };
}

/** @throws HearsayError `bad-option` if the certificate has the wrong key usage, or is not valid yet */
export function checkUsable({ roles, validAt }: Certificates, role: TlsRole): void {
  if (!roles.includes(role)) {
    const purpose = roles.length === 0 ? "neither for servers nor for clients" : `for ${roles[0]}s only`;
    throw new HearsayError(
      "bad-option",
      `the certificate in tls.cert is ${purpose}: issue it with the extended key usages serverAuth and clientAuth`,
    );
  }
  if (validAt <= Date.now()) return;
  const start = new Date(validAt).toISOString();
  throw new HearsayError(
    "bad-option",
    `the certificate in tls.cert is not valid before ${start}: wait until then, or correct this machine's clock`,
  );
}

/**
 * Reads the files again every few seconds, and calls `changed` with new ones. Invalid files change nothing, and are
 * reported. It also reports when a third of the certificate's lifetime is left, and when it has expired.
 *
 * @param used - the certificates that were read at the start
 * @returns a function that stops the polling
 */
export function followCertificates(
  options: TlsOptions,
  used: Certificates,
  security: Security,
  changed: (certificates: Certificates) => void,
): () => void {
  let current = used;
  let fault: string | undefined;
  let stage: "expiring" | "expired" | undefined;
  const report = (state: CredentialsEvent["state"], message: string) =>
    security.onTrouble?.({ type: "credentials", state, message });
  return pollCredentials(options.key, security, async () => {
    // Certificates of other peers may have expired.
    security.onRevalidate?.();
    const before = fault;
    fault = undefined;
    try {
      const read = await readCertificates(options);
      if (read.cert !== current.cert || read.ca !== current.ca) {
        changed(read);
        current = read;
      }
    } catch (error) {
      fault = (error as Error).message;
      if (fault !== before) report("unread", `the earlier certificate stays in use: ${fault}`);
    }
    const lastStage = stage;
    stage = hasExpired(current.expiresAt) ? "expired" : hasExpired(current.renewAt) ? "expiring" : undefined;
    if (stage === undefined || stage === lastStage) return;
    const end = new Date(current.expiresAt).toISOString();
    const then = stage === "expired" ? `has expired at ${end}: others refuse it` : `expires at ${end}: renew it`;
    report(stage, `this program's certificate ${then}`);
  });
}

async function textOf(options: TlsOptions, name: keyof TlsOptions): Promise<string> {
  const given = options[name];
  if (typeof given !== "string" || given === "") {
    throw new HearsayError("bad-option", `tls.${name} is ${given === undefined ? "missing" : "no text"}: name a file`);
  }
  const text = given.includes("-----BEGIN ")
    ? given
    : await readTextFile(given).catch(({ message }: Error) => {
        if (pemIn(given) !== undefined) return given;
        const fault = hasKey(given)
          ? "is neither PEM nor the name of a file"
          : `can't be read: ${shownFileName(given)}: ${message}`;
        throw new HearsayError("bad-option", `tls.${name} ${fault}`);
      });
  if ((pemIn(text) ?? text) === text) return text;
  throw new HearsayError("bad-option", `tls.${name} is PEM in base64: decode it with "base64 -d"`);
}

/** All certificates in a file, at least one. */
function certificatesIn(name: keyof TlsOptions, pem: string): { certificate: X509Certificate; text: string }[] {
  const blocks = pemBlocks(pem).filter(({ label }) => label.endsWith("CERTIFICATE"));
  if (blocks.length === 0) throw new HearsayError("bad-option", `tls.${name} holds no certificate in PEM`);
  return blocks.map(({ text }) => ({
    certificate: parsed(name, "certificate", () => new X509Certificate(text)),
    text,
  }));
}

function keyIn(pem: string): string {
  const block = privateKeyBlock(pem);
  if (block === undefined) throw new HearsayError("bad-option", "tls.key holds no private key in PEM");
  if (block.isEncrypted) throw new HearsayError("bad-option", `tls.key ${encryptedKeyFault}`);
  return block.text;
}

function endOf({ validTo }: X509Certificate): number {
  return Date.parse(validTo);
}

/** When the intermediate authority in `ca` that has signed a certificate expires; `Infinity` without one. */
function intermediateEnd(certificate: X509Certificate, authorities: readonly X509Certificate[]): number {
  const issuers = authorities.filter((one) => isIssuedBy(certificate, one));
  const isRoot = ({ subject, issuer }: X509Certificate) => subject === issuer;
  // An authority may be listed twice: renewed, or also as a root.
  return issuers.length === 0 || issuers.some(isRoot) ? Number.POSITIVE_INFINITY : Math.max(...issuers.map(endOf));
}

/** The identifiers of extended key usage (RFC 5280, section 4.2.1.12), in DER. */
const usageIds = { extension: "0603551d25", server: "06082b06010505070301", client: "06082b06010505070302" };

/**
 * The roles that a certificate's extended key usage allows, or all roles if it lacks that extension. This searches the
 * raw bytes, because `keyUsage` is always undefined on Deno.
 */
function rolesOf({ raw }: X509Certificate): TlsRole[] {
  const has = (id: string) => raw.includes(Buffer.from(id, "hex"));
  return (["server", "client"] as const).filter((role) => !has(usageIds.extension) || has(usageIds[role]));
}

function parsed<Value>(name: keyof TlsOptions, what: string, read: () => Value): Value {
  try {
    return read();
  } catch (cause) {
    throw new HearsayError("bad-option", `tls.${name} has an invalid ${what}: ${(cause as Error).message}`, { cause });
  }
}
