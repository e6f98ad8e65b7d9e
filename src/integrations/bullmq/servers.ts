/**
 * On Redis, one queue name on two servers is two queues. Hearsay can't name a queue after its server, because one server
 * has different addresses on different machines, and an address changes while the jobs must stay. So a process that
 * shows two servers for one queue is refused, before its workers run each other's jobs.
 */
import { HearsayError } from "../../peer/api/errors.ts";
import type { RedisAddress } from "./redis-address.ts";

/** An application may make a queue for each customer. Beyond this many, the one that was opened first is forgotten. */
const queuesMax = 10_000;

/** By store, and then by database and queue. A closed queue counts too, because its jobs are still there. */
const serversByStore = new WeakMap<object, Map<string, readonly string[]>>();

/**
 * Notes the server of a queue. A connection that names none goes with any.
 *
 * @param store - stands for the place where the queues are kept
 * @throws HearsayError `bad-option` if the queue has been opened with another server
 */
export function checkServer(store: object, queue: string, { db, servers }: RedisAddress): void {
  if (servers.length === 0) return;
  const known = serversByStore.get(store) ?? new Map<string, readonly string[]>();
  const key = `${db} ${queue}`;
  const first = known.get(key) ?? servers;
  if (!servers.some((server) => first.includes(server)))
    throw new HearsayError(
      "bad-option",
      `the queue ${JSON.stringify(queue)} is opened with two Redis servers, ${first[0]} and ${servers[0]}, but Hearsay ` +
        "would keep the jobs of both in one queue. Give each its own prefix, or if they are one server, the same address",
    );
  serversByStore.set(store, known.set(key, first));
  if (known.size > queuesMax) known.delete(known.keys().next().value!);
}
