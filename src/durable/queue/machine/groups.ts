/**
 * Runs the jobs of a group one at a time. Each gets a *place* when it is stored, and keeps it through retries. A job may
 * start only if no unfinished job of its group has an earlier place, and no handler runs one. A due job that may not is
 * `blocked`, where the search for the next job never meets it. So a group costs a few searches of an index for each of
 * its jobs, however many jobs and groups there are.
 *
 * A retry or a resumed attempt can take the turn from a job that is already waiting. That job is blocked only when it is
 * about to start.
 */
import { DamageError } from "../../storage/damage.ts";
import type { Job } from "./job.ts";
import type { QueueState } from "./queue-state.ts";
import type { Statements } from "./tables.ts";

/** Names sort as text, so all places have this many digits. */
const placeDigits = 11;
/** Sorts after the digits of any place, and after the quote with which any group's name begins. */
const last = "~";

/** The kinds of name in `job_names`, as bits, of the unfinished jobs of groups, and of the finished ones. */
export const memberKinds = { unfinished: 16, finished: 32 } as const;

/** What follows the kind in the name of a group's job. These texts sort by group, and then by place. */
function memberNameOf({ group, place }: Job): string {
  return JSON.stringify(group) + place.toString(36).padStart(placeDigits, "0");
}

/** A job in the index of the groups. */
export interface Member {
  /** See {@link memberNameOf}. */
  readonly name: string;
  /** The key of the job's row. */
  readonly id: number;
}

/** A name that follows those of all jobs in the same group. */
export function endOfGroup({ name }: Member): string {
  return name.slice(0, -placeDigits) + last;
}

/** The groups of one queue. */
export class Groups {
  /** The groups of the running jobs. */
  readonly running = new Set<string>();
  /** During a change: the groups that may have become free. */
  readonly changed = new Set<string>();
  readonly #statements: Statements;
  readonly #queue: number;
  readonly #state: QueueState;
  readonly #jobAt: (id: number) => Job | undefined;

  constructor(statements: Statements, queue: number, state: QueueState, jobAt: (id: number) => Job | undefined) {
    this.#statements = statements;
    this.#queue = queue;
    this.#state = state;
    this.#jobAt = jobAt;
  }

  /** Whether a job that is not running must wait for another job of its group. */
  holdBack(job: Job): boolean {
    const { group } = job;
    if (group === undefined) return false;
    if (this.#isBusy(group)) return true;
    const first = this.#firstOf(group);
    return first !== undefined && first.id !== job.id && this.jobOf(first).place < job.place;
  }

  /** The job whose turn it is in a group. */
  nextOf(group: string): Job | undefined {
    const first = this.#isBusy(group) ? undefined : this.#firstOf(group);
    return first && this.jobOf(first);
  }

  /** Adds one of a job's {@link memberKinds} to the index, or deletes it. */
  index(job: Job, kind: number, isAdded: boolean): void {
    const { putName, dropName } = this.#statements;
    const name = kind + memberNameOf(job);
    if (!isAdded) dropName.run(this.#queue, name, job.id);
    if (kind === memberKinds.unfinished && !this.#firstOf(job.group!)) this.#state.groups += isAdded ? 1 : -1;
    if (isAdded) putName.run(this.#queue, name, job.id);
  }

  /** Whether the index has a job of a group. */
  has(job: Job): boolean {
    const name = (job.hasEnded ? memberKinds.finished : memberKinds.unfinished) + memberNameOf(job);
    return this.#statements.named.all(this.#queue, name).some((row) => row.job === job.id);
  }

  /** The next jobs of all groups, finished or not, by group and place. */
  membersAfter(after: string, limit: number): Member[] {
    return Object.values(memberKinds)
      .flatMap((kind) => this.#between(kind, after, last, limit))
      .sort((one, other) => Buffer.compare(Buffer.from(one.name), Buffer.from(other.name)))
      .slice(0, limit);
  }

  /** @throws DamageError if the index does not lead to a job with that name */
  jobOf({ name, id }: Member): Job {
    const job = this.#jobAt(id);
    if (job?.group !== undefined && memberNameOf(job) === name) return job;
    throw new DamageError("the index of the jobs' groups is damaged");
  }

  /** The handler of a job that was removed or has been completed elsewhere keeps its group until it returns. */
  #isBusy(group: string): boolean {
    return this.running.has(group) || this.#state.strays.some((stray) => stray.group === group);
  }

  #firstOf(group: string): Member | undefined {
    const prefix = JSON.stringify(group);
    return this.#between(memberKinds.unfinished, prefix, prefix + last, 1)[0];
  }

  #between(kind: number, after: string, before: string, limit: number): Member[] {
    const rows = this.#statements.namesBetween.all(this.#queue, kind + after, kind + before, limit);
    return rows.map(({ name, job }) => ({ name: String(name).slice(String(kind).length), id: job as number }));
  }
}
