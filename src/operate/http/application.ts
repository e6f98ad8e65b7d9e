/**
 * Handles the requests of an admin endpoint, either in the server of `server.ts` or in the application's own server.
 */

import type { IncomingMessage } from "node:http";
import { getRequestListener, type HttpBindings } from "@hono/node-server";
import { RESPONSE_ALREADY_SENT } from "@hono/node-server/utils/response";
import { type Context, Hono } from "hono";
import { compress } from "hono/compress";
import { getPath } from "hono/utils/url";
import { now } from "../../peer/net/platform/clock.ts";
import { version } from "../../peer/observe/version.ts";
import { endWithServer, isServerClosing } from "./closing-server.ts";
import dashboardFiles from "./dashboard-files.ts";
import { EventStream, type StreamLimits, streamLimits } from "./event-stream.ts";
import { firstPage } from "./first-page.ts";
import { type Access, Guard, hasLink, isOpen } from "./guard.ts";
import { LeaderSurvey } from "./leader-survey.ts";
import { splitLink } from "./link.ts";
import { type EndpointMetrics, endpointMetrics } from "./metrics.ts";
import type { MetricsRegistry } from "./metrics-registry.ts";
import { describeRoutes } from "./openapi.ts";
import { Overview } from "./overview.ts";
import { Queues } from "./queues.ts";
import { bodyOf } from "./request-body.ts";
import { RequestFailure } from "./request-failure.ts";
import type { Route, RouteServices, StatusAnswer } from "./route.ts";
import { routesFor } from "./routes.ts";
import type { eventsQuerySchema } from "./schemas.ts";
import { ShardSurvey } from "./shards.ts";
import { storeStatusAnswerOf } from "./store-routes.ts";
import { StreamedResponse } from "./streamed-response.ts";
import type { Subject } from "./subject.ts";
import { Topics } from "./topics.ts";
import { validated } from "./validation.ts";
import { WebFiles } from "./web-files.ts";

/** Options of {@link createApplication}. */
export interface ApplicationOptions {
  /** Overrides of {@link streamLimits}. */
  readonly stream?: Partial<StreamLimits>;
  /** The folder of the dashboard. Default: the files that the build has put into the code. */
  readonly webFolder?: string;
  /**
   * The folder of the playground, which is served under `/playground/`. Default: none, and the dashboard has no link to
   * it. `hearsay/admin` passes none, because code that looks for our folders would end up in applications' bundles.
   */
  readonly playgroundFolder?: string | undefined;
  /** `/metrics` serves this registry, which has the subject's metrics already. Default: a registry of its own. */
  readonly registry?: MetricsRegistry | undefined;
  /** Called with errors inside the endpoint. */
  readonly onError?: ((error: unknown) => void) | undefined;
}

/** An endpoint without a server. */
export interface Application {
  /** Answers a request of `node:http`. */
  readonly listener: ReturnType<typeof getRequestListener>;
  /** Answers a request of the Fetch standard. @param source - the request of `node:http` that it was made from */
  fetch(request: Request, source?: IncomingMessage): Promise<Response>;
  /** Ends the event streams. Afterwards, all paths but the health checks answer 503. */
  close(): Promise<void>;
}

/**
 * Only requests of `node:http` have bindings. The body of a `source` is not read, because the application's framework
 * may have consumed it.
 */
type Env = { Bindings: Partial<HttpBindings> & { source?: IncomingMessage | undefined } };

const playgroundPath = "/playground/";

/** The Content-Security-Policy of pages: they may load files only from this origin, and may not be framed. */
const pagePolicy = [
  "default-src 'self'",
  "img-src 'self' data:",
  "worker-src 'self' blob:",
  "object-src 'none'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join("; ");

const safety: Readonly<Record<string, string>> = {
  "X-Content-Type-Options": "nosniff",
  "Referrer-Policy": "no-referrer",
  "Cross-Origin-Resource-Policy": "same-origin",
  "Cross-Origin-Opener-Policy": "same-origin",
};

/** Without `no-transform`, middleware that compresses would hold the events back. */
const streamHeaders = { ...safety, "Cache-Control": "no-store, no-transform", "X-Accel-Buffering": "no" };

/** Starts to collect the events of a subject, and answers requests about it. */
export function createApplication(subject: Subject, access: Access, options: ApplicationOptions): Application {
  const { registry, webFolder, playgroundFolder, onError = () => {} } = options;
  const stream = new EventStream(subject, streamHeaders, { ...streamLimits, ...options.stream });
  // The metrics are created lazily, because many endpoints are never scraped. Their module is still imported
  // statically, because a dynamic import that hits EMFILE would keep failing forever.
  let measuring: EndpointMetrics | undefined;
  const metrics = async () => {
    measuring ??= endpointMetrics(subject, stream, registry);
    return measuring;
  };
  const askers = {
    overview: new Overview(subject),
    topics: new Topics(),
    shards: new ShardSurvey(subject),
    queues: new Queues(),
    stores: new LeaderSurvey("stores", () => storeStatusAnswerOf),
  };
  const files = new WebFiles(webFolder ?? dashboardFiles);
  if (playgroundFolder !== undefined) files.addFolder(playgroundPath, playgroundFolder);
  const hasPlayground = files.has(playgroundPath);
  const services: RouteServices = { subject, version, hasPlayground, startedAt: now(), metrics, stream, ...askers };
  const application = makeApplication(services, access, files, onError);
  return {
    // `hostname` is for probes of HTTP/1.0, which send no Host.
    listener: getRequestListener(application.fetch, { overrideGlobalObjects: false, hostname: "localhost" }),
    fetch: async (request, source) => application.fetch(request, { source }),
    async close() {
      stream.close();
      measuring?.close();
    },
  };
}

function makeApplication(
  services: RouteServices,
  access: Access,
  files: WebFiles,
  onError: (error: unknown) => void,
): Hono<Env> {
  const targetOf = (request: Request) =>
    hasLink(access) ? splitLink(getPath(request)) : { token: undefined, path: getPath(request) };
  const application = new Hono<Env>({ getPath: (request) => targetOf(request).path });
  const routes = routesFor(services.subject.kind);
  const lacksSlash = (path: string) => services.hasPlayground && `${path}/` === playgroundPath;
  const isPublic = (path: string) => (files.has(path) || lacksSlash(path)) && routesAt(routes, path).length === 0;
  const guard = new Guard(access, isPublic);
  let description: object | undefined;
  const describe = () => {
    description ??= describeRoutes(routes, services.version);
    return description;
  };
  application.use(async (context, next) => {
    const source = sourceOf(context);
    const wasClosing = isServerClosing(source);
    await next();
    if (source?.httpVersionMajor === 1 && (wasClosing || isServerClosing(source)))
      context.header("Connection", "close");
  });
  application.use(async (context, next) => {
    for (const [name, value] of Object.entries(safety)) context.header(name, value);
    context.header("Cache-Control", "no-store");
    const { method, path } = context.req;
    guard.check({ method, path, headers: headersOf(context), linkToken: targetOf(context.req.raw).token });
    if (services.stream.isClosed && !isOpen(path)) throw new RequestFailure(503, "closed", "this endpoint is closed");
    await next();
  });
  // The overview of 500 peers is 400 kB of repetitive JSON, so it is worth compressing.
  application.use("/api/v1/overview", compress({ threshold: 16_384 }));
  for (const route of routes) {
    const path = route.path.replaceAll(/\{(\w+)\}/g, ":$1");
    application.on(route.method, path, (context) => answerOf(route, services, describe, context));
  }
  application.get("*", async (context) => {
    refuseMethod(routes, context.req.path);
    // The page finds its files only with the slash. The target is relative, because a proxy may have removed a prefix.
    if (lacksSlash(context.req.path)) return context.redirect(`.${playgroundPath}`, 307);
    const answer = await files.answer(context, pagePolicy);
    if (answer !== undefined) return answer;
    if (context.req.path !== "/") throw unknownPath(context.req.path);
    context.header("Content-Security-Policy", pagePolicy);
    return context.html(firstPage(services.subject.kind, routes));
  });
  application.all("*", (context) => {
    refuseMethod(routes, context.req.path);
    if (context.req.path === "/") throw wrongMethod(["GET"]);
    throw unknownPath(context.req.path);
  });
  application.onError((error, context) => {
    const failure = error instanceof RequestFailure ? error : unexpected(error, onError);
    for (const [name, value] of Object.entries(safety)) context.header(name, value);
    context.header("Cache-Control", "no-store");
    for (const [name, value] of Object.entries(failure.headers)) context.header(name, value);
    return context.json(failure.answer, failure.status);
  });
  return application;
}

async function answerOf(
  route: Route,
  services: RouteServices,
  describe: () => object,
  context: Context<Env>,
): Promise<Response> {
  const query = validated(route.query, queryOf(context));
  if (route.path === "/api/v1/openapi.json") return context.json(describe());
  if (route.answer === "text/plain") {
    await services.subject.settleReadiness?.();
    const metrics = await services.metrics();
    return context.body(await metrics.text(), 200, { "Content-Type": metrics.contentType });
  }
  if (route.answer === "text/event-stream") return streamAnswer(services.stream, query, context);
  const body =
    route.body === undefined ? undefined : validated(route.body, await bodyOf(context.req.raw, context.env.incoming));
  const answer = await route.run!({ services, query, body, params: context.req.param() });
  const { status, body: answered } = isAnswered(answer) ? answer : { status: 200 as const, body: answer };
  return context.json(answered, status);
}

/** Writes to the response directly, so that the stream sees the backpressure of the client's socket. */
function streamAnswer(stream: EventStream, query: unknown, context: Context<Env>): Response {
  const { types, past } = query as ReturnType<typeof eventsQuerySchema.parse>;
  const lastEventId = context.req.header("last-event-id");
  if (context.req.method === "HEAD") return context.body(null, 200, { "Content-Type": "text/event-stream" });
  const request = { types: types === undefined ? undefined : new Set(types), lastEventId, past };
  const { outgoing } = context.env;
  if (outgoing !== undefined) {
    stream.open(outgoing, request);
    endWithServer(sourceOf(context), outgoing);
    return RESPONSE_ALREADY_SENT;
  }
  const streamed = new StreamedResponse(context.req.raw.signal);
  stream.open(streamed, request);
  endWithServer(sourceOf(context), streamed);
  return streamed.response;
}

function sourceOf({ env }: Context<Env>): IncomingMessage | undefined {
  return env.incoming ?? env.source;
}

/** Requests of HTTP/2 and of the Fetch standard may name their host in the URL alone. */
function headersOf({ req }: Context<Env>): Record<string, string> {
  return { host: new URL(req.url).host, ...req.header() };
}

function queryOf(context: Context<Env>): Record<string, string | string[]> {
  const queries = Object.entries(context.req.queries());
  return Object.fromEntries(queries.map(([name, values = []]) => [name, values.length === 1 ? values[0]! : values]));
}

function isAnswered(answer: object): answer is StatusAnswer {
  return "status" in answer && "body" in answer;
}

function routesAt(routes: readonly Route[], path: string): Route[] {
  return routes.filter((route) => new RegExp(`^${route.path.replaceAll(/\{\w+\}/g, "[^/]+")}$`).test(path));
}

/** Throws if this path exists, but for other methods. */
function refuseMethod(routes: readonly Route[], path: string): void {
  const there = routesAt(routes, path);
  if (there.length > 0) throw wrongMethod(there.map(({ method }) => method));
}

function wrongMethod(methods: readonly Route["method"][]): RequestFailure {
  const allowed = methods.flatMap((method) => (method === "GET" ? ["GET", "HEAD"] : [method])).join(", ");
  return new RequestFailure(405, "wrong-method", `this path accepts ${allowed}`, { Allow: allowed });
}

function unknownPath(path: string): RequestFailure {
  return new RequestFailure(404, "unknown-path", `there is nothing at ${path}`);
}

function unexpected(error: unknown, onError: (error: unknown) => void): RequestFailure {
  onError(error);
  return new RequestFailure(500, "unexpected", "internal error: see the output of this program");
}
