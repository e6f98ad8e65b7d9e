/** The sender's side of a bulk, whose jobs are added all together or not at all. */

import type { Group } from "../group/group.ts";
import type { FlowRefusal } from "../model/flows.ts";
import { type Footprint, footprintOf } from "../model/footprint.ts";
import { sourceOf, takePage } from "../model/pages.ts";
import { type JobRecord, nameOf } from "../model/records.ts";
import type { ArgsOf, BulkVerdicts, CommandName, ResultOf } from "../protocol/commands.ts";
import { errorOf } from "./errors.ts";
import type { JobNumbers } from "./job-numbers.ts";
import type { Lane } from "./lane.ts";

/** What a bulk needs of its producer. */
export interface BulkParts {
  readonly group: Group;
  readonly lane: Lane;
  readonly numbers: JobNumbers;
  /** Called for each page that the leader has accepted. */
  progressed(): void;
}

/** What has become of a job of a bulk: its key or ID, that of its duplicate, or why its parent has refused it. */
export type BulkResult = string | { readonly refusal: FlowRefusal };

function leastOf(jobs: readonly JobRecord[]): Footprint {
  return footprintOf(jobs.filter(({ key, dedupeKey }) => !key && dedupeKey === ""));
}

/** Thrown to stop sending a bulk whose call has ended. */
class GivenUp extends Error {}

/** Sends the pages of one `addBulk`, and begins again if the leader changes. */
export class Bulk {
  readonly #parts: BulkParts;
  readonly #jobs: readonly JobRecord[];
  /** By sequence number, the results of the jobs that were not added. */
  readonly #kept = new Map<number, BulkResult>();
  /** Whether a leader may have added the jobs without acknowledging them. */
  #isInDoubt = false;
  #isOver = false;
  #giveUp: (() => void) | undefined;

  /**
   * @param jobs - their sequence numbers are assigned in place, because a copy would double the memory of a large bulk
   */
  constructor(parts: BulkParts, jobs: readonly JobRecord[]) {
    this.#parts = parts;
    this.#jobs = jobs;
  }

  /**
   * Sends the bulk. The first command is queued before this returns.
   *
   * @returns undefined after {@link end}
   * @throws HearsayError as a rejection: `busy`, `failed`
   */
  async send(): Promise<BulkResult[] | undefined> {
    const { numbers } = this.#parts;
    for (const job of this.#jobs) Object.assign(job, { seq: numbers.next() });
    try {
      for (let isAdded = false; !isAdded;) isAdded = await this.#addWhole();
      return this.#jobs.map((job) => this.#kept.get(job.seq) ?? nameOf(job));
    } catch (error) {
      if (!this.#isInDoubt) for (const { seq } of this.#jobs.toReversed()) numbers.giveBack(seq);
      if (error instanceof GivenUp) return undefined;
      throw error;
    }
  }

  /** Stops sending, because the call has ended. */
  end(): void {
    this.#isOver = true;
    this.#giveUp?.();
  }

  /** Sends all pages. @returns false if the bulk must begin again, because the leader has changed */
  async #addWhole(): Promise<boolean> {
    const bulk = this.#jobs[0]!.seq;
    const source = sourceOf(this.#jobs);
    for (let from = 0; ;) {
      const page = takePage(source, this.#parts.group.pageBytes);
      const least = from === 0 && source.first !== undefined ? leastOf(this.#jobs) : undefined;
      const args = { bulk, from, least, isInDoubt: this.#isInDoubt };
      if (source.first === undefined) return this.#addLast(args, page);
      if ((await this.#command("stage", args, page)).refusal !== undefined) return false;
      from += page.length;
    }
  }

  async #addLast(args: ArgsOf<"addBulk">, page: readonly JobRecord[]): Promise<boolean> {
    this.#isInDoubt = true;
    let { value, refusal } = await this.#command("addBulk", args, page, (isResent) => {
      this.#isInDoubt = args.isInDoubt || isResent;
    });
    if (refusal !== undefined) return false;
    const wasInDoubt = this.#isInDoubt;
    this.#isInDoubt = true;
    const duplicates: BulkVerdicts["duplicates"][number][] = [];
    // After a failover, the new leader has the jobs, but not the list of duplicates. The remaining duplicates then
    // resolve with their own keys or IDs.
    while (value !== undefined) {
      for (const duplicate of value.duplicates) duplicates.push(duplicate);
      if (!value.hasMore) break;
      ({ value } = await this.#command("bulkVerdicts", { bulk: args.bulk, from: duplicates.length }));
    }
    for (const [seq, name, , refusal] of duplicates) this.#kept.set(seq, refusal === undefined ? name : { refusal });
    // A history that has lost may have the jobs of a resent bulk, so those keep their numbers.
    if (!wasInDoubt)
      for (const [seq, , isParked] of duplicates.toReversed()) if (!isParked) this.#parts.numbers.giveBack(seq);
    return true;
  }

  #command<Name extends CommandName>(
    name: Name,
    args: ArgsOf<Name>,
    records?: readonly JobRecord[],
    onAnswer?: (isResent: boolean) => void,
  ): Promise<ResultOf<Name>> {
    const { group, lane, progressed } = this.#parts;
    return new Promise((resolve, reject) => {
      if (this.#isOver) throw new GivenUp();
      const cancel = lane.push(name, args, records, {
        onEnd: () => reject(new GivenUp()),
        onResult(result, isResent) {
          const error = errorOf(group.queue, result);
          onAnswer?.(isResent);
          if (result.refusal === undefined) progressed();
          if (error === undefined) resolve(result as ResultOf<Name>);
          else reject(error);
        },
      });
      this.#giveUp = () => {
        cancel();
        reject(new GivenUp());
      };
    });
  }
}
