/** Makes TLS accept an intermediate authority without its root. Vault and cert-manager often hand out only that one. */

import type { X509Certificate } from "node:crypto";
import { hasOpenSsl } from "../../api/js-runtime.ts";
import { pemOf } from "./pem.ts";
import type { Credentials } from "./security.ts";

/** An authority in the option `ca`. */
export interface ListedAuthority {
  readonly certificate: X509Certificate;
  /** Its PEM as it was given, which may have trust settings of OpenSSL. */
  readonly text: string;
}

/** What `openssl x509 -addtrust serverAuth -addtrust clientAuth` appends to a certificate, in DER. */
const trustedForTls = Buffer.from("3016301406082b0601050507030106082b06010505070302", "hex");

/**
 * The options of TLS that end a chain at any of these authorities. Each runtime has its own way:
 *
 * - Node.js has `allowPartialTrustChain`, but its servers ignore that. Its OpenSSL takes trust settings instead.
 * - Bun can't read trust settings, and obeys `allowPartialTrustChain`.
 * - Deno can't read them either, and needs nothing.
 */
export function anchorsOf(authorities: readonly ListedAuthority[]): Pick<Credentials, "ca" | "allowPartialTrustChain"> {
  // If an authority's issuer is listed too, let the chain continue to that issuer, so that its constraints apply.
  const lacksIssuer = ({ certificate }: ListedAuthority) =>
    certificate.ca && !authorities.some((other) => isIssuedBy(certificate, other.certificate));
  if (!hasOpenSsl) {
    const ca = authorities.map(({ text }) => text).join("");
    return authorities.some(lacksIssuer) ? { ca, allowPartialTrustChain: true } : { ca };
  }
  return { ca: authorities.map((one) => (lacksIssuer(one) ? trusted(one) : one.text)).join("") };
}

/** Whether `issuer` has signed the certificate. A root has signed itself. */
export function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.issuer === issuer.subject && certificate.verify(issuer.publicKey);
}

function trusted({ certificate, text }: ListedAuthority): string {
  if (text.startsWith("-----BEGIN TRUSTED ")) return text;
  return pemOf("TRUSTED CERTIFICATE", Buffer.concat([certificate.raw, trustedForTls]).toString("base64"));
}
