/**
 * The leader's side of a bulk, whose jobs are added all together or not at all. A bulk can be larger than a message, so
 * its pages are collected in memory. The last one adds all jobs as one group of the log.
 */
import { addTo, type Footprint, noFootprint } from "../../model/footprint.js";
import type { JobRecord } from "../../model/records.js";
import type { BulkPage, BulkVerdicts, CommandContext, CommandResult, Handlers } from "../../protocol/commands.js";
import type { LeaderParts } from "../leader-parts.js";
import { nameBytes } from "./selections.js";

/** A sender may have died, so its pages are dropped after this time without a request. */
const unusedMs = 30_000;
/** Upper bound for the JSON of a duplicate, apart from its name. */
const duplicateBytes = 32;

/** The current bulk of one sender. It has `jobs` until it is added, and `duplicates` from then on. */
interface Bulk {
  readonly number: number;
  jobs: JobRecord[];
  readonly keys: Set<string>;
  demand: Footprint;
  duplicates: BulkVerdicts["duplicates"];
  cancelExpiry(): void;
}

/** The bulks of one term. */
export class Bulks {
  readonly handlers: Handlers<"stage" | "addBulk" | "bulkVerdicts"> = {
    stage: (page, context) => this.#stage(page, context),
    addBulk: (page, context) => {
      const isInDoubt = page.isInDoubt || context.isResent;
      const staged = this.#stage({ ...page, isInDoubt }, context);
      if (staged.refusal !== undefined) return staged;
      const bulk = this.#byMember.get(context.member)!;
      bulk.duplicates = this.#parts.admission.addAll(bulk.jobs, isInDoubt);
      bulk.jobs = [];
      bulk.keys.clear();
      bulk.demand = noFootprint();
      return this.#verdicts(context.member, bulk, 0);
    },
    bulkVerdicts: ({ bulk: number, from }, { member }) => {
      const bulk = this.#byMember.get(member);
      return bulk?.number === number ? this.#verdicts(member, bulk, from) : { refusal: "missing" };
    },
  };
  readonly #parts: LeaderParts;
  readonly #byMember = new Map<string, Bulk>();

  constructor(parts: LeaderParts) {
    this.#parts = parts;
  }

  end(): void {
    for (const member of this.#byMember.keys()) this.#drop(member);
  }

  /** Each page is checked, so that bulks which can't fit never fill the heap. */
  #stage({ bulk: number, from, isInDoubt }: BulkPage, { member, records }: CommandContext): CommandResult<never> {
    const { admission, capacity } = this.#parts;
    if (from === 0) {
      this.#drop(member);
      const bulk = { number, jobs: [], keys: new Set<string>(), demand: noFootprint(), duplicates: [] };
      this.#byMember.set(member, { ...bulk, cancelExpiry() {} });
    }
    const bulk = this.#byMember.get(member);
    if (bulk?.number !== number || from > bulk.jobs.length) return { refusal: "missing" };
    this.#keep(member, bulk);
    if (from < bulk.jobs.length) return {};
    const jobs = records as readonly JobRecord[];
    for (const job of jobs) bulk.jobs.push(job);
    addTo(bulk.demand, admission.demandOf(jobs, bulk.keys));
    const demand = noFootprint();
    for (const one of this.#byMember.values()) addTo(demand, one.demand);
    // As for a resent job, `busy` would promise that the jobs will not run.
    if (isInDoubt || bulk.demand.jobs === 0 || capacity.fits(demand)) return {};
    this.#drop(member);
    return { refusal: "busy", reason: `no job of the bulk was added, because ${capacity.whyFull}` };
  }

  #verdicts(member: string, bulk: Bulk, from: number): CommandResult<BulkVerdicts> {
    const { pageBytes } = this.#parts.term.group;
    let to = from;
    for (let bytes = 0; to < bulk.duplicates.length && bytes < pageBytes / 2; to++)
      bytes += duplicateBytes + nameBytes(bulk.duplicates[to]![1]);
    const hasMore = to < bulk.duplicates.length;
    // The executor keeps the first page for a resend. Any other may be asked for again.
    if (hasMore || from > 0) this.#keep(member, bulk);
    else this.#drop(member);
    return { value: { duplicates: bulk.duplicates.slice(from, to), hasMore } };
  }

  #keep(member: string, bulk: Bulk): void {
    bulk.cancelExpiry();
    bulk.cancelExpiry = this.#parts.term.group.schedule.after(unusedMs, () => this.#drop(member));
  }

  #drop(member: string): void {
    this.#byMember.get(member)?.cancelExpiry();
    this.#byMember.delete(member);
  }
}
