/** `hearsay queue purge`. */
import type { Peer } from "../../../api/peer.js";
import { purgeInPages } from "../../../observe/queue-pages.js";
import { counted } from "../../../observe/words.js";
import type { JobListState, Queue } from "../../../queue/index.js";
import { exitFine } from "../../exit-codes.js";
import type { Output } from "../../terminal/output.js";
import type { VisitOptions } from "../../visit.js";
import { reporting } from "./progress.js";
import { visitQueue } from "./visit-queue.js";

/** Deletes the jobs in a state, and prints their number. Resolves with the exit code. */
export function runPurge(
  name: string,
  state: JobListState,
  options: VisitOptions & { readonly olderThan?: number; readonly limit?: number },
): Promise<number> {
  const { olderThan: olderThanMs, limit, timeout: waitMs } = options;
  const work = async (queue: Queue, output: Output, peer: Peer): Promise<number> => {
    let removed = 0;
    const jobs = (): string => counted(removed, `${state} job`);
    const purge = async (): Promise<void> => {
      for await (const count of purgeInPages(peer, queue, state, { olderThanMs, limit, waitMs })) removed += count;
    };
    try {
      await reporting(output, () => `removed ${jobs()}`, purge());
    } catch (error) {
      if (removed > 0) output.warning(`the purge stopped after removing ${jobs()}`);
      throw error;
    }
    output.note(`Removed ${jobs()} from ${name}`);
    output.line(String(removed));
    output.jsonLine({ name, state, removed });
    return exitFine;
  };
  return visitQueue(name, options, work, "purge");
}
