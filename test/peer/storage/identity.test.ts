import { createHash, createPublicKey, sign, verify } from "node:crypto";
import { chmod, readdir, readFile, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { createIdentity } from "../../../src/peer/net/security/keys.ts";
import { loadIdentity } from "../../../src/peer/storage/identity-file.ts";
import { tempFolder } from "../../support/cleanup.ts";

let folder: string;
beforeEach(async () => {
  folder = tempFolder();
});

test("an id is the first half of the hash of the public key, and the private key signs for it", () => {
  const { id, publicKey, privateKey } = createIdentity();
  expect(publicKey).toHaveLength(32);
  expect(id).toBe(createHash("sha256").update(publicKey).digest("hex").slice(0, 32));
  const words = Buffer.from("it is me");
  const jwk = { kty: "OKP", crv: "Ed25519", x: Buffer.from(publicKey).toString("base64url") };
  expect(verify(null, words, createPublicKey({ key: jwk, format: "jwk" }), sign(null, words, privateKey))).toBe(true);
  expect(createIdentity().id).not.toBe(id);
});

test("a saved identity loads unchanged, and only its owner can read the file", async () => {
  const path = join(folder, "identity.pem");
  const first = await loadIdentity(path);
  expect((await loadIdentity(path)).id).toBe(first.id);
  expect((await stat(path)).mode & 0o777).toBe(0o600);
  expect(await readdir(folder)).toEqual(["identity.pem"]);
  expect(await readFile(path, "utf8")).toMatch(/^-----BEGIN PRIVATE KEY-----\n/);
});

test("processes that start at the same time agree on one identity", async () => {
  const path = join(folder, "identity.pem");
  const all = await Promise.all(Array.from({ length: 10 }, () => loadIdentity(path)));
  expect(new Set(all.map(({ id }) => id)).size).toBe(1);
  expect(await readdir(folder)).toEqual(["identity.pem"]);
});

test.each([0o660, 0o440])("a file with the mode %i, as fsGroup of Kubernetes makes it, is used", async (mode) => {
  const path = join(folder, "identity.pem");
  const { id } = await loadIdentity(path);
  await chmod(path, mode);
  expect((await loadIdentity(path)).id).toBe(id);
});

test("a file copied by PowerShell gives the same identity, and an encrypted key gets a clear error", async () => {
  const path = join(folder, "identity.pem");
  const { id, privateKey } = await loadIdentity(path);
  await writeFile(path, `\uFEFF${(await readFile(path, "utf8")).replaceAll("\n", "\r\n")}`, "utf16le");
  expect((await loadIdentity(path)).id).toBe(id);
  await writeFile(path, privateKey.export({ format: "pem", type: "pkcs8", cipher: "aes-128-cbc", passphrase: "word" }));
  await expect(loadIdentity(path)).rejects.toMatchObject({
    code: "not-a-key",
    message: expect.stringContaining("passphrase"),
  });
});

test("an unusable identity file causes an error with a code", async () => {
  const path = join(folder, "identity.pem");
  await writeFile(path, "what is this?", { mode: 0o600 });
  await expect(loadIdentity(path)).rejects.toMatchObject({ code: "not-a-key", message: expect.stringContaining(path) });
  await chmod(path, 0o644);
  await expect(loadIdentity(path)).rejects.toMatchObject({
    code: "exposed",
    message: expect.stringContaining("chmod"),
  });
  await expect(loadIdentity(join(folder, "none", "key"))).rejects.toMatchObject({ code: "unwritable" });
  await expect(loadIdentity(folder)).rejects.toMatchObject({ code: "unreadable" });
});
