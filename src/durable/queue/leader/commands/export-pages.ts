/**
 * Lists a live queue in pages, at the leader: its entries by name, and then its jobs by ID. Any leader can continue
 * after a page, and whatever is stored throughout an export is listed. A job's attributes follow it, and may span pages.
 *
 * A schedule keeps advancing during an export, and is useless without the run that it names. So that run also follows
 * the schedule in the same page, which shows both at the same moment.
 */
import { firstReaching } from "../../../../protocol/core/collections/binary-search.ts";
import { logPrefix } from "../../model/attributes.ts";
import { scheduleIn, splitName } from "../../model/export-items.ts";
import type { StoredJob } from "../../model/job-index.ts";
import type { MissingJobs } from "../../model/missing-jobs.ts";
import { contentBytes, type EntryRecord, type JobKey, type QueueRecord, recordBytes } from "../../model/records.ts";
import { currentRecordOf } from "../../model/views.ts";
import type { ExportCursor, ResultOf } from "../../protocol/commands.ts";
import type { Term } from "../../replication/term.ts";

/** The listing keeps deleted jobs from being garbage-collected, so it is dropped after this time without a request. */
const unusedMs = 60_000;

interface Listing {
  readonly entries: readonly EntryRecord[];
  readonly jobs: readonly JobKey[];
}

/** Records that must share a page, and the position after them. */
type Step = readonly [records: readonly QueueRecord[], cursor: ExportCursor];
type AttributePosition = NonNullable<ExportCursor["attribute"]>;

const compareStrings = (one: string, other: string): number => (one === other ? 0 : one < other ? -1 : 1);
const compareKeys = (one: JobKey, other: JobKey): number =>
  compareStrings(one.producer, other.producer) || one.seq - other.seq;

/**
 * The order of a job's attributes in an export. Named attributes come first. Their versions can change between two
 * pages, so only log lines are ordered by version.
 */
function compareAttributes(one: AttributePosition, other: AttributePosition): number {
  const rankOf = ({ name, version }: AttributePosition): number => (name.startsWith(logPrefix) ? version : -1);
  return rankOf(one) - rankOf(other) || compareStrings(one.name, other.name);
}

/**
 * Answers `export`. Concurrent exports share the latest listing, which has everything that was stored before any of
 * them began.
 */
export class ExportPages {
  readonly #term: Term;
  #listing: Listing | undefined;
  #cancelExpiry: (() => void) | undefined;

  constructor(term: Term) {
    this.#term = term;
  }

  /**
   * @param after - the cursor of the previous page. Undefined begins an export
   * @param gap - is sent with every page, because each may come from another leader
   */
  page(after: ExportCursor | undefined, gap: MissingJobs | undefined): ResultOf<"export"> {
    const { group } = this.#term;
    const listing = (after && this.#listing) ?? this.#list();
    this.end();
    const records: QueueRecord[] = [];
    let bytes = 0;
    let cursor: ExportCursor | undefined;
    for (const [step, position] of this.#steps(listing, after ?? { entry: "" })) {
      for (const record of step) bytes += recordBytes(record);
      if (bytes > group.pageBytes && cursor !== undefined) {
        this.#listing = listing;
        this.#cancelExpiry = group.schedule.after(unusedMs, () => this.end());
        return { records, value: { cursor, gap } };
      }
      records.push(...step);
      cursor = position;
    }
    return { records, value: { cursor: undefined, gap } };
  }

  /** Drops the listing. An export that continues gets a new one. */
  end(): void {
    this.#cancelExpiry?.();
    this.#listing = undefined;
  }

  #list(): Listing {
    const { store } = this.#term.copy;
    return {
      entries: store.entries.records().sort((one, other) => compareStrings(one.name, other.name)),
      jobs: store
        .jobs()
        .map(({ record }) => record)
        .sort(compareKeys),
    };
  }

  *#steps({ entries, jobs }: Listing, after: ExportCursor): Iterable<Step> {
    const { store } = this.#term.copy;
    const lastJob = after.job && store.get(after.job);
    if (lastJob !== undefined) yield* attributeSteps(lastJob, after);
    if (after.entry !== undefined) yield* this.#entrySteps(entries, after.entry);
    const first = after.entry === undefined ? firstReaching(jobs, (key) => compareKeys(key, after.job!) > 0) : 0;
    for (let i = first; i < jobs.length; i++) {
      const job = store.get(jobs[i]!);
      if (job !== undefined) yield* jobSteps(job);
    }
  }

  *#entrySteps(entries: readonly EntryRecord[], after: string): Iterable<Step> {
    const { store, now } = this.#term.copy;
    for (let i = firstReaching(entries, ({ name }) => name > after); i < entries.length; i++) {
      const entry = store.entries.record(...splitName(entries[i]!));
      if (!entry?.value || (entry.expiresAt !== 0 && entry.expiresAt <= now)) continue;
      const schedule = scheduleIn(entry);
      const run = schedule && store.get(schedule.run);
      if (run !== undefined && contentBytes(entry) + contentBytes(currentRecordOf(run)) <= this.#term.group.jobMaxBytes)
        yield* jobSteps(run, entry);
      else yield [[entry], { entry: entry.name }];
    }
  }
}

function* jobSteps(job: StoredJob, schedule?: EntryRecord): Iterable<Step> {
  const { producer, seq } = job.record;
  const cursor = { entry: schedule?.name, job: { producer, seq } };
  yield [[schedule, currentRecordOf(job), job.state].filter((record) => record !== undefined), cursor];
  yield* attributeSteps(job, cursor);
}

function* attributeSteps({ attributes }: StoredJob, after: ExportCursor): Iterable<Step> {
  if (attributes === undefined) return;
  const named = attributes.named.filter(({ name }) => name !== "payload").sort(compareAttributes);
  const isAhead = (one: AttributePosition): boolean =>
    after.attribute === undefined || compareAttributes(one, after.attribute) > 0;
  for (const list of [named, attributes.lines]) {
    for (let i = firstReaching(list, isAhead); i < list.length; i++) {
      const record = list[i]!;
      yield [[record], { ...after, attribute: { name: record.name, version: record.version } }];
    }
  }
}
