/** Hearsay ignores BullMQ's option `connection`. This warns about the two cases in which that does harm. */
import { warnOnce } from "../api/options/process-warning.js";

/** Warns once per process about a Redis client, and once about each database other than the default. */
export function warnOfConnection(connection: unknown): void {
  const given = Object(connection);
  const isClient = typeof given.connect === "function" && typeof given.duplicate === "function";
  if (isClient)
    warnOnce(
      "BullMQ was given a Redis client as its connection, which Hearsay does not use. Without Redis, that client keeps " +
        "reconnecting, and its ping() and quit() can hang. Pass connection: {} instead, and remove the client unless " +
        "other code needs Redis",
      "HearsayWarning",
      "HEARSAY_REDIS_CLIENT",
    );
  const db = databaseOf(isClient ? Object(given.options) : given);
  if (db > 0)
    warnOnce(
      `Hearsay ignores the db ${db} of BullMQ's connection, so queues of the same name share their jobs across Redis ` +
        "databases. Remove the db, and keep such queues apart with BullMQ's option prefix or separate data directories",
      "HearsayWarning",
      "HEARSAY_REDIS_DB",
    );
}

/** ioredis calls it `db`, and node-redis `database`. Both also read it from a URL. */
function databaseOf({ db, database, url }: Record<string, unknown>): number {
  const parsed = typeof url === "string" && URL.canParse(url) ? new URL(url) : undefined;
  return Number(parsed?.pathname.slice(1) || parsed?.searchParams.get("db") || db || database);
}
