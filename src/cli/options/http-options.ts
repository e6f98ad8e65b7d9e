/** Options and start of a command's admin endpoint. The endpoint's code is loaded only if `--http` is given. */
import { readFile } from "node:fs/promises";
import { isLoopback } from "../../core/address.js";
import type { Endpoint } from "../../http/server.js";
import type { Subject } from "../../http/subject.js";
import { exitToken } from "../exit-codes.js";
import { Failure, usageFailure } from "../failure.js";
import type { Output } from "../terminal/output.js";

/** The value of `--http`. */
export interface HttpPlace {
  /** Default: loopback. */
  readonly host?: string;
  /** 0 takes any free port. */
  readonly port: number;
}

/** Options of the endpoint. The token is no option, because every user of the machine can read command lines. */
export interface HttpOptions {
  /** False after `--no-http`. */
  readonly http?: HttpPlace | false;
  readonly httpTokenFile?: string;
}

/** Address and token of an endpoint. */
export interface EndpointPlace extends HttpPlace {
  readonly token: string | undefined;
}

/** Shortest accepted token, in characters. Shorter ones can be guessed. */
const tokenMin = 16;
const tokenVariable = "HEARSAY_HTTP_TOKEN";

/** Address and token of the endpoint. Undefined without `--http`. Throws a {@link Failure} if a token is missing. */
export async function endpointPlace({ http, httpTokenFile }: HttpOptions): Promise<EndpointPlace | undefined> {
  if (http === undefined || http === false) {
    if (httpTokenFile !== undefined) throw usageFailure("--http-token-file has no effect without --http");
    return undefined;
  }
  const token = await readToken(httpTokenFile);
  if (token === undefined && http.host !== undefined && !isLoopback(http.host)) {
    const message = `--http ${http.host}: other machines can reach it, so it needs a token: give --http-token-file or ${tokenVariable}`;
    throw new Failure(message, exitToken);
  }
  // Loaded now, because loading would block a peer that is already running.
  await import("../../http/server.js");
  return { ...http, token };
}

/** Starts the endpoint. Undefined without a place. Throws the errors of listening. */
export async function openEndpoint(
  place: EndpointPlace | undefined,
  output: Output,
  subjectOf: () => Promise<Subject>,
): Promise<Endpoint | undefined> {
  if (place === undefined) return undefined;
  const { startEndpoint } = await import("../../http/server.js");
  const onError = (error: unknown) => output.warning(`the admin endpoint failed: ${String(error)}`);
  return startEndpoint(await subjectOf(), { ...place, onError });
}

/** Prints the address of the endpoint. */
export function tellEndpoint(endpoint: Endpoint | undefined, output: Output): void {
  if (endpoint === undefined) return;
  output.note(`Admin endpoint: ${endpoint.url}`);
  output.event("http", { url: endpoint.url });
}

/** The token of the file, or else of the environment. Throws a {@link Failure} if it can't be used. */
export async function readToken(file: string | undefined): Promise<string | undefined> {
  const given = file === undefined ? process.env[tokenVariable] : await readTokenFile(file);
  if (given === undefined || (file === undefined && given === "")) return undefined;
  const token = given.trim();
  const where = file ?? `the variable ${tokenVariable}`;
  if (token.length < tokenMin)
    throw new Failure(`the token in ${where} is shorter than ${tokenMin} characters`, exitToken);
  if (!/^[\x21-\x7e]+$/.test(token)) {
    throw new Failure(`the token in ${where} can only have printable ASCII characters, and no spaces`, exitToken);
  }
  return token;
}

async function readTokenFile(file: string): Promise<string> {
  try {
    return await readFile(file, "utf8");
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const why = code === "ENOENT" ? "there is no such file" : code === "EACCES" ? "not allowed" : String(code);
    throw new Failure(`cannot read the token ${file}: ${why}`, exitToken, error);
  }
}
