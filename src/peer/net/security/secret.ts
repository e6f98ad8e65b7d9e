/** A network's secret. All peers derive the same certificate authority from it: see secret-trust.ts. */
import { createHash, createPublicKey, hkdfSync, type KeyObject, randomBytes, scrypt } from "node:crypto";
import { promisify } from "node:util";
import { HearsayError } from "../../api/errors.ts";
import { issueCertificate } from "./certificate.ts";
import { ed25519KeyOf } from "./keys.ts";

/** The certificate authority that is derived from a secret. */
export interface Authority {
  /** 16 hex digits of the key's hash. They name the secret in logs, without revealing it. */
  readonly fingerprint: string;
  /** The authority's own certificate in PEM, the same at all peers. */
  readonly certificate: string;
  readonly publicKey: KeyObject;
  readonly privateKey: KeyObject;
}

/** The beginning of all secrets from {@link createSecret}. */
export const secretPrefix = "hs1_";
const randomLength = 32;
const checksumLength = 4;
/** Minimum length of a user-chosen secret, in characters. */
export const secretMinLength = 16;
/**
 * Anyone who dials a peer sees a signature by the derived key, and can test guesses offline. So each guess must be
 * expensive: some 300 ms and 16 MiB, the minimum for scrypt in OWASP's Password Storage Cheat Sheet.
 */
const scryptCost = { N: 16_384, r: 8, p: 5, maxmem: 33_554_432 };

const slowHash = promisify<string, string, number, typeof scryptCost, Buffer>(scrypt);

/** Makes a new secret: `hs1_`, then 32 random bytes and a checksum, in base64url. */
export function createSecret(): string {
  const random = randomBytes(randomLength);
  return secretPrefix + Buffer.concat([random, checksumOf(random)]).toString("base64url");
}

/**
 * The authority for a secret.
 *
 * @param secret - white space around it is ignored
 * @throws HearsayError `bad-option` for a secret that is too short, or a generated secret with a typing error
 */
export async function authorityOf(secret: string): Promise<Authority> {
  const privateKey = ed25519KeyOf(await keySeedOf(secret));
  const publicKey = createPublicKey(privateKey);
  const fingerprint = fingerprintOf(publicKey);
  const name = authorityName(fingerprint);
  return {
    fingerprint,
    publicKey,
    privateKey,
    // Created lazily: handshakes don't need this certificate, so startup need not pay for its signature.
    get certificate() {
      return issueCertificate({ subject: name, publicKey, issuer: name, issuerKey: privateKey, isAuthority: true });
    },
  };
}

/** The fingerprint that identifies an authority in logs and records: 16 hex digits of its key's hash. */
export function fingerprintOf(publicKey: KeyObject): string {
  return createHash("sha256")
    .update(publicKey.export({ format: "der", type: "spki" }))
    .digest("hex")
    .slice(0, 16);
}

/** The authority's name in certificates. It includes the fingerprint, because TLS tries only one authority per name. */
export function authorityName(fingerprint: string): string {
  return `hearsay ${fingerprint}`;
}

async function keySeedOf(text: string): Promise<Buffer> {
  // Files and variables often end in an invisible line break.
  const secret = text.trim();
  if (/\p{Cc}/u.test(secret)) {
    throw new HearsayError("bad-option", "a secret must be one line of UTF-8 text, without control characters");
  }
  // Look for the prefix anywhere, so that a generated secret in quotation marks is rejected, not used as a passphrase.
  if (secret.includes(secretPrefix)) return Buffer.from(hkdfSync("sha256", randomOf(secret), "", "hearsay secret", 32));
  if ([...secret].length >= secretMinLength) return slowHash(secret.normalize("NFC"), "hearsay secret", 32, scryptCost);
  throw new HearsayError(
    "bad-option",
    `a secret must have at least ${secretMinLength} characters; "hearsay secret" prints a good one`,
  );
}

/** Whether a text is a complete and unchanged result of {@link createSecret}. */
export function isCreatedSecret(text: string): boolean {
  return text.startsWith(secretPrefix) && checkedRandomOf(text) !== undefined;
}

function checkedRandomOf(secret: string): Buffer | undefined {
  const decoded = Buffer.from(secret.slice(secretPrefix.length), "base64url");
  const random = decoded.subarray(0, randomLength);
  const isWhole =
    decoded.length === randomLength + checksumLength && decoded.subarray(randomLength).equals(checksumOf(random));
  return isWhole ? random : undefined;
}

function randomOf(secret: string): Buffer {
  const random = checkedRandomOf(secret);
  if (random !== undefined) return random;
  throw new HearsayError(
    "bad-option",
    `the secret with ${secretPrefix} is incomplete, or has a typo or quotation marks around it`,
  );
}

function checksumOf(random: Uint8Array): Buffer {
  return createHash("sha256").update("hearsay checksum").update(random).digest().subarray(0, checksumLength);
}
