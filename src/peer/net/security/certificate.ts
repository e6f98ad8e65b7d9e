/**
 * Writes X.509 certificates (RFC 5280) for Ed25519 keys (RFC 8410). Only a few fields vary, so this needs no library.
 * Tests read the result with OpenSSL.
 */
import { createHash, createPublicKey, type KeyObject, sign, verify } from "node:crypto";
import { pemOf } from "./pem.ts";

/** The content of a certificate. */
export interface CertificateClaims {
  /** Common name of the key's owner. */
  readonly subject: string;
  readonly publicKey: KeyObject;
  /** Common name of the authority that signs. */
  readonly issuer: string;
  readonly issuerKey: KeyObject;
  /** Whether the owner may issue certificates too. */
  readonly isAuthority: boolean;
}

const tags = { integer: 0x02, bits: 0x03, utf8: 0x0c, utcTime: 0x17, time: 0x18, sequence: 0x30, set: 0x31 };
const extensions = 0xa3;

const version3 = bytes("a0 03 02 01 02");
const ed25519 = bytes("30 05 06 03 2b 65 70");
const commonName = bytes("06 03 55 04 03");
/** Critical basicConstraints: this is an authority. Critical keyUsage: it signs certificates. */
const authorityExtensions = bytes(
  "30 0f 06 03 55 1d 13 01 01 ff 04 05 30 03 01 01 ff 30 0e 06 03 55 1d 0f 01 01 ff 04 04 03 02 02 04",
);

const serialBytes = 16;
const keyBytes = 32;
const signatureBytes = 64;
const serialHead = Buffer.concat([version3, Buffer.from([tags.integer, serialBytes])]);
/** What precedes an Ed25519 key in a `SubjectPublicKeyInfo` (RFC 8410). */
const keyHead = bytes("30 2a 30 05 06 03 2b 65 70 03 21 00");
/** What follows the key of a peer: the algorithm, the three bytes that begin a bit string, and the signature. */
const tailBytes = ed25519.length + 3 + signatureBytes;

/** From 1970 to 9999: nothing expires, and a wrong clock locks no peer out. */
const validity = der(
  tags.sequence,
  der(tags.utcTime, Buffer.from("700101000000Z")),
  der(tags.time, Buffer.from("99991231235959Z")),
);

/** Makes a certificate, in PEM. The same claims make the same bytes. */
export function issueCertificate({ subject, publicKey, issuer, issuerKey, isAuthority }: CertificateClaims): string {
  const key = publicKey.export({ format: "der", type: "spki" });
  const unsigned = unsignedOf({ subject, issuer, isAuthority }, serialOf(key, issuerKey), key);
  return pemOf("CERTIFICATE", signedOf(unsigned, sign(null, unsigned, issuerKey)).toString("base64"));
}

/**
 * The public key in a certificate that {@link issueCertificate} has made for a peer, if this issuer has signed it.
 * Undefined for any other bytes. It writes the certificate again and compares, which is quicker than OpenSSL's parser.
 *
 * @param raw - the certificate in DER
 * @param subjectOf - the common name that belongs to a key
 */
export function certifiedKeyOf(
  raw: Buffer,
  issuer: { readonly name: string; readonly publicKey: KeyObject },
  subjectOf: (key: Uint8Array) => string,
): Uint8Array | undefined {
  const signature = raw.subarray(-signatureBytes);
  const key = raw.subarray(-tailBytes - keyBytes, -tailBytes);
  const serialAt = raw.indexOf(serialHead) + serialHead.length;
  const serial = raw.subarray(serialAt, serialAt + serialBytes);
  const names = { subject: subjectOf(key), issuer: issuer.name, isAuthority: false };
  const unsigned = unsignedOf(names, serial, Buffer.concat([keyHead, key]));
  if (key.length !== keyBytes || !signedOf(unsigned, signature).equals(raw)) return undefined;
  return verify(null, unsigned, issuer.publicKey, signature) ? key : undefined;
}

/** The `TBSCertificate`. `key` is a `SubjectPublicKeyInfo`. */
function unsignedOf(
  { subject, issuer, isAuthority }: Omit<CertificateClaims, "publicKey" | "issuerKey">,
  serial: Buffer,
  key: Buffer,
): Buffer {
  return der(
    tags.sequence,
    version3,
    der(tags.integer, serial),
    ed25519,
    nameOf(issuer),
    validity,
    nameOf(subject),
    key,
    ...(isAuthority ? [der(extensions, der(tags.sequence, authorityExtensions))] : []),
  );
}

function signedOf(unsigned: Buffer, signature: Buffer): Buffer {
  return der(tags.sequence, unsigned, ed25519, der(tags.bits, Buffer.from([0]), signature));
}

/** A positive number of 16 bytes, different for each key and issuer. */
function serialOf(key: Buffer, issuerKey: KeyObject): Buffer {
  const issuer = createPublicKey(issuerKey).export({ format: "der", type: "spki" });
  const serial = createHash("sha256").update(key).update(issuer).digest().subarray(0, serialBytes);
  serial[0] = (serial[0]! & 0x7f) | 0x40;
  return serial;
}

function nameOf(text: string): Buffer {
  return der(tags.sequence, der(tags.set, der(tags.sequence, commonName, der(tags.utf8, Buffer.from(text)))));
}

/** A field in DER: tag, length, content. The content must have fewer than 65,536 bytes. */
function der(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const length = parts.reduce((sum, part) => sum + part.length, 0);
  const head = length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  const field = Buffer.allocUnsafe(1 + head.length + length);
  field[0] = tag;
  field.set(head, 1);
  for (let i = 0, at = 1 + head.length; i < parts.length; at += parts[i++]!.length) field.set(parts[i]!, at);
  return field;
}

function bytes(hex: string): Buffer {
  return Buffer.from(hex.replaceAll(" ", ""), "hex");
}
