/**
 * Decides who may use the endpoint: whoever has a token, but no page of another site. Loopback is no protection, because
 * all users of a machine share it. The dashboard's files stay open: they hold no secrets, and people enter the token
 * there.
 */
import { createHash, timingSafeEqual } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";
import { adminTokenVariable, metricsTokenVariable } from "../../peer/net/security/endpoint-tokens.ts";
import { RequestFailure } from "./request-failure.ts";

/** The parts of a request that the guard checks. */
export interface GuardedRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: IncomingHttpHeaders;
  /** The token of the link that the request came through. */
  readonly linkToken: string | undefined;
}

/** A token, or a function that returns the current one. */
export type Token = string | (() => string);

/** The tokens of an endpoint. A route is inaccessible unless one of them grants access to it. */
export interface Tokens {
  /** The admin token, which opens everything. */
  readonly token?: Token | undefined;
  /** Opens only `/metrics`, so that a monitoring system can neither read payloads nor change anything. */
  readonly metricsToken?: Token | undefined;
}

/** A token that the endpoint has generated. Only this kind is accepted in a URL, where logs of proxies would keep it. */
export interface GeneratedToken {
  readonly token: string;
  readonly isGenerated: true;
}

/** Who may use the endpoint. `application` admits any client that the application's middleware lets through. */
export type Access = "application" | Tokens | GeneratedToken;

/** Whether the endpoint answers under its link too. */
export function hasLink(access: Access): access is GeneratedToken {
  return access !== "application" && "isGenerated" in access;
}

/** These paths need no token. They only tell whether the process works, and an orchestrator's probes have no token. */
const openPaths: readonly string[] = ["/healthz", "/readyz"];

/** Whether a path never needs a token. */
export function isOpen(path: string): boolean {
  return openPaths.includes(path);
}

/** Lets requests through, or refuses them. */
export class Guard {
  readonly #access: Access;
  readonly #isPublic: (path: string) => boolean;

  /** @param isPublic - whether this path may be read without the token */
  constructor(access: Access, isPublic: (path: string) => boolean) {
    this.#access = access;
    this.#isPublic = isPublic;
  }

  /**
   * Returns if the request is allowed.
   *
   * @throws {@link RequestFailure} if it is not
   */
  check(request: GuardedRequest): void {
    if (this.#access !== "application") this.#checkToken(request, this.#access);
    checkSite(request);
  }

  #checkToken({ method, path, headers, linkToken }: GuardedRequest, { token, metricsToken }: Tokens): void {
    if (isOpen(path) || (isReading(method) && this.#isPublic(path))) return;
    const given = linkToken ?? tokenOf(headers.authorization);
    if (matches(given, token)) return;
    const isForMetrics = matches(given, metricsToken);
    if (isForMetrics && path === "/metrics") return;
    const message = refusalOf(this.#access, path, isForMetrics, token !== undefined);
    // Offering Basic makes browsers show a password prompt. Only direct navigation needs that, because the dashboard
    // has its own form.
    const mode = headers["sec-fetch-mode"];
    const basic = mode === undefined || mode === "navigate" ? ', Basic realm="hearsay", charset="UTF-8"' : "";
    // The metrics token gets a 401 too, because after a 403 neither a browser nor the dashboard asks for another token.
    throw new RequestFailure(401, "unauthorized", message, {
      "WWW-Authenticate": `Bearer realm="hearsay"${basic}`,
    });
  }
}

/** Says how to get in. */
function refusalOf(access: Access, path: string, isForMetrics: boolean, hasAdminToken: boolean): string {
  const variable = path === "/metrics" ? metricsTokenVariable : adminTokenVariable;
  if (hasLink(access)) {
    return `this endpoint needs a token: use the link that it got at its start, or restart it with ${variable} and send that as a bearer token`;
  }
  if (!hasAdminToken && path !== "/metrics") {
    return `this endpoint has no admin token, and serves only /metrics: restart it with ${variable}`;
  }
  const fault = isForMetrics ? "this token opens only /metrics" : "this endpoint needs a token";
  const variables = path === "/metrics" ? `${metricsTokenVariable} or ${adminTokenVariable}` : variable;
  return `${fault}: send the one that it was given, as in ${variables}, as a bearer token`;
}

function isReading(method: string): boolean {
  return method === "GET" || method === "HEAD";
}

function matches(given: string | undefined, token: Token | undefined): boolean {
  if (given === undefined || token === undefined) return false;
  // Digests have the same length, so the comparison takes the same time for every token.
  return timingSafeEqual(digestOf(given), digestOf(typeof token === "string" ? token : token()));
}

function digestOf(token: string): Buffer {
  return createHash("sha256").update(token).digest();
}

/** Reads `Bearer <token>`, or `Basic` with the token as password. */
function tokenOf(authorization: string | undefined): string | undefined {
  const [, scheme, value] = /^(Bearer|Basic) +(\S+)$/i.exec(authorization ?? "") ?? [];
  if (value === undefined || scheme === undefined) return undefined;
  if (scheme.toLowerCase() === "bearer") return value;
  const pair = Buffer.from(value, "base64").toString("utf8");
  const colon = pair.indexOf(":");
  return colon < 0 ? undefined : pair.slice(colon + 1);
}

/** Refuses requests from pages of other sites. Browsers say where a request comes from. */
function checkSite({ method, headers }: GuardedRequest): void {
  const { origin, host } = headers;
  const site = headers["sec-fetch-site"];
  const isNavigation = headers["sec-fetch-mode"] === "navigate" && isReading(method);
  const isForeign = site !== undefined && site !== "same-origin" && site !== "none" && !isNavigation;
  const isFromElsewhere = origin !== undefined && !isSame(origin, host);
  if (isFromElsewhere && site === "same-origin") {
    const message = "Origin and Host name different sites: a proxy in front of this endpoint must pass Host on";
    throw new RequestFailure(403, "cross-site", message);
  }
  if (isForeign || isFromElsewhere) {
    throw new RequestFailure(403, "cross-site", "pages of other sites may not use this endpoint");
  }
}

function isSame(origin: string, host: string | undefined): boolean {
  return URL.canParse(origin) && new URL(origin).host === host?.toLowerCase();
}
