/** One path and method of the endpoint: how it is validated, described and answered. */

import type { z } from "zod";
import type { EventStream } from "./event-stream.ts";
import type { LeaderSurvey } from "./leader-survey.ts";
import type { EndpointMetrics } from "./metrics.ts";
import type { Overview } from "./overview.ts";
import type { Queues } from "./queues.ts";
import type { SelfAnswer, StoreStatusAnswer } from "./schemas.ts";
import { noQuerySchema } from "./schemas.ts";
import type { ShardSurvey } from "./shards.ts";
import type { Subject } from "./subject.ts";
import type { Topics } from "./topics.ts";

/** What the routes of an endpoint need. */
export interface RouteServices {
  readonly subject: Subject;
  readonly version: string;
  /** Whether the endpoint serves the playground. */
  readonly hasPlayground: boolean;
  readonly startedAt: number;
  /** The metrics for Prometheus, created at the first request. */
  readonly metrics: () => Promise<EndpointMetrics>;
  readonly stream: EventStream;
  readonly overview: Overview;
  readonly topics: Topics;
  readonly shards: ShardSurvey;
  readonly queues: Queues;
  readonly stores: LeaderSurvey<StoreStatusAnswer>;
}

/** A request that has been validated. */
export interface ValidatedRequest<Query, Body> {
  readonly services: RouteServices;
  readonly query: Query;
  readonly body: Body;
  /** The parameters in the path, by name. */
  readonly params: Readonly<Record<string, string>>;
}

/** A response that sets its own HTTP status. */
export interface StatusAnswer {
  readonly status: 200 | 503;
  readonly body: object;
}

/** One path and method. */
export interface Route {
  readonly method: "GET" | "POST";
  /** As in OpenAPI: `/api/v1/peers/{name}/kill`. */
  readonly path: string;
  /** The kinds of endpoints that have this route. */
  readonly kinds: readonly SelfAnswer["kind"][];
  readonly summary: string;
  /** Limits and errors that the summary and the schemas leave out. */
  readonly description?: string;
  readonly query: z.ZodType;
  /** The schema of the request body. Only POST routes have one. */
  readonly body: z.ZodType | undefined;
  /** The schema of a JSON response, or the content type of a response that `application.ts` produces itself. */
  readonly answer: z.ZodType | "text/event-stream" | "text/plain" | "application/json";
  /** Other statuses than 200 whose answers have the same schema. */
  readonly statuses: readonly 503[];
  /** Handles the request. Absent if `application.ts` produces the response itself. */
  run?(asked: ValidatedRequest<unknown, unknown>): object | Promise<object>;
}

/** A route that still knows the types of its query and body. `run` gets values that these schemas have validated. */
interface TypedRoute<Query, Body> extends Pick<Route, "kinds" | "summary" | "description" | "answer"> {
  /** Default: no parameters. */
  readonly query?: z.ZodType<Query>;
  readonly body?: z.ZodType<Body>;
  readonly statuses?: readonly 503[];
  run?(asked: ValidatedRequest<Query, Body>): object | Promise<object>;
}

/** Defines a GET route. */
export function get<Query, Body>(path: string, typed: TypedRoute<Query, Body>): Route {
  return { method: "GET", path, query: noQuerySchema, body: undefined, statuses: [], ...typed };
}

/** Defines a POST route. */
export function post<Query, Body>(path: string, typed: TypedRoute<Query, Body>): Route {
  return { ...get(path, typed), method: "POST" };
}

/** One page of a list that is sorted by its keys. */
export function pageOf<Entry>(
  entries: readonly Entry[],
  keyOf: (entry: Entry) => string,
  { after, limit }: { readonly after?: string | undefined; readonly limit: number },
): { readonly page: Entry[]; readonly next: string | null } {
  const from = after === undefined ? 0 : entries.findIndex((entry) => keyOf(entry) > after);
  const page = from < 0 ? [] : entries.slice(from, from + limit);
  const isLast = from < 0 || from + limit >= entries.length;
  return { page, next: isLast ? null : keyOf(page.at(-1)!) };
}
