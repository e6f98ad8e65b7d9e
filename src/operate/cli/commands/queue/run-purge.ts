/** `hearsay queue purge`: deletes jobs page by page, so that it can report how far it came before an error. */

import type { JobListState, Queue } from "../../../../durable/queue/index.ts";
import { purgeInPages } from "../../../../durable/queue-admin/pages.ts";
import type { Peer } from "../../../../peer/api/peer.ts";
import { counted } from "../../../../peer/observe/format.ts";
import { exitFine } from "../../exit-codes.ts";
import type { ObserverOptions } from "../../observer.ts";
import type { Output } from "../../terminal/output.ts";
import { withObserverQueue } from "./observer-queue.ts";
import { withProgressReports } from "./progress.ts";

/** Deletes the jobs in a state, and prints their number. Resolves with the exit code. */
export function runPurge(
  name: string,
  state: JobListState,
  options: ObserverOptions & { readonly olderThan?: number; readonly limit?: number },
): Promise<number> {
  const { olderThan: olderThanMs, limit, timeout: waitMs } = options;
  const work = async (queue: Queue, output: Output, peer: Peer): Promise<number> => {
    let removed = 0;
    const jobs = (): string => counted(removed, `${state} job`);
    const purge = async (): Promise<void> => {
      for await (const count of purgeInPages(peer, queue, state, { olderThanMs, limit, waitMs })) removed += count;
    };
    try {
      await withProgressReports(output, () => `removed ${jobs()}`, purge());
    } catch (error) {
      if (removed > 0) output.warning(`the purge stopped after removing ${jobs()}`);
      throw error;
    }
    output.note(`Removed ${jobs()} from ${name}`);
    output.line(String(removed));
    output.jsonLine({ name, state, removed });
    return exitFine;
  };
  return withObserverQueue(name, options, work, "purge");
}
