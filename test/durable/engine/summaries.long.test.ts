/** The replica's thread limits how often it tells its process of a queue's status. */
import { expect, test } from "vitest";
import { localStores, openKeys } from "../../../src/durable/keys/index.ts";
import { localQueues, openQueue } from "../../../src/durable/queue/index.ts";
import { createPeer } from "../../../src/index.ts";
import { closedAtEnd, tempFolder } from "../../support/cleanup.ts";

test("the leader on a real data directory has the status of each new queue and store once it has answered a call", async () => {
  const peer = closedAtEnd(await createPeer({ dataDir: tempFolder() }));
  for (const name of ["a", "b", "c"]) {
    await (await openQueue(peer, name)).add("job");
    expect(localQueues(peer).at(-1)).toMatchObject({ name, role: "leader", status: { name } });
    await (await openKeys(peer, name)).set("key", 1);
    expect(localStores(peer).at(-1)).toMatchObject({ name, role: "leader", status: { name } });
  }
});
