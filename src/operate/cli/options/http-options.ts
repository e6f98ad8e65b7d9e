/** Options and start of a command's admin endpoint. The endpoint's code is loaded only if `--http` is given. */

import { isVisibleFile } from "../../../peer/net/platform/permissions.ts";
import {
  adminTokenVariable,
  checkDistinct,
  type FoundToken,
  type FoundTokens,
  followTokens,
  metricsTokenVariable,
  tokenOfEnvironment,
} from "../../../peer/net/security/endpoint-tokens.ts";
import { readTokenFile } from "../../../peer/net/security/token.ts";
import { isLoopback } from "../../../protocol/core/model/address.ts";
import type { Endpoint } from "../../http/server.ts";
import type { Subject } from "../../http/subject.ts";
import { packageFile } from "../../package-files.ts";
import { exitToken } from "../exit-codes.ts";
import { Failure, usageFailure } from "../failure.ts";
import { mayPrintCredential, saveCredential } from "../terminal/credential-print.ts";
import type { Output } from "../terminal/output.ts";

/** The value of `--http`. */
export interface HttpAddress {
  /** Default: loopback. */
  readonly host?: string;
  /** 0 takes any free port. */
  readonly port: number;
}

/** Options of the endpoint. The tokens have no flags, because every user of the machine can read command lines. */
export interface HttpOptions {
  /** False after `--no-http`. */
  readonly http?: HttpAddress | false;
  readonly httpTokenFile?: string;
  readonly metricsTokenFile?: string;
}

/** Where an admin endpoint will listen, with the tokens that it will accept. */
export interface EndpointSettings extends HttpAddress {
  readonly tokens: FoundTokens;
}

/**
 * Checks the flags, and reads the tokens. Undefined without `--http`. Throws a {@link Failure} if a token is missing.
 */
export async function endpointSettings(options: HttpOptions): Promise<EndpointSettings | undefined> {
  const { http, httpTokenFile, metricsTokenFile } = options;
  if (http === undefined || http === false) {
    if (httpTokenFile !== undefined) throw usageFailure("--http-token-file has no effect without --http");
    if (metricsTokenFile !== undefined) throw usageFailure("--metrics-token-file has no effect without --http");
    return undefined;
  }
  const tokens = await findTokens(options).catch(failForToken);
  if ((tokens.admin ?? tokens.metrics) === undefined && http.host !== undefined && !isLoopback(http.host)) {
    const message = `--http ${http.host}: other machines can reach it, so it needs a token: give --http-token-file or ${adminTokenVariable}`;
    throw new Failure(message, exitToken);
  }
  // Loaded now, because loading would block a peer that is already running.
  await import("../../http/server.ts");
  return { ...http, tokens };
}

/** Starts the endpoint. Undefined without an address. Throws if it can't listen. */
export async function openEndpoint(
  place: EndpointSettings | undefined,
  output: Output,
  subjectOf: () => Promise<Subject>,
): Promise<Endpoint | undefined> {
  if (place === undefined) return undefined;
  const { startEndpoint } = await import("../../http/server.ts");
  const onError = (error: unknown) => output.warning(`the admin endpoint failed: ${String(error)}`);
  const { tokens, ...address } = place;
  // The token files are polled until the command ends, which does not keep the process running.
  const { token, metricsToken } = followTokens(tokens, (text) => output.warning(text));
  const playgroundFolder = packageFile("../../lib/playground/", isVisibleFile);
  return startEndpoint(await subjectOf(), { ...address, token, metricsToken, onError, playgroundFolder });
}

/** What may be printed of an endpoint's link. */
export interface PrintableLink {
  readonly url: string;
  /** The private file with the whole link, if `url` lacks the generated token. */
  readonly file?: string;
}

/** The link for this stream. With a generated token, it is a credential. */
export function printableLink(
  { url, address }: Endpoint,
  stream: NodeJS.WriteStream & { fd: number },
  output: Output,
): PrintableLink {
  if (url === address || mayPrintCredential(stream, output.json)) return { url };
  try {
    return { url: address, file: saveCredential("admin-link", url) };
  } catch (error) {
    output.warning(
      `other users may read this output, so it omits the admin endpoint's generated token, which can't be saved either: ${(error as Error).message}. Set ${adminTokenVariable}`,
    );
    return { url: address };
  }
}

/** Says where the whole link is. */
export function linkFileText(file: string): string {
  return `Other users may read this output, so set ${adminTokenVariable}, or open the link with the token in ${file}`;
}

/** Prints the URL of the endpoint. */
export function printEndpoint(endpoint: Endpoint | undefined, output: Output): void {
  if (endpoint === undefined) return;
  const link = printableLink(endpoint, output.json ? process.stdout : process.stderr, output);
  output.note(`Admin endpoint: ${link.url}`);
  if (link.file !== undefined) output.note(linkFileText(link.file));
  output.event("http", link);
}

/**
 * Reads the admin token from the file, falling back to the environment. Throws a {@link Failure} if it can't be used.
 */
export async function readToken(file: string | undefined): Promise<string | undefined> {
  return (await findToken(file, adminTokenVariable).catch(failForToken))?.text;
}

async function findTokens({ httpTokenFile, metricsTokenFile }: HttpOptions): Promise<FoundTokens> {
  const tokens = {
    admin: await findToken(httpTokenFile, adminTokenVariable),
    metrics: await findToken(metricsTokenFile, metricsTokenVariable),
  };
  checkDistinct(tokens);
  return tokens;
}

async function findToken(file: string | undefined, variable: string): Promise<FoundToken | undefined> {
  return file === undefined ? tokenOfEnvironment(variable) : { text: await readTokenFile(file), file };
}

function failForToken(error: Error): never {
  throw new Failure(error.message, exitToken, error);
}
