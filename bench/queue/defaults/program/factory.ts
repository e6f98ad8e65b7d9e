/** Loaded before the application, it stands in for `hearsay/bullmq/register` in release 0.6. It serves one process. */
import { setDefaultBackendFactory } from "bullmq";
import type * as backend from "../../../../src/bullmq/index.js";
import type * as hearsay from "../../../../src/index.js";

/** These names resolve only where the program is installed. */
const load = <Module>(name: string): Promise<Module> => import(name);
const [{ createPeer }, { createBackendFactory }] = await Promise.all([
  load<typeof hearsay>("hearsay"),
  load<typeof backend>("hearsay/bullmq"),
]);

const peer = await createPeer({ listen: "127.0.0.1:0", peers: [], secret: crypto.randomUUID() });
const limits = { maxJobs: 5_000_000, maxBytes: 2 ** 30 };
setDefaultBackendFactory(createBackendFactory(peer, { dataDir: process.env.BENCH_DATA_DIR, copies: 1, ...limits }));
process.once("disconnect", () => peer.drain());
