/** Queues on Hearsay, a real Redis and a real PostgreSQL, for the tests of `moveQueue`. */
import { tmpdir } from "node:os";
import { createPostgresBackend, createRedisBackend } from "bullmq";
import { findPostgres, startPostgres } from "../../bench/systems/servers.js";
import { hasRedisServer, isInstalled, startRedisServer } from "../redis/redis-server.js";
import { atFileEnd } from "../support/cleanup.js";
import { alone, bullOn, bullPeers } from "./world.js";

const programs = findPostgres(undefined);
export const hasServers = hasRedisServer && isInstalled("postgresql", `${programs}/postgres`, "--version");
export const factories = { Redis: createRedisBackend, PostgreSQL: createPostgresBackend };
export const kinds = ["Hearsay", "Redis", "PostgreSQL"];
export const connections = {};
export const day = 86_400_000;
export const nothing = {
  waiting: 0,
  prioritized: 0,
  delayed: 0,
  active: 0,
  "waiting-children": 0,
  completed: 0,
  failed: 0,
  schedulers: 0,
};
let queues = 0;

/** Starts both servers for one test file. */
export async function startServers(): Promise<void> {
  if (!hasServers) return;
  const postgres = await startPostgres(tmpdir(), programs);
  atFileEnd(postgres.stop);
  connections.PostgreSQL = postgres.connection;
  connections.Redis = { host: "127.0.0.1", port: (await startRedisServer()).port };
}

/** A new queue on one backend. `take` starts its next job. */
export async function open(kind: string) {
  const bull = kind === "Hearsay" ? (await bullPeers(alone))[0] : bullOn(factories[kind], connections[kind]);
  const queue = bull.queue(`mail${++queues}`);
  await queue.waitUntilReady();
  let manual: ReturnType<typeof bull.worker>;
  return Object.assign(queue, {
    again: () => bull.queue(queue.name),
    work: (processor, options = {}) => bull.worker(processor, options, queue.name),
    end: () => Promise.all([manual?.close(true), queue.close()]),
    take() {
      manual ??= bull.worker(null, { lockDuration: day }, queue.name);
      return manual.getNextJob("token", { block: false });
    },
  });
}

export const listed = (queue) => queue.getJobs(["waiting", "prioritized", "delayed"], 0, -1, true);
export const dataOf = async (queue) => (await listed(queue)).map(({ data }) => data);
export const numbers = (count: number) => Array.from({ length: count }, (_, index) => index);
export const addNumbers = (queue, count: number) =>
  queue.addBulk(numbers(count).map((data) => ({ name: "job", data })));
export const dueBefore = async (queue, at: number) => (await queue.getBackend().getCounts(["delayed"], at))[0];
