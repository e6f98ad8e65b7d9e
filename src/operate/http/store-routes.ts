/** The routes for key-value stores, which only read. Names and keys may be any strings, so they are never part of a path. */
import {
  type ListedText,
  type LockProcess,
  type LockStatus,
  type StoreClient,
  storeStatusOf,
  visitStore,
} from "../../durable/keys/internal.ts";
import type { QueueStatus } from "../../durable/queue/index.ts";
import { onPeer, waitMs } from "./leader-calls.ts";
import { replicationOf } from "./leader-survey.ts";
import { shortened } from "./queue-jobs.ts";
import { RequestFailure } from "./request-failure.ts";
import { get, type Route, type RouteServices } from "./route.ts";
import * as schemas from "./schemas.ts";

const kinds = ["peer", "network"] as const;

/** The store routes. They work on any peer of the network, and create no store. */
export const storeRoutes: readonly Route[] = [
  get("/api/v1/stores", {
    kinds,
    summary: "The key-value stores of the whole network: keys, budget, replicas and troubles.",
    description: "It lists up to 500 stores, and is cached and confirms troubles as `/api/v1/queues` does.",
    answer: schemas.storesSchema,
    async run({ services }): Promise<schemas.StoresAnswer> {
      const { all: stores, ...survey } = await onPeer(services, (pages) => services.stores.read(pages));
      return { ...survey, stores };
    },
  }),
  get("/api/v1/stores/keys", {
    kinds,
    summary: "The keys of a store that begin with a prefix, with the start of each value; in pages.",
    query: schemas.storeKeysQuerySchema,
    answer: schemas.storeKeysSchema,
    run: ({ services, query: { store: name, prefix, after, limit } }) =>
      onStore(services, name, async (store): Promise<schemas.StoreKeysAnswer> => {
        const keys: schemas.StoreValueAnswer[] = [];
        for await (const listed of store.list({ prefix, after, waitMs })) {
          if (keys.length === limit) return { keys, next: keys.at(-1)!.key };
          keys.push({ ...valueAnswerOf(listed), text: shortened(listed.text) });
        }
        return { keys, next: null };
      }),
  }),
  get("/api/v1/stores/value", {
    kinds,
    summary: "The whole value of one key.",
    query: schemas.storeValueQuerySchema,
    answer: schemas.storeValueSchema,
    async run({ services, query: { store: name, key } }) {
      const { text, ...rest } = await onStore(services, name, (store) => store.read(key, { waitMs }));
      if (text === undefined) throw new RequestFailure(404, "no-key", `the store has no key ${JSON.stringify(key)}`);
      return valueAnswerOf({ key, text, ...rest });
    },
  }),
  get("/api/v1/stores/locks", {
    kinds,
    summary: "The held locks of a store, each with its holder, its age and its waiters; in pages.",
    query: schemas.storeLocksQuerySchema,
    answer: schemas.storeLocksSchema,
    run: ({ services, query: { store: name, after, limit } }) =>
      onStore(services, name, async (store): Promise<schemas.StoreLocksAnswer> => {
        const locks: schemas.StoreLockAnswer[] = [];
        for await (const lock of store.locks({ after, waitMs })) {
          if (locks.length === limit) return { locks, next: locks.at(-1)!.name };
          locks.push(lockAnswerOf(lock));
        }
        return { locks, next: null };
      }),
  }),
];

/** The status of a store, from that of the queue that holds it. */
export function storeStatusAnswerOf(status: QueueStatus): schemas.StoreStatusAnswer {
  const { keys, locks, bytes, maxBytes, usage, evicted } = storeStatusOf(status);
  return { keys, locks, bytes, maxBytes, usage, evicted, ...replicationOf(status) };
}

function valueAnswerOf({ key, version, ttlMs, text }: ListedText): schemas.StoreValueAnswer {
  return { key, version, ttlMs: ttlMs ?? null, bytes: Buffer.byteLength(text), text };
}

function lockAnswerOf({ holder, waiters, ...lock }: LockStatus): schemas.StoreLockAnswer {
  const refOf = ({ id, address = "" }: LockProcess): schemas.PeerRef => ({ id, name: null, address });
  return {
    ...lock,
    holder: refOf(holder),
    waiters: waiters.map((one) => ({ peer: refOf(one), callers: one.callers, waitedMs: one.waitedMs })),
  };
}

function onStore<Result>(
  services: RouteServices,
  name: string,
  use: (store: StoreClient) => Promise<Result>,
): Promise<Result> {
  return onPeer(services, ({ peer }) => visitStore(peer, name, { waitMs }, use));
}
