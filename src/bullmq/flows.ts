/**
 * Flows span queues, and each queue has its own leader, so whatever would create one is refused. The methods that only
 * read are answered: no job has children, and Bull Board asks that about every job that it shows.
 */
import type { IQueueBackend } from "bullmq";
import { flowError } from "./errors.js";

type Methods =
  | "addFlow"
  | "moveToWaitingChildren"
  | "removeChildDependency"
  | "removeUnprocessedChildren"
  | "getDependencies"
  | "getDependencyCounts"
  | "getProcessedChildrenValues"
  | "getIgnoredChildrenFailures"
  | "paginate"
  | "parseNodeKey";

const refuse = (): Promise<never> => Promise.reject(flowError());

/** Those methods, which are the same for all connections. */
export const flows: Pick<IQueueBackend, Methods> = {
  addFlow: refuse,
  moveToWaitingChildren: refuse,
  removeChildDependency: refuse,
  removeUnprocessedChildren: refuse,
  getDependencies: async () => ({ processed: {}, unprocessed: [], ignored: {}, failed: [] }),
  getDependencyCounts: async (_jobId, types) => types.map(() => 0),
  getProcessedChildrenValues: async () => ({}),
  getIgnoredChildrenFailures: async () => ({}),
  paginate: async () => ({ cursor: "0", items: [], total: 0, jobs: [] }),
  parseNodeKey() {
    throw flowError();
  },
};
