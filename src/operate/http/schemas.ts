/**
 * Everything that the admin endpoint accepts, answers and streams, as zod schemas. They validate requests, make the
 * OpenAPI description, and check answers in tests. Code that reads the answers uses the types:
 * `import type { NetworkAnswer } from "../src/operate/http/schemas.ts"`.
 *
 * Times are milliseconds since 1970, and durations are milliseconds. Unknown values are `null`, never left out.
 *
 * In a network in one process (`hearsay up`), peers and seeds have names (`p1`, `s1`), which actions take. Elsewhere,
 * the field `name` is null.
 */
export * from "./schemas/classic.ts";
export * from "./schemas/events.ts";
export * from "./schemas/maps.ts";
export * from "./schemas/network.ts";
export * from "./schemas/overview.ts";
export * from "./schemas/parts.ts";
export * from "./schemas/peer-answers.ts";
export * from "./schemas/queries.ts";
export * from "./schemas/queues.ts";
export * from "./schemas/requests.ts";
export * from "./schemas/shards.ts";
export * from "./schemas/stores.ts";
export * from "./schemas/topics.ts";
