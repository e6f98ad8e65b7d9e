/** Checks the options of a server, and reads its password and certificate. */
import { BlockList, isIP } from "node:net";
import { createSecureContext } from "node:tls";
import { HearsayError } from "../../index.ts";
import { checkNames, checkPlainNames } from "../../peer/api/options/option-names.ts";
import { guarded } from "../../peer/net/platform/process-warning.ts";
import { readTextFile } from "../../peer/net/platform/text-file.ts";
import { checkCredential } from "../../peer/net/security/credential.ts";
import type { RedisOptions, RedisTlsOptions } from "./options.ts";

/** Checked options, with their defaults. */
export interface Settings {
  readonly place: { readonly host: string; readonly port: number } | { readonly path: string };
  readonly password: string | undefined;
  /** Whether only the permissions of the socket's file keep other users out. */
  readonly isOwnerOnly: boolean;
  readonly tls: RedisTlsOptions | undefined;
  readonly maxClients: number;
  readonly publishCount: "local" | "network";
  readonly onWarning: (line: string) => void;
}

const optionTypes = {
  port: "number",
  host: "string",
  path: "string",
  password: "string or object",
  tls: "object",
  insecure: "boolean",
  maxClients: "number",
  publishCount: "string",
  onWarning: "function",
} as const satisfies Record<keyof RedisOptions, string>;

const passwordVariable = "HEARSAY_REDIS_PASSWORD";
/** A longer password would exceed the argument limit of an unauthenticated client. */
const passwordMaxBytes = 16_384;
const fileMaxBytes = 1_048_576;
/** The operating system's limit for the path of a Unix socket. A longer path would be truncated without an error. */
const socketPathMaxBytes = process.platform === "linux" ? 107 : 103;

/** @throws HearsayError `bad-option` */
export async function settingsOf(options: RedisOptions): Promise<Settings> {
  checkTypes(options);
  const { tls, insecure = false, maxClients = 10_000, publishCount = "local" } = options;
  const { onWarning = (line) => process.emitWarning(line, "HearsayWarning") } = options;
  if (!Number.isInteger(maxClients) || maxClients < 1) {
    throw badOption(`maxClients must be an integer of at least 1, not ${maxClients}`);
  }
  if (publishCount !== "local" && publishCount !== "network") {
    throw badOption(`publishCount must be "local" or "network", not ${JSON.stringify(publishCount)}`);
  }
  checkPlainNames(tls, { cert: true, key: true }, "tls");
  checkPlainNames(options.password, { file: true }, "password");
  const place = placeOf(options);
  const password = await passwordOf(options.password, onWarning);
  if (!insecure) checkProtection(place, password !== undefined, tls !== undefined);
  const isOwnerOnly = "path" in place && password === undefined && !insecure;
  return { place, password, isOwnerOnly, tls, maxClients, publishCount, onWarning: guarded("onWarning", onWarning) };
}

/** Redis clients read every topic without the network's secret, so strangers must be kept out. */
function checkProtection(place: Settings["place"], hasPassword: boolean, hasTls: boolean): void {
  if ("host" in place && !isLoopback(place.host)) {
    if (hasPassword && hasTls) return;
    const lacks = [...(hasPassword ? [] : ["a password"]), ...(hasTls ? [] : ["TLS"])];
    const danger = `other machines can reach the Redis port on ${place.host}, so it needs ${lacks.join(" and ")}`;
    throw new HearsayError("bad-option", `${danger}: pass password and tls, or insecure: true`, { cause: { danger } });
  }
  // An abstract socket of Linux has no file, and so no permissions.
  if (hasPassword || ("path" in place && !place.path.startsWith("\0"))) return;
  const danger = "every user of this machine can reach the Redis port, so it needs a password";
  const steps = `pass password or set ${passwordVariable}, pass the path of a socket file, or pass insecure: true`;
  throw new HearsayError("bad-option", `${danger}: ${steps}`, { cause: { danger, isLocal: true } });
}

function checkTypes(options: RedisOptions): void {
  if (typeof options !== "object" || options === null) throw badOption("options must be an object: { port: 6379 }");
  checkNames(options, optionTypes);
  for (const [name, value] of Object.entries(options)) {
    const wanted = optionTypes[name as keyof RedisOptions];
    const type = value === null ? "null" : typeof value;
    if (value !== undefined && !wanted.includes(type))
      throw badOption(`${name} must be of type ${wanted}, not ${type}`);
  }
}

function placeOf({ path, host, port }: RedisOptions): Settings["place"] {
  if (path !== undefined) {
    if (host !== undefined || port !== undefined) throw badOption("pass either path, or host and port");
    if (path !== "" && Buffer.byteLength(path) <= socketPathMaxBytes) return { path };
    throw badOption(`the path of a Unix socket must have 1 to ${socketPathMaxBytes} bytes`);
  }
  if (port !== undefined && !(Number.isInteger(port) && port >= 0 && port <= 65_535)) {
    throw badOption(`port must be an integer from 0 to 65535, not ${port}`);
  }
  if (host === "") throw badOption("host is empty: write an IP or a name");
  // A Redis URL may hold a password, which later errors would repeat.
  if (/[@/]/.test(host ?? "")) throw badOption("host must be an IP or a name, not a URL");
  // Node.js would take only one of the IPs of localhost, and some clients try only IPv4.
  return { host: host === undefined || host === "localhost" ? "127.0.0.1" : host, port: port ?? 6379 };
}

function isLoopback(host: string): boolean {
  const loopback = new BlockList();
  loopback.addSubnet("127.0.0.0", 8);
  loopback.addAddress("::1", "ipv6");
  return isIP(host) !== 0 && loopback.check(host, isIP(host) === 6 ? "ipv6" : "ipv4");
}

async function passwordOf(given: RedisOptions["password"], warn: Settings["onWarning"]): Promise<string | undefined> {
  const source = given ?? (await passwordOfEnvironment());
  if (source === undefined) return undefined;
  const password = typeof source === "string" ? source : (await readText("password", source.file)).trim();
  if (password === "") throw badOption("the Redis password is empty");
  if (/[\r\n]/.test(password)) throw badOption("the Redis password has more than one line");
  if (Buffer.byteLength(password) > passwordMaxBytes) throw badOption("the Redis password is longer than 16 KiB");
  const remedies = {
    path: "give the password itself, or name its file with password: { file } or --redis-password-file",
    pem: 'use a random string, such as one from "hearsay secret"',
  };
  const isVariable = given === undefined && Boolean(process.env[passwordVariable]?.trim());
  checkCredential(password, isVariable ? passwordVariable : "the Redis password", remedies, warn);
  return password;
}

/**
 * Reads the password from its variable, or from the file that the `_FILE` variable names. Both may be set if they
 * agree, because a container's entry point often copies the file into the variable.
 */
export async function passwordOfEnvironment(): Promise<string | undefined> {
  const fileVariable = `${passwordVariable}_FILE`;
  const [text, file] = [passwordVariable, fileVariable].map((name) => process.env[name]?.trim() || undefined);
  if (file === undefined) return text;
  const stored = (await readText(`password in ${fileVariable}`, file)).trim();
  if (text === undefined || text === stored) return stored;
  throw badOption(`${passwordVariable} and ${fileVariable} have different passwords: set only one of them`);
}

/** The texts of a certificate and its key, which fit together. @throws HearsayError `bad-option` */
export async function readCertificate(tls: RedisTlsOptions): Promise<RedisTlsOptions> {
  const pemOf = (what: string, source: string) =>
    typeof source === "string" && source.includes("-----BEGIN") ? source : readText(what, source);
  const texts = { cert: await pemOf("certificate", tls.cert), key: await pemOf("key", tls.key) };
  if (texts.cert.trim() === "" || texts.key.trim() === "") throw badOption("the Redis certificate or its key is empty");
  try {
    createSecureContext(texts);
  } catch (cause) {
    throw badOption(`the Redis certificate and its key can't be used: ${(cause as Error).message}`);
  }
  return texts;
}

/** Reads a credential file. Errors omit the path, because the user may have passed the secret itself as the path. */
async function readText(what: string, path: string): Promise<string> {
  if (typeof path !== "string") throw badOption(`the file of the Redis ${what} must be given as a string`);
  return readTextFile(path, fileMaxBytes).catch(({ message }: Error) => {
    throw badOption(`cannot read the file of the Redis ${what}: ${message}`);
  });
}

function badOption(message: string): HearsayError {
  return new HearsayError("bad-option", message);
}
