import { execFileSync } from "node:child_process";
import { createPublicKey, generateKeyPairSync, hkdfSync, scryptSync, X509Certificate } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { issueCertificate } from "../../../../src/peer/net/security/certificate.ts";
import { authorityName, authorityOf, createSecret } from "../../../../src/peer/net/security/secret.ts";
import { tempFolder } from "../../../support/cleanup.ts";

test("OpenSSL reads the certificates, and finds that one has signed the other", async () => {
  const { fingerprint, certificate, privateKey } = await authorityOf(createSecret());
  const { publicKey } = generateKeyPairSync("ed25519");
  const issuer = authorityName(fingerprint);
  const own = issueCertificate({ subject: "a peer", publicKey, issuer, issuerKey: privateKey, isAuthority: false });
  const read = new X509Certificate(own);
  expect(read).toMatchObject({ subject: "CN=a peer", issuer: `CN=hearsay ${fingerprint}`, ca: false });
  expect([read.validFrom, read.validTo]).toEqual(["Jan  1 00:00:00 1970 GMT", "Dec 31 23:59:59 9999 GMT"]);
  const authority = new X509Certificate(certificate);
  expect(authority.ca).toBe(true);
  expect([read.checkIssued(authority), read.verify(createPublicKey(privateKey))]).toEqual([true, true]);
  const folder = tempFolder();
  const [ca, leaf] = [join(folder, "ca.pem"), join(folder, "own.pem")];
  writeFileSync(ca, certificate);
  writeFileSync(leaf, own);
  const printed = execFileSync("openssl", ["verify", "-CAfile", ca, leaf], { encoding: "utf8" });
  expect(printed).toContain("own.pem: OK");
});

test("a secret derives the key that the specification gives", async () => {
  const seedOf = async (secret: string) => {
    const { privateKey } = await authorityOf(secret);
    return Buffer.from(privateKey.export({ format: "jwk" }).d!, "base64url");
  };
  const made = createSecret();
  const random = Buffer.from(made.slice(4), "base64url").subarray(0, 32);
  expect(await seedOf(made)).toEqual(Buffer.from(hkdfSync("sha256", random, "", "hearsay secret", 32)));
  const own = "a text that people have made up";
  expect(await seedOf(` ${own}\n`)).toEqual(scryptSync(own, "hearsay secret", 32, { N: 16_384, r: 8, p: 5 }));
});
