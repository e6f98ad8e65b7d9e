/** Certificates as authorities issue them, and as people save them. */
import { createPrivateKey } from "node:crypto";
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, test, vi } from "vitest";
import { createPeer, createSeed } from "../../../../src/index.ts";
import { readCertificates } from "../../../../src/peer/net/security/certificate-files.ts";
import type { TlsOptions } from "../../../../src/peer/net/security/security-options.ts";
import { startTestPeer } from "../../../support/api/loopback.ts";
import { closedAtEnd, tempFolder } from "../../../support/cleanup.ts";
import { until } from "../../../support/patience.ts";
import { TestAuthority } from "./test-authority.ts";

const folder = tempFolder();
const root = new TestAuthority(folder, "root");
const team = new TestAuthority(folder, "team", root);
const sibling = new TestAuthority(folder, "sibling", root);
const hourMs = 3_600_000;

const read = (file: string) => readFileSync(file, "utf8");

afterEach(() => {
  vi.useRealTimers();
});

test("trusting an intermediate CA accepts its certificates, but no others from the same root", async () => {
  const ca = team.own;
  const first = await startTestPeer({ tls: { ...team.issue("first"), ca } });
  const peers = [first.address];
  const bare = team.issue("bare");
  const [leaf] = read(bare.cert).split(/(?=-----BEGIN)/);
  expect((await startTestPeer({ peers, tls: { ...bare, cert: leaf!, ca } })).neighbors()).toHaveLength(1);
  for (const other of [sibling, root]) {
    await expect(createPeer({ peers, tls: other.issue("other") })).rejects.toMatchObject({ code: "wrong-secret" });
  }
});

test("a certificate expires with its intermediate authority, even if that is listed only in ca", async () => {
  const to = Math.floor(Date.now() / 1_000) * 1_000 + hourMs;
  const brief = new TestAuthority(folder, "brief", root, { to });
  const { cert, key } = brief.issue("long");
  const [leaf] = read(cert).split(/(?=-----BEGIN)/);
  expect((await readCertificates({ cert: leaf!, key, ca: brief.own })).expiresAt).toBe(to);
});

const whole = team.issue("whole");
const locked = (type: "pkcs8" | "sec1") =>
  createPrivateKey(read(whole.key)).export({
    format: "pem",
    type,
    cipher: "aes-128-cbc",
    passphrase: "word",
  }) as string;

test.each<[string, TlsOptions, RegExp]>([
  ["is for servers only", team.issue("server", { usage: "serverAuth" }), /for servers only.*clientAuth/],
  ["is for mail", team.issue("mail", { usage: "emailProtection" }), /neither for servers nor for clients/],
  ["is not valid yet", team.issue("early", { from: Date.now() + hourMs }), /not valid before 20.*clock/],
  ["has an encrypted key", { ...whole, key: locked("pkcs8") }, /tls.key is encrypted.*openssl pkey/],
  ["has an encrypted key of the older form", { ...whole, key: locked("sec1") }, /tls.key is encrypted/],
  ["has no key", { ...whole, key: whole.cert }, /tls.key holds no private key/],
  ["is still in base64", { ...whole, cert: btoa(read(whole.cert)) }, /tls.cert is PEM in base64/],
  [
    "follows half of another",
    { ...whole, cert: read(root.ca).slice(0, 300) + read(whole.cert) },
    /invalid certificate/,
  ],
])("the start names the cause if a certificate %s", async (_name, tls, cause) => {
  await expect(createPeer({ tls })).rejects.toMatchObject({
    code: "bad-option",
    message: expect.stringMatching(cause),
  });
});

test("a seed's certificate needs only server usage, and a dial-only peer's only client usage", async () => {
  const [server, client] = [team.issue("s", { usage: "serverAuth" }), team.issue("c", { usage: "clientAuth" })];
  await expect(createSeed({ tls: client })).rejects.toThrow(/for clients only/);
  const seed = closedAtEnd(await createSeed({ tls: server }));
  const seeds = [`127.0.0.1:${seed.port}`];
  await startTestPeer({ seeds, tls: team.issue("both", { usage: "serverAuth,clientAuth" }) });
  expect((await startTestPeer({ seeds, tls: client })).neighbors()).toHaveLength(1);
});

test("a start waits for a certificate that becomes valid in a moment", async () => {
  const first = await startTestPeer({ tls: whole });
  const tls = team.issue("fresh", { from: Date.now() + 2_000 });
  expect((await startTestPeer({ peers: [first.address], tls })).neighbors()).toHaveLength(1);
});

test("a renewed certificate that others would refuse does not replace the earlier one", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const tls = team.issue("renewed");
  const first = await startTestPeer({ tls });
  const messages: string[] = [];
  first.on("credentials", ({ message }) => messages.push(message));
  const next = team.issue("next", { from: Date.now() + hourMs });
  copyFileSync(next.cert, tls.cert);
  copyFileSync(next.key, tls.key);
  vi.advanceTimersByTime(5_000);
  await until(() => messages.length > 0, "it is reported");
  expect(messages).toEqual([expect.stringMatching(/^the earlier certificate stays in use: .* not valid before/)]);
  expect((await startTestPeer({ peers: [first.address], tls: whole })).neighbors()).toHaveLength(1);
});

test.each<[string, (pem: string) => string | Buffer]>([
  ["joined without a line end", (pem) => pem.replaceAll("-----\n-----", "----------").trim()],
  ["in UTF-16 with CRLF", (pem) => Buffer.from(`\uFEFF${pem.replaceAll("\n", "\r\n")}`, "utf16le")],
  ["indented", (pem) => pem.replace(/^/gm, "    ")],
  ["on one line", (pem) => pem.replaceAll("\n", " ")],
  ["with written line ends", (pem) => JSON.stringify(pem)],
])("one file with key and certificates, %s, is read", async (_name, save) => {
  const [all, ca] = [join(folder, "all.pem"), join(folder, "ca.pem")];
  const authorities = read(sibling.own) + read(root.ca);
  writeFileSync(all, save(read(whole.cert) + read(whole.key)));
  writeFileSync(ca, save(authorities));
  const saved = await readCertificates({ cert: all, key: all, ca });
  expect(saved).toMatchObject({ cert: read(whole.cert), key: read(whole.key), ca: authorities });
});
