/** Says what keeps a queue from shutting down, for the messages of a slow or failed shutdown. */
import type { Client } from "../client/client.ts";
import type { JobWaits } from "../client/job-waits.ts";
import { jobNamesText } from "../model/job-names.ts";
import type { Worker } from "../worker/worker.ts";
import type { HeldReplica } from "./hosted-name.ts";

/** The parts of an endpoint that a shutdown waits for. */
interface Roles {
  readonly worker: Worker;
  readonly waits: JobWaits;
  readonly client: Client;
  readonly memory: HeldReplica | undefined;
}

/** The unfinished work of an endpoint, such as `running job 7`. Empty if there is none. */
export function describeOpenWork({ worker, waits, client, memory }: Roles): string {
  const jobs = (what: string, names: readonly string[]): string[] =>
    names.length === 0 ? [] : [`${what} ${names.length === 1 ? "job" : "jobs"} ${jobNamesText(names)}`];
  return [
    ...jobs("running", worker.runningNames),
    ...jobs("unsaved result of", worker.unsavedIds),
    ...jobs("awaited", waits.jobNames),
    ...(client.isBusy() ? ["unanswered calls"] : []),
    ...(memory?.isLeaving ? ["handover to other replicas"] : []),
  ].join("; ");
}
