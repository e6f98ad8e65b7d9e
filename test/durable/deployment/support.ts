/** Deployments in a test network, on the Raft log. */
import { beforeEach, vi } from "vitest";
import { openQueue, type QueueOptions } from "../../../src/durable/queue/index.ts";
import type { Peer, TestNetworkOptions } from "../../../src/index.ts";
import { deployment as storeDeployment, threeMachines } from "../keys/support.ts";

beforeEach(() => {
  vi.stubEnv("HEARSAY_ENGINE", "raft");
  return () => vi.unstubAllEnvs();
});

export async function deployment(options: TestNetworkOptions = threeMachines) {
  const parts = await storeDeployment(options);
  return { ...parts, queueAt: (peer: Peer, more?: QueueOptions) => parts.until(openQueue(peer, "jobs", more)) };
}
