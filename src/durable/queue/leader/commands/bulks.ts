/**
 * The leader's side of a bulk, whose jobs are added all together or not at all. A bulk can be larger than a message, so
 * its pages are collected in memory. The last one adds all jobs as one group of the log.
 */

import { addTo, type Footprint, noFootprint } from "../../model/footprint.ts";
import type { JobRecord } from "../../model/records.ts";
import type { BulkPage, BulkVerdicts, CommandContext, CommandResult, Handlers } from "../../protocol/commands.ts";
import type { LeaderParts } from "../leader-parts.ts";
import { BetweenPages } from "./between-pages.ts";
import { nameBytes } from "./selections.ts";

/** Upper bound for the JSON of a duplicate, apart from its name. */
const duplicateBytes = 32;

/** The bulk whose pages one sender is sending. */
interface Staged {
  readonly number: number;
  readonly jobs: JobRecord[];
  readonly keys: Set<string>;
  readonly demand: Footprint;
}

type Duplicates = BulkVerdicts["duplicates"];

/** Collects the pages of each sender's bulk, and pages through the duplicates of the reply. */
export class Bulks {
  readonly handlers: Handlers<"stage" | "addBulk" | "bulkVerdicts"> = {
    stage: (page, context) => this.#stage(page, context),
    addBulk: (page, context) => {
      const isInDoubt = page.isInDoubt || context.isResent;
      const result = this.#stage({ ...page, isInDoubt }, context);
      if (result.refusal !== undefined) return result;
      const { jobs } = this.#take(context.member)!;
      return this.#verdicts(`${context.member} ${page.bulk}`, this.#parts.admission.addAll(jobs, isInDoubt), 0);
    },
    bulkVerdicts: ({ bulk, from }, { member }) => {
      const name = `${member} ${bulk}`;
      const duplicates = this.#duplicates.take(name);
      return duplicates === undefined ? { refusal: "missing" } : this.#verdicts(name, duplicates, from);
    },
  };
  /**
   * The memory that all senders' staged jobs will need. The queues' heap share counts it in advance, and evicts history
   * for it.
   */
  readonly demand: Footprint = noFootprint();
  readonly #parts: LeaderParts;
  /** By sender. */
  readonly #staged: BetweenPages<Staged>;
  readonly #duplicates: BetweenPages<Duplicates>;

  constructor(parts: LeaderParts) {
    const { term } = parts;
    this.#parts = parts;
    this.#duplicates = new BetweenPages(term.group.schedule);
    this.#staged = new BetweenPages(term.group.schedule, ({ demand }) => {
      addTo(this.demand, demand, -1);
      term.changed();
    });
  }

  end(): void {
    this.#staged.end();
    this.#duplicates.end();
  }

  /** Collects one page. The capacity is checked at each page, so that a bulk which can't fit never fills the heap. */
  #stage(
    { bulk: number, from, least, isInDoubt }: BulkPage,
    { member, records }: CommandContext,
  ): CommandResult<never> {
    const { admission, capacity } = this.#parts;
    const earlier = this.#take(member);
    const bulk = from === 0 ? { number, jobs: [], keys: new Set<string>(), demand: noFootprint() } : earlier;
    if (bulk?.number !== number || from > bulk.jobs.length) return { refusal: "missing" };
    if (from === bulk.jobs.length) {
      const jobs = records as readonly JobRecord[];
      for (const job of jobs) bulk.jobs.push(job);
      addTo(bulk.demand, admission.demandOf(jobs, bulk.keys));
    }
    const fits = (demand: Footprint = bulk.demand): boolean =>
      demand.jobs === 0 || capacity.fits(addTo({ ...this.demand }, demand));
    // `busy` guarantees that the jobs will not run, so a bulk that an earlier leader may have added is never refused.
    if (!isInDoubt && !(fits() && fits(least)))
      return { refusal: "busy", reason: `no job of the bulk was added, because ${capacity.whyFull}` };
    this.#staged.keep(member, bulk);
    addTo(this.demand, bulk.demand);
    return {};
  }

  #take(member: string): Staged | undefined {
    const bulk = this.#staged.take(member);
    if (bulk !== undefined) addTo(this.demand, bulk.demand, -1);
    return bulk;
  }

  #verdicts(name: string, duplicates: Duplicates, from: number): CommandResult<BulkVerdicts> {
    const { pageBytes } = this.#parts.term.group;
    let to = from;
    for (let bytes = 0; to < duplicates.length && bytes < pageBytes / 2; to++)
      bytes += duplicateBytes + nameBytes(duplicates[to]![1]);
    const hasMore = to < duplicates.length;
    // The executor keeps the first page for a resend. Any later page may be asked for again, so the list stays.
    if (hasMore || from > 0) this.#duplicates.keep(name, duplicates);
    return to === 0 ? {} : { value: { duplicates: duplicates.slice(from, to), hasMore } };
  }
}
