/** Hearsay does not use a Redis client that is given as BullMQ's `connection`, which can harm the application. */
import { warnOnce } from "../../peer/api/options/process-warning.ts";
import { isRedisClient } from "./redis-address.ts";

/** Warns once per process about a Redis client. */
export function warnOfConnection(connection: unknown): void {
  if (isRedisClient(connection))
    warnOnce(
      "BullMQ was given a Redis client as its connection, which Hearsay does not use. Without Redis, that client keeps " +
        "reconnecting, and its ping() and quit() can hang. Pass connection: {} instead, with the client's db if it has " +
        "one, and remove the client unless other code needs Redis",
      "HearsayWarning",
      "HEARSAY_REDIS_CLIENT",
    );
}
