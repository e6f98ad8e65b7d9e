/**
 * Trust by a shared secret. All peers derive the same authority from the secret, and certify their own identity keys
 * with it. So one handshake proves that the other side knows the secret, and which peer it is.
 *
 * TLS proves that the other side has the key of its certificate. This file checks who signed the certificate, in the
 * same way on all runtimes. Dates are ignored.
 */
import { createPublicKey, X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import { issueCertificate } from "./certificate.js";
import { type Identity, idOfKey } from "./keys.js";
import { type Authority, authorityName } from "./secret.js";
import type { Credentials, Distrust, Proof, Trust } from "./security.js";

/** Trusts peers certified by one of these authorities. There must be at least one: the first certifies this peer. */
export function trustSecrets(identity: Identity, authorities: readonly Authority[]): Trust {
  return {
    id: identity.id,
    marks: authorities.map(({ mark }) => mark),
    expiresAt: undefined,
    credentials: credentialsOf(identity, authorities[0]!),
    judge: (socket) => judge(socket, authorities),
  };
}

function judge(socket: TLSSocket, authorities: readonly Authority[]): Proof | Distrust {
  const { raw } = socket.getPeerCertificate() ?? {};
  if (raw === undefined) return { why: "no-certificate" };
  const certificate = new X509Certificate(raw);
  const authority = authorities.find(({ publicKey }) => certificate.verify(publicKey));
  if (authority === undefined) return { why: "wrong-secret" };
  if (certificate.publicKey.asymmetricKeyType !== "ed25519") return { why: "bad-certificate" };
  const id = idOfKey(certificate.publicKey);
  return {
    marks: [authority.mark],
    expiresAt: Number.POSITIVE_INFINITY,
    names: [],
    sign: (hello) => hello,
    confirms: (hello) => hello.self.id === id,
  };
}

function credentialsOf(
  { id, privateKey }: Identity,
  { mark, certificate, privateKey: issuerKey }: Authority,
): Credentials {
  const own = issueCertificate({
    subject: id,
    publicKey: createPublicKey(privateKey),
    issuer: authorityName(mark),
    issuerKey,
    isAuthority: false,
  });
  return { key: privateKey.export({ format: "pem", type: "pkcs8" }) as string, cert: own, ca: certificate };
}
