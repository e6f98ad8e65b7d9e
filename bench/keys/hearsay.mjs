// The calls of `client.mjs` on Hearsay.
import { createPeer } from "hearsay";
import { openKeys } from "hearsay/keys";

export async function connect({ peer }) {
  const keys = await openKeys(await createPeer(peer), "bench");
  await keys.get("first");
  return {
    set: (key, value) => keys.set(key, value),
    get: async (key) => (await keys.get(key)).value,
    async count() {
      let count = 0;
      for await (const _ of keys.list()) count++;
      return count;
    },
  };
}
