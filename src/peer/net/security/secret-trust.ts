/**
 * Trust by a shared secret. All peers derive the same authority from the secret, and certify their own identity keys
 * with it. So one handshake proves that the other side knows the secret, and which peer it is.
 *
 * TLS proves that the other side has the key of its certificate. This file checks who signed the certificate, in the
 * same way on all runtimes. Dates are ignored.
 */
import { createPublicKey, X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import type { PeerId } from "../../../protocol/core/model/identity.ts";
import { certifiedKeyOf, issueCertificate } from "./certificate.ts";
import { type Identity, idOfKey, idOfKeyBytes } from "./keys.ts";
import { type Authority, authorityName } from "./secret.ts";
import type { AuthFailure, Credentials, Proof, Trust } from "./security.ts";

/** Trusts peers certified by one of these authorities. There must be at least one: the first certifies this peer. */
export function trustSecrets(identity: Identity, authorities: readonly Authority[]): Trust {
  return {
    id: identity.id,
    fingerprints: authorities.map(({ fingerprint }) => fingerprint),
    expiresAt: undefined,
    credentials: credentialsOf(identity, authorities[0]!),
    verify: (socket) => verify(socket, authorities),
  };
}

function verify(socket: TLSSocket, authorities: readonly Authority[]): Proof | AuthFailure {
  // Only the first certificate counts. The rest of the chain has a size that an attacker controls.
  const { raw } = socket.getPeerCertificate() ?? {};
  if (raw === undefined) return { why: "no-certificate" };
  for (const { fingerprint, publicKey } of authorities) {
    const key = certifiedKeyOf(raw, { name: authorityName(fingerprint), publicKey }, idOfKeyBytes);
    if (key !== undefined) return proofOf(fingerprint, idOfKeyBytes(key));
  }
  // The fast check above recognizes only certificates that Hearsay wrote. Another implementation may encode them
  // differently, so fall back to a full parse.
  const certificate = new X509Certificate(raw);
  const authority = authorities.find(({ publicKey }) => certificate.verify(publicKey));
  if (authority === undefined) return { why: "wrong-secret" };
  if (certificate.publicKey.asymmetricKeyType !== "ed25519") return { why: "bad-certificate" };
  return proofOf(authority.fingerprint, idOfKey(certificate.publicKey));
}

function proofOf(fingerprint: string, id: PeerId): Proof {
  return {
    fingerprints: [fingerprint],
    expiresAt: Number.POSITIVE_INFINITY,
    names: [],
    sign: (hello) => hello,
    confirms: (hello) => hello.self.id === id,
  };
}

function credentialsOf({ id, privateKey }: Identity, { fingerprint, privateKey: issuerKey }: Authority): Credentials {
  const own = issueCertificate({
    subject: id,
    publicKey: createPublicKey(privateKey),
    issuer: authorityName(fingerprint),
    issuerKey,
    isAuthority: false,
  });
  // With the authority in `ca`, TLS would send its certificate too, and both sides would check both chains.
  return { key: privateKey.export({ format: "pem", type: "pkcs8" }) as string, cert: own, ca: [] };
}
