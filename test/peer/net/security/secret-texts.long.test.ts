/** Public text is refused as a secret or token, real ones are not, and no error repeats one. */
import { createHash, generateKeyPairSync } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { inspect } from "node:util";
import { afterEach, expect, test, vi } from "vitest";
import { createPeer, type PeerOptions, readSeedsFile } from "../../../../src/index.ts";
import { settingsOf } from "../../../../src/integrations/redis/settings.ts";
import { createIdentity } from "../../../../src/peer/net/security/keys.ts";
import { securityOf } from "../../../../src/peer/net/security/options.ts";
import { authorityOf, createSecret } from "../../../../src/peer/net/security/secret.ts";
import { secretIn } from "../../../../src/peer/net/security/secret-texts.ts";
import type { SecurityOptions } from "../../../../src/peer/net/security/security-options.ts";
import { followTokenFile, readTokenFile, tokenIn } from "../../../../src/peer/net/security/token.ts";
import { environment } from "../../../../src/runtime/environment.ts";
import { Workshop } from "../../../operate/cli/running.ts";
import { closedAtEnd, tempFolder } from "../../../support/cleanup.ts";
import { until } from "../../../support/patience.ts";
import { TestAuthority } from "./test-authority.ts";

const folder = tempFolder();
const keys = generateKeyPairSync("ed25519", {
  privateKeyEncoding: { format: "pem", type: "pkcs8" },
  publicKeyEncoding: { format: "pem", type: "spki" },
});
const pem = keys.privateKey;

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllEnvs();
});

function fileWith(content: string | Buffer): string {
  const file = join(folder, "file.txt");
  writeFileSync(file, content, { mode: 0o600 });
  return file;
}

async function fingerprintsOf(options: SecurityOptions): Promise<readonly string[] | undefined> {
  const security = await securityOf(options, createIdentity());
  security?.onClose?.();
  return security?.fingerprints;
}

const publicTexts: readonly (readonly [remedy: RegExp, texts: readonly string[]])[] = [
  [
    /is a key or certificate.*hearsay secret/,
    [
      pem,
      keys.publicKey.replaceAll("\n", " "),
      btoa(pem).replace(/.{76}/g, "$&\n"),
      "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5",
    ],
  ],
  [
    /placeholder.*quoting/,
    [
      ...["HEARSAY_SECRET", "SECRET:-some-default", "{ secrets.HEARSAY }"].map((name) => `$\{${name}}`),
      `"$\{HEARSAY_SECRET}"`,
      "$MY_NETWORK_SECRET",
      "$env:HEARSAY_SECRET",
      "$(HEARSAY_SECRET)",
      "$(cat /run/secrets/hearsay)",
      "`npx hearsay secret`",
      "%HEARSAY_SECRET%",
      "{{ .Values.hearsay.secret }}",
      "<your secret here>",
      "process.env.HEARSAY_SECRET",
      "[object Promise]",
      "op://production/hearsay/secret",
    ],
  ],
  [
    /name of a file.*-file/,
    [
      "/run/secrets/Hearsay",
      "/production/hearsay/secret",
      "./config/hearsay-secret",
      "~/.config/hearsay",
      "C:\\ProgramData\\hearsay",
      "hearsay-secret.txt",
      "secrets/production",
      `$\{CREDENTIALS_DIRECTORY}/secret`,
      import.meta.dirname,
    ],
  ],
  [/not UTF-8/, ["a passphrase with \uFFFD in it", "half of a character: \uD83D", "binary\u0001\u0002data-of-a-key"]],
  [/question marks/, ["????? ? ???? ????? ????, 7"]],
  [/decrypt it/, ["$ANSIBLE_VAULT;1.1;AES256"]],
  [/leave out 2>&1/, ["npm warn exec The following package was not found", "bash: hearsay: command not found"]],
];

test.each(publicTexts.flatMap(([remedy, texts]) => texts.map((text) => [text.slice(0, 26), text, remedy] as const)))(
  "%j is refused in an option, a list, a variable, a file, a token and a Redis password",
  async (_name, text, remedy) => {
    const refusal = { code: "bad-option", message: expect.stringMatching(remedy) };
    await expect(fingerprintsOf({ secret: text })).rejects.toMatchObject(refusal);
    await expect(fingerprintsOf({ secret: [createSecret(), text] })).rejects.toMatchObject(refusal);
    const file = fileWith(`${createSecret()}\n${text}\n`);
    await expect(fingerprintsOf({ secret: { file } })).rejects.toMatchObject(refusal);
    await expect(fingerprintsOf({ secret: { file } })).rejects.toThrow(`line 2 of ${file} is`);
    vi.stubEnv("HEARSAY_SECRET", text);
    await expect(fingerprintsOf({})).rejects.toThrow(/^HEARSAY_SECRET is/);
    expect(() => tokenIn(text, "a variable")).toThrow(remedy);
    if (!text.includes("\n")) await expect(settingsOf({ password: text })).rejects.toMatchObject(refusal);
  },
);

test("a passphrase in a legacy encoding is refused, but a comment in it does no harm", async () => {
  const cyrillic = Buffer.from("e7e8eceee9e2ebe5f1f3eef7e5edfcf2e8f5ee", "hex");
  const file = fileWith(cyrillic);
  await expect(fingerprintsOf({ secret: { file } })).rejects.toThrow(/line 1 of .* not UTF-8/);
  await expect(readTokenFile(file)).rejects.toThrow(/not UTF-8/);
  await expect(settingsOf({ password: { file } })).rejects.toThrow(/not UTF-8/);
  const secret = createSecret();
  fileWith(Buffer.concat([Buffer.from("# "), cyrillic, Buffer.from(`\n${secret}`)]));
  expect(await fingerprintsOf({ secret: { file } })).toEqual(await fingerprintsOf({ secret }));
});

test("quotes left over from an env file are kept, and cause one warning that does not show the secret", async () => {
  const emitted = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  const quoted = '"correct horse battery staple"';
  expect([secretIn(quoted, "A_SECRET"), secretIn(quoted, "A_SECRET")]).toEqual([quoted, quoted]);
  tokenIn("'a-token-of-this-test'", "A_TOKEN");
  vi.stubEnv("HEARSAY_REDIS_PASSWORD", quoted);
  expect((await settingsOf({})).password).toBe(quoted);
  vi.stubEnv("HEARSAY_NETWORK", '"shop"');
  expect(environment.network).toBe('"shop"');
  const subjects = emitted.mock.calls.map(([text]) => String(text).replace(/ has quotation marks [^"']*$/, ""));
  emitted.mockRestore();
  expect(subjects).toEqual(["A_SECRET", "the token in A_TOKEN", "HEARSAY_REDIS_PASSWORD", "HEARSAY_NETWORK"]);
});

test("a short Redis password may be the name of a folder", async () => {
  expect((await settingsOf({ password: "test" })).password).toBe("test");
});

test("random and hand-picked secrets are accepted unchanged", () => {
  const secrets = [
    "correct horse battery staple",
    "Its mark is on the old oak tree",
    "my.long.made.up.secret",
    "pa$$word-with-$IGNS_inside",
    `Zq8vK2mXw7-$\{STAGE}`,
    "$2b$12$R9hcIPz0giURNNX3kh2OPST9",
    "/u7Kq/2mXw+Zp0aLr8vN1sYt",
    "123e4567-e89b-12d3-a456-426614174000",
    pem.trim().replaceAll("\n", "\\n"),
    btoa(pem),
  ];
  for (let index = 0; index < 20_000; index++) {
    const bytes = createHash("sha256").update(String(index)).digest();
    const printable = String.fromCharCode(...bytes.subarray(0, 16).map((byte) => 33 + (byte % 94)));
    secrets.push(`/${bytes.toString("base64").slice(0, 31)}`, printable);
  }
  expect(secrets.filter((secret) => secretIn(secret, secret, () => {}) !== secret)).toEqual([]);
});

test("the note that hearsay secret prints is skipped before or after the secret, and is not a secret itself", async () => {
  const made = new Workshop().run(["secret"]);
  expect(await made.exit()).toBe(0);
  const [secret, note] = [made.stdout(), made.stderr()];
  const { fingerprint } = await authorityOf(secret);
  expect(note).toContain(fingerprint);
  const releasedNote = note.replaceAll("fingerprint", "mark");
  for (const text of [secret + note, secret + releasedNote, note + secret, secret + note.replaceAll(" ", "\u00A0")]) {
    const file = fileWith(Buffer.from(`\uFEFF${text.replaceAll("\n", "\r\n")}`, "utf16le"));
    expect([await fingerprintsOf({ secret: text }), await fingerprintsOf({ secret: { file } })]).toEqual([
      [fingerprint],
      [fingerprint],
    ]);
    expect(await readTokenFile(file)).toBe(secret.trim());
  }
  const wrapped = secret + note.replace(/(.{60,80}) /g, "$1\n");
  await expect(fingerprintsOf({ secret: { file: fileWith(wrapped) } })).rejects.toThrow(
    /line 3 .* is a program's diagnostic output/,
  );
  await expect(fingerprintsOf({ secret: note })).rejects.toThrow(/is a program's diagnostic output/);
  await expect(fingerprintsOf({ secret: { file: fileWith(note) } })).rejects.toThrow(/there is no secret in/);
});

const tls = new TestAuthority(folder, "ours").issue("own");
const keyTexts = {
  PEM: pem,
  "PEM in base64": btoa(pem),
  "PEM without its frame": pem.split("\n")[1]!,
  "a generated secret": createSecret(),
};
const ownSecrets = { hex: "9f86d081884c7d659a2feaa0c55ad015", base64: "/u7Kq/2mXw+Zp0aLr8vN1sYt" };

test.each(Object.entries({ ...keyTexts, ...ownSecrets }))(
  "no error repeats %s in the wrong place",
  async (name, text) => {
    const start = (options: PeerOptions) => createPeer(options).then((peer) => peer.close());
    const attempts = [
      () => start({ secret: { file: text } }),
      ...["cert", "key", "ca"].map((field) => () => start({ tls: { ...tls, [field]: text } })),
      () => readTokenFile(text),
      () => readSeedsFile(fileWith(text)),
      ...(name in keyTexts ? [() => start({ identity: text })] : []),
      () => {
        vi.stubEnv("HEARSAY_SEEDS", text);
        return start({});
      },
    ];
    const secretPart = name === "PEM" ? pem.split("\n")[1]!.slice(-20) : text.slice(-20);
    for (const attempt of attempts) {
      const error = await attempt().catch((thrown: unknown) => thrown);
      expect(error, String(attempt)).toBeInstanceOf(Error);
      expect(inspect(error, { depth: 5 })).not.toContain(secretPart);
    }
  },
);

test("an error names a missing file whose name is not a secret", async () => {
  const file = "/run/secrets/hearsay/missing";
  await expect(fingerprintsOf({ secret: { file } })).rejects.toThrow(`${file} can't be read: no such file`);
});

test("a changed token file is read again, and an unusable one changes nothing and is reported once", async () => {
  vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] });
  const [old, next] = ["old-0123456789abcdef", "next-0123456789abcdef"];
  const warnings: string[] = [];
  const file = fileWith("");
  const token = closedAtEnd(followTokenFile(file, old, (message) => warnings.push(message)));
  const lookUntil = (condition: () => boolean, what: string) =>
    until(() => {
      vi.advanceTimersByTime(5_000);
      return condition();
    }, what);
  await lookUntil(() => warnings.length > 0, "it is reported");
  expect(token.current()).toBe(old);
  fileWith(`${next}\r\n`);
  await lookUntil(() => token.current() === next, "the new token counts");
  expect(warnings).toEqual([`the earlier token stays in use: the token in ${file} is shorter than 16 characters`]);
  token.close();
  expect(vi.getTimerCount()).toBe(0);
});
