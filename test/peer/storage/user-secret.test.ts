/** The secret of programs that are given none. */
import { chmodSync, mkdirSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { createSecret } from "../../../src/peer/net/security/secret.ts";
import { userSecret } from "../../../src/peer/storage/user-secret.ts";
import { atEnd, tempFolder } from "../../support/cleanup.ts";

function place() {
  const folder = join(tempFolder(), "user");
  return { folder, file: join(folder, "secret"), get: (inUse?: string) => userSecret(inUse, () => folder) };
}

test("simultaneous first starts get the same secret", async () => {
  const { file, get } = place();
  const all = await Promise.all([get(), get(), get(), get()]);
  expect(all).toEqual(Array(4).fill({ secret: readFileSync(file, "utf8").trim() }));
});

test("a deleted file is written back with the secret in use, and an existing one is kept", async () => {
  const { folder, get } = place();
  const { secret } = await get();
  rmSync(folder, { recursive: true });
  await get(secret);
  expect(await get(createSecret())).toEqual({ secret });
});

test("a damaged file is named, and all peers of the process get one secret of their own", async () => {
  const { file, get } = place();
  const { secret } = await get();
  writeFileSync(file, secret.slice(0, 20));
  const own = await get();
  expect(own.obstacle).toContain(file);
  expect(own.secret).not.toBe(secret);
  expect(await get()).toEqual(own);
});

describe.skipIf(process.platform === "win32")("with Unix permissions", () => {
  test("only the user can read the secret", async () => {
    const { folder, file, get } = place();
    await get();
    expect([folder, file].map((path) => statSync(path).mode & 0o777)).toEqual([0o700, 0o600]);
  });

  test("a process that may read only the file uses it only if it is private", async () => {
    const { file, get } = place();
    const stored = await get();
    Object.assign(process, { permission: { has: (_scope: string, path: string) => path === file } });
    atEnd(() => void Reflect.deleteProperty(process, "permission"));
    expect(await get()).toEqual(stored);
    chmodSync(file, 0o644);
    expect((await get()).obstacle).toBe(`${file} is not a private file of this user`);
  });

  test.each(["open to others", "a link"])("a secret is not used if its folder is %s", async (flaw) => {
    const { folder, get } = place();
    const real = flaw === "a link" ? `${folder}-target` : folder;
    const planted = createSecret();
    mkdirSync(real, 0o700);
    writeFileSync(join(real, "secret"), planted);
    if (flaw === "a link") symlinkSync(real, folder);
    else chmodSync(real, 0o777);
    const { secret, obstacle } = await get();
    expect(secret).not.toBe(planted);
    expect(obstacle).toBe(`${folder} is not a private folder of this user`);
  });
});
