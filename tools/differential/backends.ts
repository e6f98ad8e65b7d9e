/** The two backends that a run compares. */
import { join } from "node:path";
import { type BackendFactory, createRedisBackend } from "bullmq";
import { Redis } from "ioredis";
import { createPeer } from "../../src/index.ts";
import { createBackendFactory } from "../../src/integrations/bullmq/index.ts";
import { createTestBackendFactory } from "../../src/integrations/bullmq/test/index.ts";
import { type RedisAddress, startRedisServer } from "../redis-server.ts";
import { Clock } from "./clock.ts";

/** What BullMQ's objects need to reach a backend. */
export interface Backend {
  /** Undefined for Hearsay. */
  readonly address?: RedisAddress;
  readonly factory: BackendFactory;
}

/** What all runs of a process share. */
export interface World {
  readonly redis: Backend;
  readonly hearsay: Backend;
  /** A connection to the server of `redis`, for what BullMQ's API does not show. */
  readonly client: Redis;
  readonly clock: Clock;
}

/** Where Hearsay keeps the jobs: in the peer's data directory, at another peer, or in `hearsay/bullmq/test`. */
export const stores = ["directory", "client", "test"] as const;

/** One of {@link stores}. */
export type Store = (typeof stores)[number];

/** Starts Redis and Hearsay with their files in `folder`. Both run until the process exits. */
export async function startWorld(store: Store, folder: string): Promise<World> {
  const { host, port } = await startRedisServer({ folder }, (child) => process.on("exit", () => child.kill("SIGKILL")));
  const address = { host, port };
  const client = new Redis(address);
  const clock = new Clock(client);
  const redis = { address, factory: createRedisBackend };
  return { redis, hearsay: { factory: await startHearsay(store, folder) }, client, clock };
}

async function startHearsay(store: Store, folder: string): Promise<BackendFactory> {
  if (store === "test") return createTestBackendFactory();
  const options = { network: `differential-${process.pid}`, listen: "127.0.0.1:0", dataDir: join(folder, "data") };
  const storing = createBackendFactory(await createPeer(options));
  return store === "directory" ? storing : createBackendFactory(await createPeer(options), { store: false });
}
