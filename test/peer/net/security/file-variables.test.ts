/** `HEARSAY_SECRET_FILE` and `HEARSAY_REDIS_PASSWORD_FILE`. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, test, vi } from "vitest";
import { settingsOf } from "../../../../src/integrations/redis/settings.ts";
import { createIdentity } from "../../../../src/peer/net/security/keys.ts";
import { securityOf } from "../../../../src/peer/net/security/options.ts";
import { createSecret } from "../../../../src/peer/net/security/secret.ts";
import type { Security } from "../../../../src/peer/net/security/security.ts";
import type { SecurityOptions } from "../../../../src/peer/net/security/security-options.ts";
import { atEnd, tempFolder } from "../../../support/cleanup.ts";
import { until } from "../../../support/patience.ts";

const [secret, other] = [createSecret(), createSecret()];

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllEnvs();
});

function fileWith(content: string | Buffer): string {
  const file = join(tempFolder(), "secret");
  writeFileSync(file, content, { mode: 0o600 });
  return file;
}

async function opened(options: SecurityOptions): Promise<Security> {
  const security = (await securityOf(options, createIdentity()))!;
  atEnd(() => security.onClose?.());
  return security;
}

async function fingerprintsOf(options: SecurityOptions): Promise<readonly string[]> {
  return (await opened(options)).secrets;
}

test("the secret's file may be saved by Windows, and an option takes precedence", async () => {
  const expected = await fingerprintsOf({ secret });
  vi.stubEnv("HEARSAY_SECRET_FILE", fileWith(Buffer.from(`\uFEFF# production\r\n${secret}\r\n`, "utf16le")));
  expect(await fingerprintsOf({})).toEqual(expected);
  expect(await fingerprintsOf({ secret: other })).not.toEqual(expected);
});

test("an entry point may copy the file into HEARSAY_SECRET, and the file is still read again", async () => {
  const file = fileWith(secret);
  vi.stubEnv("HEARSAY_SECRET_FILE", file);
  vi.stubEnv("HEARSAY_SECRET", secret);
  vi.useFakeTimers({ toFake: ["setInterval"] });
  const security = await opened({});
  expect(security.secrets).toHaveLength(1);
  writeFileSync(file, `${secret}\n${other}\n`);
  vi.advanceTimersByTime(5_000);
  await until(() => security.secrets.length === 2, "the second secret is accepted");
});

test.each<[string, Record<string, string>]>([
  ["gone.txt, which HEARSAY_SECRET_FILE names, can't be read: no such file", { HEARSAY_SECRET_FILE: "gone.txt" }],
  ["HEARSAY_SECRET_FILE must be the name of a file, not the secret itself", { HEARSAY_SECRET_FILE: secret }],
  ["there is no secret in", { HEARSAY_SECRET_FILE: fileWith("\n") }],
  ["have different secrets", { HEARSAY_SECRET_FILE: fileWith(secret), HEARSAY_SECRET: other }],
  [
    "HEARSAY_SECRET_FILE and HEARSAY_TLS_CERT are both set",
    { HEARSAY_SECRET_FILE: "a", HEARSAY_TLS_CERT: "b", HEARSAY_TLS_KEY: "c", HEARSAY_TLS_CA: "d" },
  ],
])("a start is refused: %s", async (message, variables) => {
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
  await expect(fingerprintsOf({})).rejects.toMatchObject({
    code: "bad-option",
    message: expect.stringContaining(message),
  });
});

test("the Redis password comes from its file, unless the other variable disagrees", async () => {
  vi.stubEnv("HEARSAY_REDIS_PASSWORD_FILE", fileWith(`\uFEFF${secret}\r\n`));
  expect(await settingsOf({})).toMatchObject({ password: secret });
  vi.stubEnv("HEARSAY_REDIS_PASSWORD", other);
  await expect(settingsOf({})).rejects.toThrow("have different passwords");
  vi.stubEnv("HEARSAY_REDIS_PASSWORD_FILE", "gone.txt");
  await expect(settingsOf({})).rejects.toThrow("HEARSAY_REDIS_PASSWORD_FILE");
});
