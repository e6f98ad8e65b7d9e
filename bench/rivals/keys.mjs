// The calls of `bench/keys/client.mjs` on Redis and on etcd.
import { Etcd3 } from "etcd3";
import { Redis } from "ioredis";
import { listening } from "./broker-server.mjs";

export async function connect({ redisPort, etcdPorts }) {
  await Promise.all((etcdPorts ?? [redisPort]).map((port) => listening(port)));
  if (redisPort !== undefined) {
    const redis = new Redis(redisPort, "127.0.0.1");
    return { set: (key, value) => redis.set(key, value), get: (key) => redis.get(key) };
  }
  const etcd = new Etcd3({ hosts: etcdPorts.map((port) => `http://127.0.0.1:${port}`) });
  return {
    set: (key, value) => etcd.put(key).value(value).exec(),
    get: (key) => etcd.get(key).string(),
    // A million single writes would take etcd many minutes.
    setAll: (keys, value) =>
      etcd.kv.txn({
        success: keys.map((key) => ({ request_put: { key: Buffer.from(key), value: Buffer.from(value) } })),
      }),
  };
}
