/** Options and start of a command's admin endpoint. The endpoint's code is loaded only if `--http` is given. */
import { isLoopback } from "../../core/model/address.js";
import type { Endpoint } from "../../http/server.js";
import type { Subject } from "../../http/subject.js";
import { followTokenFile, readTokenFile, tokenIn } from "../../net/security/token.js";
import { exitToken } from "../exit-codes.js";
import { Failure, usageFailure } from "../failure.js";
import type { Output } from "../terminal/output.js";

/** The value of `--http`. */
export interface HttpAddress {
  /** Default: loopback. */
  readonly host?: string;
  /** 0 takes any free port. */
  readonly port: number;
}

/** Options of the endpoint. The token has no flag, because every user of the machine can read command lines. */
export interface HttpOptions {
  /** False after `--no-http`. */
  readonly http?: HttpAddress | false;
  readonly httpTokenFile?: string;
}

/** Address and token of an endpoint. */
export interface EndpointSettings extends HttpAddress {
  readonly token: string | undefined;
  /** The file of the token, which is read again when it changes. */
  readonly tokenFile: string | undefined;
}

const tokenVariable = "HEARSAY_HTTP_TOKEN";

/** Address and token of the endpoint. Undefined without `--http`. Throws a {@link Failure} if a token is missing. */
export async function endpointSettings({ http, httpTokenFile }: HttpOptions): Promise<EndpointSettings | undefined> {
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
  return { ...http, token, tokenFile: httpTokenFile };
}

/** Starts the endpoint. Undefined without an address. Throws if it can't listen. */
export async function openEndpoint(
  place: EndpointSettings | undefined,
  output: Output,
  subjectOf: () => Promise<Subject>,
): Promise<Endpoint | undefined> {
  if (place === undefined) return undefined;
  const { startEndpoint } = await import("../../http/server.js");
  const onError = (error: unknown) => output.warning(`the admin endpoint failed: ${String(error)}`);
  const { tokenFile, ...options } = place;
  // The token file is polled until the command ends, which does not keep the process running.
  const followed =
    tokenFile === undefined ? undefined : followTokenFile(tokenFile, place.token!, (text) => output.warning(text));
  return startEndpoint(await subjectOf(), { ...options, token: followed?.current ?? place.token, onError });
}

/** Prints the address of the endpoint. */
export function printEndpoint(endpoint: Endpoint | undefined, output: Output): void {
  if (endpoint === undefined) return;
  output.note(`Admin endpoint: ${endpoint.url}`);
  output.event("http", { url: endpoint.url });
}

/** The token of the file, or else of the environment. Throws a {@link Failure} if it can't be used. */
export async function readToken(file: string | undefined): Promise<string | undefined> {
  const variable = process.env[tokenVariable] ?? "";
  try {
    if (file !== undefined) return await readTokenFile(file);
    return variable === "" ? undefined : tokenIn(variable, `the variable ${tokenVariable}`);
  } catch (error) {
    throw new Failure((error as Error).message, exitToken, error);
  }
}
