/** The admin endpoint of a peer, inside a server of its application. */
import type { IncomingMessage, ServerResponse } from "node:http";
import { HearsayError } from "../../peer/api/errors.ts";
import { checkNames, choice } from "../../peer/api/options/option-names.ts";
import type { Peer } from "../../peer/api/peer.ts";
import { adminTokenVariable, type FoundTokens, followTokens } from "../../peer/net/security/endpoint-tokens.ts";
import { createApplication } from "../http/application.ts";
import { peerSubject } from "../http/peer-subject.ts";
import { adminOptions, onErrorOf, tokensOf, watchOf } from "./checks.ts";
import { type Fastify, mountInFastify } from "./fastify.ts";
import type { CreateAdminOptions } from "./options.ts";
import { registerMetrics } from "./register-metrics.ts";

/** An admin endpoint to mount under any path. Its functions need no `this`. */
export interface Admin {
  /** For Express and `node:http`: `app.use("/hearsay", admin.handler)`, before or after `express.json()`. */
  readonly handler: (request: object, response: object) => void;
  /** For Fastify: `app.register(admin.fastify, { prefix: "/hearsay" })`. */
  readonly fastify: (app: object) => Promise<void>;
  /**
   * For Hono and other servers of the Fetch standard: `app.all("/hearsay/*", mount(admin.fetch))`. It takes a request without
   * the prefix. With Hono on Bun or Deno, the dashboard's URL needs its last slash.
   */
  readonly fetch: (request: Request, bindings?: unknown) => Promise<Response>;
  /**
   * Ends the event streams of open dashboards, which a closing server of Bun or Deno would wait for, and removes the
   * metrics from `registry`. Afterwards, only the health checks are served. This also happens when the peer closes.
   */
  readonly close: () => Promise<void>;
}

/**
 * Makes the dashboard, the health checks, the metrics and the HTTP API of a peer, for a server of your own. It
 * handles every path under its prefix, within your server's limits and timeouts. The peer must come from `createPeer`.
 *
 * It needs a token, or `auth: "application"`. It generates no token, because it does not know its own URL.
 *
 * @throws HearsayError `bad-option`, `closed`
 */
export function createAdmin(peer: Peer, options: CreateAdminOptions = {}): Admin {
  const watch = watchOf(peer);
  checkNames(options, { auth: true, ...adminOptions });
  const { registry } = options;
  const tokens = requiredTokens(options);
  const onError = onErrorOf(options, watch);
  const unregister = registry === undefined ? () => {} : registerMetrics(peer, registry);
  const followed = tokens && followTokens(tokens, (text) => watch.warn(text));
  const application = createApplication(peerSubject({ peer, watch }), followed ?? "application", { registry, onError });
  const end = () => {
    unregister();
    followed?.close();
    return application.close();
  };
  const stopWatching = watch.whenEnded(() => void end().catch(onError));
  const close = () => {
    stopWatching();
    return end();
  };
  const answer = (request: IncomingMessage, response: ServerResponse, mountedUrl: string | undefined) => {
    const location = slashed(request.url, mountedUrl);
    if (location === undefined) void application.listener(request, response).catch(onError);
    else response.writeHead(307, { Location: location }).end();
  };
  return {
    handler(request, response) {
      const { originalUrl } = request as { readonly originalUrl?: string };
      answer(request as IncomingMessage, response as ServerResponse, originalUrl);
    },
    fastify: async (app) => mountInFastify(app as Fastify, answer, close),
    async fetch(request, bindings) {
      const { incoming } = (bindings ?? {}) as { readonly incoming?: IncomingMessage };
      const location = slashed(new URL(request.url).pathname, incoming?.url);
      if (location === undefined) return application.fetch(request, incoming);
      return new Response(null, { status: 307, headers: { Location: location } });
    },
    close,
  };
}

/**
 * The redirect target for a request to the bare mount prefix, and otherwise undefined. The dashboard finds its files
 * only if its URL ends with a slash. The target is relative, because a proxy may have removed a prefix of its own.
 *
 * @param mountedUrl - the URL with the prefix
 */
function slashed(url: string | undefined, mountedUrl: string | undefined): string | undefined {
  const last = mountedUrl?.replace(/\?.*/, "").split("/").at(-1);
  return url?.split("?")[0] === "/" && last ? `./${last}/` : undefined;
}

/** The tokens that requests must present. Undefined if the application does the authentication. */
function requiredTokens(options: CreateAdminOptions): FoundTokens | undefined {
  if (choice("auth", options.auth ?? "token", ["token", "application"]) === "application") {
    if (options.token === undefined && options.metricsToken === undefined) return undefined;
    throw new HearsayError("bad-option", 'a token has no effect with auth: "application"');
  }
  const tokens = tokensOf(options);
  if ((tokens.admin ?? tokens.metrics) !== undefined) return tokens;
  throw new HearsayError(
    "bad-option",
    `anyone who can reach your server could read and publish: pass a token, or set ${adminTokenVariable}. If your own middleware handles authentication, pass auth: "application"`,
  );
}
