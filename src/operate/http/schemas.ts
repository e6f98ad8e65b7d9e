/**
 * Everything that the admin endpoint accepts, answers and streams, as zod schemas. They validate requests, make the
 * OpenAPI description, and check answers in tests. Code that reads the answers uses the types:
 * `import type { NetworkAnswer } from "../src/operate/http/schemas.js"`.
 *
 * Times are milliseconds since 1970, and durations are milliseconds. Unknown values are `null`, never left out.
 *
 * In a network in one process (`hearsay up`), peers and seeds have names (`p1`, `s1`), which actions take. Elsewhere,
 * the field `name` is null.
 */
export * from "./schemas/classic.js";
export * from "./schemas/events.js";
export * from "./schemas/maps.js";
export * from "./schemas/network.js";
export * from "./schemas/overview.js";
export * from "./schemas/parts.js";
export * from "./schemas/peer-answers.js";
export * from "./schemas/queries.js";
export * from "./schemas/queues.js";
export * from "./schemas/requests.js";
export * from "./schemas/stores.js";
export * from "./schemas/topics.js";
