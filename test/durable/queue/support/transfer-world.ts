/** A queue with two replicas, which a test exports and imports. */

import { Transfer } from "../../../../src/durable/queue/client/transfer.ts";
import type { Item } from "../../../../src/durable/queue/model/export-items.ts";
import { queueWorld } from "./world.ts";

export async function transferWorld(options = {}, skewMs = 0) {
  const world = await queueWorld();
  const { network } = world;
  const leader = await world.replica(options, skewMs);
  await world.replica(options, skewMs);
  const begin = () => network.until(Transfer.begin(network.peers[0]!, "mail", 30_000));
  return {
    ...world,
    leader,
    async exported(afterPage: (pages: number) => unknown = () => {}) {
      const items: Item[] = [];
      const reading = (await begin()).read();
      for (let pages = 1; ; pages++) {
        const { value } = await network.until(reading.next());
        if (value === undefined) return items;
        items.push(...value);
        await afterPage(pages);
      }
    },
    async imported(items: Iterable<Item>) {
      const transfer = await begin();
      await network.until(transfer.write(items));
      return transfer.imported;
    },
  };
}
