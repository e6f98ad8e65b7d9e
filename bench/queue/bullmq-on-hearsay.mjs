// A process of the queue benchmark that uses BullMQ on Hearsay. It is not in `rivals/`, whose copy of BullMQ is not the
// one that `hearsay/bullmq` would load.
import * as bullmq from "bullmq";
import { createPeer } from "hearsay";
import { createBackendFactory } from "hearsay/bullmq";
import { clientOf } from "./bullmq-client.mjs";
import { limits, peerOptionsOf } from "./hearsay.mjs";

export async function connect(setup) {
  const peer = await createPeer(peerOptionsOf(setup));
  bullmq.setDefaultBackendFactory(createBackendFactory(peer, { store: true, ...limits }));
  return clientOf(bullmq, { connection: {}, retainedJobs: setup.retainedJobs });
}
