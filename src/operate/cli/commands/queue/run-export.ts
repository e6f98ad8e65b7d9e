import { isJob, storedJobsOf } from "../../../../durable/queue/internal.ts";
import type { Queue } from "../../../../durable/queue/types.ts";
import type { Peer } from "../../../../peer/api/peer.ts";
import { counted } from "../../../../peer/observe/format.ts";
import { exitFine } from "../../exit-codes.ts";
import type { Output } from "../../terminal/output.ts";
import { headerLine, itemLines, trailerLine } from "./export-format.ts";
import { beginExport, type ExportCommandOptions, writeExport } from "./export-output.ts";
import { withObserverQueue } from "./observer-queue.ts";
import { withProgressReports } from "./progress.ts";

/** Writes all jobs and entries to a file or to stdout. Resolves with the exit code. */
export function runExport(name: string, given: string | undefined, options: ExportCommandOptions): Promise<number> {
  const file = given === "-" ? undefined : given;
  const work = async (_queue: Queue, output: Output, peer: Peer): Promise<number> => {
    const { transfer, onGap, isUnconfirmed } = await beginExport(peer, name, options, output);
    const { isPaused } = transfer.status;
    const total = storedJobsOf(transfer.status) + transfer.status.completedJobs;
    let jobs = 0;
    let attributes = 0;
    let entries = 0;
    async function* lines(): AsyncIterable<string> {
      // The header is written together with the first page, so that a refused export prints nothing.
      let header = headerLine({ queue: name, exportedAt: Date.now(), isPaused, network: peer.network });
      for await (const page of transfer.read(onGap, isUnconfirmed)) {
        yield header + page.map(itemLines).join("");
        header = "";
        const wholeJobs = page.filter(isJob);
        jobs += wholeJobs.length;
        entries += page.length - wholeJobs.length;
        for (const job of wholeJobs) attributes += job.attributes?.length ?? 0;
      }
      yield trailerLine({ jobs, attributes, entries });
    }
    const writing = writeExport(lines(), file, output);
    await withProgressReports(output, () => `exported ${jobs} of about ${counted(total, "job")}`, writing);
    output.note(`Exported ${counted(jobs, "job")} of ${name}${file === undefined ? "" : ` to ${file}`}`);
    if (file !== undefined) output.jsonLine({ name, file, jobs });
    return exitFine;
  };
  return withObserverQueue(name, options, work, "export");
}
