/**
 * Moves a queue from memory into the deployment of data directories that has the same name.
 *
 * The queue has two leaders meanwhile. All clients call the one in memory for as long as it announces that it leads, so
 * none of them sees the directory's queue before that has the jobs:
 *
 * 1. `finishing`: the group starts no job, and takes the results of those that run.
 * 2. `copying`: it refuses all calls, and its leader imports its jobs, schedules and settings into the directory.
 * 3. `withdrawn`: it gives up the clients, which send their open calls to the directory. Then all replicas end.
 *
 * If the replica that copies fails, the one that knows most after it begins again. An import skips what is there already.
 */
import { stays } from "../../deployment/survey.ts";
import type { Group } from "../../queue/group/group.ts";
import type { ReplicaMember } from "../../queue/group/members.ts";
import { titleOf } from "../../queue/model/store-name.ts";
import type { QueueStatus } from "../../queue/types.ts";
import type { ReplicaHost } from "../replica-host.ts";
import { reportDoubtful } from "../rescue/importer.ts";
import { InterruptedError, importInto, itemsAt } from "./contents.ts";

/** How long running jobs may hold up a move. A job that runs longer continues, and its result goes to the directory. */
const finishMaxMs = 5_000;
/** How long a move waits for the replies to the calls that were open when it began to refuse. */
const replyMaxMs = 1_000;
/** How long the clients are held for a page that the directory does not take. They then get its own answers. */
const holdMaxMs = 10_000;

/** The replicas in data directories that have a queue, or know that their deployment has it. */
export function directoriesAmong(replicas: readonly ReplicaMember[]): ReplicaMember[] {
  return replicas.filter(({ replica }) => replica.hasFile && (replica.startWait?.cause ?? "elsewhere") === "elsewhere");
}

/**
 * The leader of the data directories that have a queue, if they can take its jobs now. While they lack copies, they would
 * refuse the queue's calls, so it stays in memory. But if all its replicas there drain, too few disks are better than none.
 */
export function directoryLeaderOf(group: Group, { survey }: ReplicaHost): ReplicaMember | undefined {
  const directories = directoriesAmong(group.replicas);
  const [first] = directories;
  if (first === undefined || !first.replica.term || first.replica.shortage !== undefined) return undefined;
  const hasCopies = directories.filter(({ replica }) => replica.isVoter).length >= first.replica.copies;
  return hasCopies || !survey.kin.some(stays) ? first : undefined;
}

/** What a move needs of its replica. */
export interface MoveParts {
  readonly group: Group;
  readonly host: ReplicaHost;
  hasRunningJobs(): boolean;
  /** Whether the replica has ended, or no longer is the one that knows most. */
  isOver(): boolean;
  changed(): void;
}

/** One replica's try to move its queue. */
export class Move {
  stage: "finishing" | "copying" | "withdrawn" = "finishing";
  readonly #parts: MoveParts;

  constructor(parts: MoveParts) {
    this.#parts = parts;
  }

  /** @returns whether the directory has all that the replica had */
  async run(): Promise<boolean> {
    const { group, host, hasRunningJobs, isOver } = this.#parts;
    await group.changes.until(() => isOver() || !hasRunningJobs(), finishMaxMs);
    if (isOver()) return false;
    this.#enter("copying");
    await group.changes.until(() => isOver() || !host.hasOpenRequests, replyMaxMs);
    try {
      if (!(await this.#copy())) return false;
    } catch (error) {
      if (error instanceof InterruptedError) return false;
      throw error;
    }
    this.#enter("withdrawn");
    return true;
  }

  async #copy(): Promise<boolean> {
    const { group, host, isOver } = this.#parts;
    const { hooks, schedule, queue } = group;
    let firstDelayAt: number | undefined;
    const onDelay = (reason = "they have not answered"): void => {
      firstDelayAt ??= schedule.now;
      if (this.stage === "withdrawn" || schedule.now < firstDelayAt + holdMaxMs) return;
      this.#enter("withdrawn");
      const message = `some jobs of ${titleOf(queue)} wait in the memory of this process until its data directories take them: ${reason}`;
      hooks.emit({ type: "storage", code: "jobs-at-risk", path: "", message });
    };
    const isPaused = (host.summaryOf(queue)?.status as QueueStatus | undefined)?.isPaused === true;
    const leader = (): ReplicaMember | undefined => directoryLeaderOf(group, host);
    const doubtful = await importInto(group, itemsAt(host, group, directoriesAmong(group.replicas)[0]), isPaused, {
      leader,
      onDelay,
      isOver,
    });
    if (doubtful) reportDoubtful(hooks, queue, doubtful, "");
    return doubtful !== undefined;
  }

  #enter(stage: Move["stage"]): void {
    this.stage = stage;
    this.#parts.changed();
  }
}
