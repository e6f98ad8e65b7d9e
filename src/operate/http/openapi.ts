/** The OpenAPI 3.1 description of an endpoint, made from the routes and schemas that also serve it. */
import * as z from "zod";
import { isOpen } from "./guard.ts";
import type { Route } from "./route.ts";
import { errorSchema, streamEventSchema } from "./schemas.ts";

type Json = Readonly<Record<string, unknown>>;

/** What holds for all routes, in paragraphs of Markdown. */
const conventions = [
  "Times are milliseconds since 1970. Unknown values are null. Rates need an earlier request within the last minute.",
  "Lists come in pages, with `limit` and `after`, or with `offset` for jobs and schedules.",
  "A POST needs `Content-Type: application/json`. Its body can have up to 1 MiB, within the limits for JSON in " +
    "docs/api/limits.md. A payload goes in `text` or `base64`.",
  "Errors have the schema Error, and the status 400, 401, 403, 404, 405, 409, 413, 415 or 503.",
  "The routes under `/api/v1/queues` work on any peer, and name a job by its id or key. They answer 404 with the code " +
    "`no-job` or `no-schedule` for an unknown name, and `no-responder` if the queue has no running replica. They " +
    "answer 503 with `busy` if the queue is full, and with `timeout` if the replicas have not responded within 8 s. " +
    "The request may then still take effect.",
  "In `hearsay up`, peers and seeds have names such as p1 and s1. Queries read the first live peer, unless you add " +
    "`peer=p2`.",
];

/** Describes these routes. */
export function describeRoutes(routes: readonly Route[], version: string): Json {
  const components = new Map<string, Json>();
  const paths: Record<string, Record<string, Json>> = {};
  for (const route of routes) {
    paths[route.path] ??= {};
    paths[route.path]![route.method.toLowerCase()] = operationOf(route, components);
  }
  return {
    openapi: "3.1.0",
    info: {
      title: "Hearsay admin endpoint",
      version,
      description: conventions.join("\n\n"),
    },
    // Relative to this description, because an application may mount the endpoint under any path.
    servers: [{ url: "../.." }],
    paths,
    components: {
      schemas: Object.fromEntries([...components].sort(([a], [b]) => (a < b ? -1 : 1))),
      securitySchemes: { bearer: { type: "http", scheme: "bearer" }, basic: { type: "http", scheme: "basic" } },
    },
    security: [{ bearer: [] }, { basic: [] }],
  };
}

function operationOf(route: Route, components: Map<string, Json>): Json {
  const { path, summary, description, query, body, answer, statuses } = route;
  const schemaOf = (schema: z.ZodType, io: "input" | "output") => jsonSchema(schema, io, components);
  const failure = {
    description: "an error",
    content: { "application/json": { schema: schemaOf(errorSchema, "output") } },
  };
  const success = { description: "success", content: contentOf(answer, schemaOf) };
  const responses: Record<string, Json> = { "200": success, default: failure };
  for (const status of statuses) responses[status] = { ...success, description: "not ready" };
  return {
    summary,
    ...(description === undefined ? {} : { description }),
    operationId: `${route.method.toLowerCase()}${path.replace(/[^A-Za-z]+(\w?)/g, (_all, first: string) => first.toUpperCase())}`,
    parameters: [...pathParameters(path), ...queryParameters(query, schemaOf)],
    ...(body === undefined
      ? {}
      : { requestBody: { content: { "application/json": { schema: schemaOf(body, "input") } } } }),
    responses,
    ...(isOpen(path) ? { security: [{}] } : {}),
  };
}

function contentOf(answer: Route["answer"], schemaOf: (schema: z.ZodType, io: "output") => Json): Json {
  if (answer === "text/event-stream") {
    const schema = { type: "string", description: "data: a StreamEvent; event: its type", contentMediaType: answer };
    return { [answer]: { schema, "x-event": schemaOf(streamEventSchema, "output") } };
  }
  if (answer === "application/json") return { [answer]: { schema: { type: "object" } } };
  if (answer === "text/plain") return { [answer]: { schema: { type: "string" } } };
  return { "application/json": { schema: schemaOf(answer, "output") } };
}

function pathParameters(path: string): Json[] {
  return [...path.matchAll(/\{(\w+)\}/g)].map(([, name]) => {
    return { name, in: "path", required: true, schema: { type: "string" } };
  });
}

function queryParameters(query: z.ZodType, schemaOf: (schema: z.ZodType, io: "input") => Json): Json[] {
  const { properties = {}, required = [] } = schemaOf(query, "input") as {
    readonly properties?: Readonly<Record<string, Json>>;
    readonly required?: readonly string[];
  };
  return Object.entries(properties).map(([name, schema]) => {
    return { name, in: "query", required: required.includes(name), schema };
  });
}

/**
 * Converts a zod schema for OpenAPI 3.1, which uses plain JSON Schema. Named schemas move from `$defs` to `components`.
 */
function jsonSchema(schema: z.ZodType, io: "input" | "output", components: Map<string, Json>): Json {
  const made = z.toJSONSchema(schema, { target: "draft-2020-12", io }) as Json;
  const { $schema: _schema, $defs = {}, ...rest } = made;
  for (const [id, definition] of Object.entries($defs as Readonly<Record<string, Json>>)) {
    components.set(id, moved(definition) as Json);
  }
  return moved(rest) as Json;
}

function moved(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(moved);
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, one]) => {
      if (key === "$ref" && typeof one === "string") return [key, one.replace("#/$defs/", "#/components/schemas/")];
      return [key, moved(one)];
    }),
  );
}
