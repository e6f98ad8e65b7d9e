/** Deployments in a test network, on the Raft log. */
import { openQueue, type QueueOptions } from "../../../src/durable/queue/index.ts";
import type { Peer, TestNetworkOptions } from "../../../src/index.ts";
import { deployment as storeDeployment, threeMachines } from "../keys/support.ts";

export async function deployment(options: TestNetworkOptions = threeMachines) {
  const parts = await storeDeployment(options);
  return { ...parts, queueAt: (peer: Peer, more?: QueueOptions) => parts.until(openQueue(peer, "jobs", more)) };
}
