/**
 * Flows span queues, and each queue has its own leader, so the methods that would create a flow are refused. Those that
 * only read must work, because Bull Board asks for the children of every job that it shows.
 */
import type { IQueueBackend } from "bullmq";
import { flowError } from "./errors.ts";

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

/** The methods for flows: changes reject with {@link flowError}, and reads report that a job has no children. */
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
