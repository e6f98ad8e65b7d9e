/** What a worker's `waitUntilReady` waits for. */
import { Worker } from "bullmq";
import { expect, onTestFinished, test } from "vitest";
import { registryOf } from "../../../src/durable/queue/local-queues.ts";
import { createTestNetwork } from "../../../src/index.ts";
import { DatabaseSearch } from "../../../src/integrations/bullmq/databases.ts";
import { createBackendFactory } from "../../../src/integrations/bullmq/index.ts";

test("with a lone data directory, a worker is ready only once its queue exists and has its database", async () => {
  const network = await createTestNetwork({ peers: 0 });
  const peer = network.addPeer({ dataDir: "a" });
  onTestFinished(() => network.crash(peer));
  const worker = new Worker("mail", null, { connection: {} }, createBackendFactory(peer));
  await network.until(worker.waitUntilReady());
  expect(DatabaseSearch.of(registryOf(peer).byName.get("bull:mail"), 0).found).toBe("bull:mail");
});
