/** Runs a handler of each adapter, and lets some await the drain. Prints what that has done to unrelated awaits. */
import { executionAsyncId } from "node:async_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import cron from "node-cron";
import { createPeer } from "../../../src/index.ts";
import { HearsayPubSub } from "../../../src/integrations/adapters/graphql.ts";
import { HearsayRunCoordinator } from "../../../src/integrations/adapters/node-cron.ts";
import { libraries, libraryNames } from "./libraries.ts";

/** With promise hooks, each continuation gets an async id of its own. */
async function countTrackedAwaits(): Promise<number> {
  const ids = new Set<number>();
  for (let index = 0; index < 100; index++) {
    await undefined;
    ids.add(executionAsyncId());
  }
  return ids.size - 1;
}

const own = await createPeer({ listen: { host: "127.0.0.1" } });
const other = await createPeer({ peers: [own.address], listen: { host: "127.0.0.1" } });
for (const name of libraryNames) {
  let hasHeard = false;
  await libraries[name](own, () => {
    hasHeard = true;
  });
  const sender = await libraries[name](other, () => {});
  for (; !hasHeard; await sleep(20)) await sender.send("hello");
}

let isSlowFinished = false;
const pubsub = new HearsayPubSub(own);
await pubsub.subscribe("stop", async () => {
  await sleep(300);
  isSlowFinished = true;
});
await new Promise<void>((resolve) => {
  const shutDown = async (): Promise<void> => {
    await sleep(1);
    await own.drain({ timeoutMs: Number.POSITIVE_INFINITY });
    resolve();
  };
  void pubsub.subscribe("stop", shutDown);
  const run = async (): Promise<void> => {
    await new HearsayPubSub(other).publish("stop", {});
    await shutDown();
  };
  cron.schedule("* * * * * *", run, {
    name: "stop",
    distributed: true,
    runCoordinator: new HearsayRunCoordinator(own),
  });
});
console.log(JSON.stringify({ isSlowFinished, trackedAwaits: await countTrackedAwaits() }));
process.exit();
