/** What a handshake with a secret sends, and how its certificate is read. */
import { createPublicKey, X509Certificate } from "node:crypto";
import { once } from "node:events";
import tls from "node:tls";
import { describe, expect, test } from "vitest";
import { certifiedKeyOf, issueCertificate } from "../../../../src/peer/net/security/certificate.ts";
import { clientHelloOf, groupsOf, reordered } from "../../../../src/peer/net/security/key-exchange.ts";
import { createIdentity, idOfKeyBytes } from "../../../../src/peer/net/security/keys.ts";
import { authorityName, authorityOf, createSecret } from "../../../../src/peer/net/security/secret.ts";
import { trustSecrets } from "../../../../src/peer/net/security/secret-trust.ts";
import { Security } from "../../../../src/peer/net/security/security.ts";
import { atEnd } from "../../../support/cleanup.ts";
import { until } from "../../../support/patience.ts";
import { startToy } from "../native-toys.ts";

const [ours, theirs] = await Promise.all([authorityOf(createSecret()), authorityOf(createSecret())]);
const issuer = { name: authorityName(ours.fingerprint), publicKey: ours.publicKey };

async function dialed(trust = trustSecrets(createIdentity(), [ours])) {
  const to = await startToy({ security: new Security(trustSecrets(createIdentity(), [ours])) });
  const socket = new Security(trust).dial({ host: "127.0.0.1", port: to.port });
  atEnd(() => socket.destroy());
  await once(socket, "secureConnect");
  return { to, socket };
}

test("a peer sends one certificate, without that of its authority", async () => {
  const { socket } = await dialed();
  const certificate = socket.getPeerCertificate(true);
  expect(certificate.issuer.CN).toBe(issuer.name);
  expect(certificate.issuerCertificate).toBeUndefined();
});

describe("X25519 comes first", () => {
  const groupsWith = (ecdhCurve: string) => groupsOf(clientHelloOf(tls.createSecureContext({ ecdhCurve })));

  test("X25519 moves to the front, and all other allowed groups stay", () => {
    expect(reordered(groupsWith("P-384:P-256:X25519"))).toBe("X25519:P-384:P-256");
  });

  test("X25519 is not preferred if it is forbidden, or over a post-quantum group", () => {
    expect(groupsWith("P-384:P-256")).toEqual([24, 23]);
    expect(reordered([24, 23])).toBeUndefined();
    const x25519MlKem768 = 0x11ec;
    expect(reordered([x25519MlKem768, 29, 23])).toBeUndefined();
  });
});

test("the operator chooses the group of the key exchange", async () => {
  const before = tls.DEFAULT_ECDH_CURVE;
  atEnd(() => Object.assign(tls, { DEFAULT_ECDH_CURVE: before }));
  Object.assign(tls, { DEFAULT_ECDH_CURVE: "P-521" });
  const { socket } = await dialed();
  expect(socket.getEphemeralKeyInfo()).toMatchObject({ name: "secp521r1" });
});

test("a certificate in the expected form is read without a parser, but not if any byte differs", () => {
  const identity = createIdentity();
  const rawOf = (authority = ours) => new X509Certificate(trustSecrets(identity, [authority]).credentials.cert).raw;
  const read = (raw: Buffer) => certifiedKeyOf(raw, issuer, idOfKeyBytes);
  const raw = rawOf();
  expect([...read(raw)!]).toEqual([...identity.publicKey]);
  expect(read(rawOf(theirs))).toBeUndefined();
  for (let at = 0; at < raw.length; at++) {
    const changed = Buffer.from(raw);
    changed[at]! ^= 1;
    expect([read(changed), read(raw.subarray(0, at))]).toEqual([undefined, undefined]);
  }
});

test("a certificate in another form is accepted for its key, whatever name it has", async () => {
  const identity = createIdentity();
  const trust = trustSecrets(identity, [ours]);
  const other = createIdentity().id;
  const cert = issueCertificate({
    subject: other,
    publicKey: createPublicKey(identity.privateKey),
    issuer: issuer.name,
    issuerKey: ours.privateKey,
    isAuthority: false,
  });
  const { to } = await dialed({ ...trust, credentials: { ...trust.credentials, cert } });
  await until(() => to.core.told.length > 0, "the link is up");
  const confirms = (id: string) => to.driver.proofOn(1)!.confirms({ self: { id } } as never);
  expect([confirms(identity.id), confirms(other)]).toEqual([true, false]);
});
