/** A move's direct access to the keys of BullMQ's Redis backend. */
import type { JobsOptions, RedisQueueBackend } from "bullmq";
import { type Storage, unknownStorage } from "./storage.ts";

/** The low 12 bits of a score in Redis order the jobs within a millisecond. */
const scoresPerMs = 0x1000;

const scripts = {
  /** Moves a job from one of two lists to a sorted set. It searches the lists from their oldest job. */
  hearsayUnlist: {
    numberOfKeys: 3,
    lua: `if redis.call("LREM", KEYS[1], -1, ARGV[1]) == 1 or redis.call("LREM", KEYS[2], -1, ARGV[1]) == 1 then
      redis.call("ZADD", KEYS[3], 0, ARGV[1])
    end`,
  },
  /** One script checks and removes, because a producer may add a job with the same ID at any time. */
  hearsayRemoveEvicted: {
    numberOfKeys: 8,
    lua: `if redis.call("HEXISTS", KEYS[1], "timestamp") == 1 or redis.call("EXISTS", KEYS[2]) == 1 then return 0 end
    for index = 3, 8 do
      if (index <= 5 and redis.call("ZREM", KEYS[index], ARGV[1]) or redis.call("LREM", KEYS[index], -1, ARGV[1])) == 1 then
        redis.call("DEL", KEYS[1])
        return 1
      end
    end
    return 0`,
  },
  /** Stores a finished child. The last key is that of a sorted set, and the others are those of hashes. */
  hearsayRestoreChild: {
    numberOfKeys: 3,
    lua: `local index = tonumber(ARGV[1])
    if index == 3 then return redis.call("ZADD", KEYS[3], 0, ARGV[2]) end
    return redis.call("HSET", KEYS[index], ARGV[2], ARGV[3])`,
  },
  /** BullMQ's interface for clients has no `PTTL`. */
  hearsayTimeToLive: { numberOfKeys: 1, lua: `return redis.call("PTTL", KEYS[1])` },
  /** Sets a job's stalls, deferred failure and some options, unless a worker has deleted the job. */
  hearsayCompleteCopy: {
    numberOfKeys: 1,
    lua: `local stored = redis.call("HGET", KEYS[1], "opts")
    if not stored then return end
    if ARGV[1] ~= "0" then redis.call("HSET", KEYS[1], "stc", ARGV[1]) end
    if ARGV[2] ~= "" then redis.call("HSET", KEYS[1], "defa", ARGV[2]) end
    if ARGV[3] ~= "{}" then
      local opts = cjson.decode(stored)
      for name, value in pairs(cjson.decode(ARGV[3])) do opts[name] = value end
      redis.call("HSET", KEYS[1], "opts", cjson.encode(opts))
    end`,
  },
};
const clientsWithScripts = new WeakSet<object>();

/** Redis stores some options of a job under short names. These are the ones that apply outside of flows. */
function optionsOf(text: string): JobsOptions {
  const { de: _, kl, tm, omc, ...opts } = JSON.parse(text);
  return {
    ...opts,
    ...(kl && { keepLogs: kl }),
    ...((tm || omc) && { telemetry: { metadata: tm, omitContext: omc } }),
  };
}

/** The storage of a queue on Redis. */
export function redisStorage(backend: RedisQueueBackend): Storage {
  async function run(name: keyof typeof scripts, keys: string[], ...args: string[]): Promise<number> {
    const client = await backend.client;
    if (!clientsWithScripts.has(client))
      for (const [one, script] of Object.entries(scripts)) client.defineCommand(one, script);
    clientsWithScripts.add(client);
    return client.runCommand(name, [...keys.map((key) => backend.toKey(key)), ...args]);
  }

  return {
    ...unknownStorage,
    hasOrderedBulks: true,
    storesMovedFields: true,

    async dueTimeOf({ id }) {
      const score = await (await backend.client).zscore(backend.toKey("delayed"), id);
      return score === null ? undefined : Math.floor(Number(score) / scoresPerMs);
    },

    async lockLeftMs({ id }) {
      const leftMs = await run("hearsayTimeToLive", [`${id}:lock`]);
      return leftMs === -2 ? 0 : Math.max(1, leftMs);
    },

    async windowLeftMs(_job, id) {
      const leftMs = await run("hearsayTimeToLive", [`de:${id}`]);
      return leftMs === -1 ? undefined : Math.max(1, leftMs);
    },

    async followerOf(id) {
      const { jid, name = "", data, opts = "{}" } = await (await backend.client).hgetall(backend.toKey(`dn:${id}`));
      return data === undefined ? undefined : { id: jid || `after-${id}`, name, data, opts: optionsOf(opts) };
    },

    async completeCopy({ id, moved, deferredFailure = "" }) {
      const opts = JSON.stringify({ de: moved?.deduplication, lifo: moved?.lifo });
      await run("hearsayCompleteCopy", [id], String(moved?.stalls ?? 0), deferredFailure, opts);
    },

    async restoreChildren(parentId, children) {
      const keys = ["processed", "failed", "unsuccessful"].map((name) => `${parentId}:${name}`);
      const indexOf = (state: string): string => String(["processed", "ignored", "failed"].indexOf(state) + 1);
      await Promise.all(
        children.map(({ queueKey, id, state, value }) =>
          run("hearsayRestoreChild", keys, indexOf(state), `${queueKey}:${id}`, value),
        ),
      );
    },

    // To remove a waiting job, BullMQ searches Redis's list from the newest job. A move takes the oldest first, so it
    // would need quadratic time. BullMQ checks the prioritized set first, so the job is put there. If a crash leaves it
    // in that set, it can still run or be moved.
    async prepareRemoval({ id }) {
      await run("hearsayUnlist", ["paused", "wait", "prioritized"], id);
    },

    async removeEvicted(id) {
      const [sets, lists] = [
        ["delayed", "prioritized", "waiting-children"],
        ["active", "paused", "wait"],
      ];
      return (await run("hearsayRemoveEvicted", [id, `${id}:lock`, ...sets, ...lists], id)) === 1;
    },
  };
}
