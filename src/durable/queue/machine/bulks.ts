/**
 * Bulks, whose jobs are added all together or not at all. Adding a large one in one entry would stop every replica for
 * seconds. So its pages are first stored aside, the last one decides whether it fits, and later changes add one page each.
 * Any leader continues that. Until the last page is added, no job starts, and the server holds other calls back.
 *
 * A flow is a bulk whose jobs may belong to other queues. Those are not held back, so its first jobs may start there.
 *
 * `addBulk` is deferred until then, and gets its result when the server proposes it again.
 */
import { checksumOf } from "../../storage/damage.ts";
import type { JobRecord } from "../model/records.ts";
import { asBuffer, decodePage, encodePage } from "../protocol/codec.ts";
import type { BulkPage, BulkVerdicts, CommandContext, CommandResult } from "../protocol/commands.ts";
import { addAll, demandOf, flowPlaceOf, type SeenKeys } from "./admission.ts";
import { fits, nothing, whyFull } from "./capacity.ts";
import type { Bulk, Demand, QueueDemand, QueueState } from "./queue-state.ts";
import { nameBytes } from "./selections.ts";
import { type Step, stepRows, type View } from "./step.ts";
import { mustMatch } from "./tables.ts";

/** The leader can't tell whether a sender has died. So its bulk is dropped after this time without a request. */
const unusedMs = 30_000;
/** Only the last jobs of a bulk get events. More would displace all events that listeners have yet to read. */
const eventsMax = 20_000;
/** Upper bound for the JSON of a duplicate, apart from its name. */
const duplicateBytes = 48;
/** One change deletes at most this much of a dropped bulk. */
const droppedMaxBytes = 4_194_304;

type Duplicates = BulkVerdicts["duplicates"];

/** Whether a bulk is being added. */
export function isAddingBulk({ bulks }: QueueState): boolean {
  return bulks.length > 0 && bulks.some(({ phase }) => phase === "adding");
}

/** When {@link continueBulks} has something to do. */
export function bulksAt({ bulks }: QueueState): number {
  let at = Number.POSITIVE_INFINITY;
  for (const { phase, usedAt } of bulks)
    at = Math.min(at, phase === "adding" || phase === "dropped" ? 0 : usedAt + unusedMs);
  return at;
}

function read({ queue }: Step, { id }: Bulk, name: string): Buffer | undefined {
  const row = queue.tables.statements.bulkPart.get(queue.id, id, name);
  if (row !== undefined) mustMatch("a page of a bulk", row.checksum, queue.id, id, name, row.value as Uint8Array);
  return row && asBuffer(row.value as Uint8Array);
}

function write({ queue }: Step, { id }: Bulk, name: string, value: Uint8Array): void {
  queue.tables.statements.putBulkPart.run(queue.id, id, name, checksumOf(queue.id, id, name, value), value);
}

function bulkOf({ state }: Step, member: string): Bulk | undefined {
  return state.bulks.find((bulk) => bulk.member === member && bulk.phase !== "dropped");
}

/** Whether a demand fits together with those of the other bulks. */
function fitsBesideBulks(view: View, own: Bulk | undefined, demand: Readonly<Demand>): boolean {
  const all = { jobs: demand.jobs, bytes: demand.bytes };
  for (const other of view.queue.state.bulks) {
    if (other === own || other.phase !== "staging") continue;
    all.jobs += other.demand.jobs;
    all.bytes += other.demand.bytes;
  }
  return demand.jobs + demand.bytes === 0 || fits(view, all);
}

/** Why the jobs of a transaction can't all be added now, like those of a bulk of one page. It changes nothing. */
export function refusalOfTransaction(view: View, records: readonly JobRecord[]): CommandResult<never> | undefined {
  if (isAddingBulk(view.queue.state)) return { refusal: "deferred" };
  const demand = demandOf(view, records, new Set());
  if (fitsBesideBulks(view, undefined, demand)) return undefined;
  const reason = `the queue ${JSON.stringify(view.resource.name)} is full: ${whyFull(view, demand)}`;
  return { refusal: "queue-full", reason };
}

/** What a bulk needs of its own queue, and of others. */
type Demands = Pick<Bulk, "demand" | "elsewhere">;

/** Counts a page. The queue of a parent counts even without a new job, because it must be in the same deployment. */
function addDemands(step: Step, demands: Demands, records: readonly JobRecord[], seen: SeenKeys): void {
  const byQueue = new Map<string, JobRecord[]>();
  const jobsOf = (queue: string): JobRecord[] => byQueue.get(queue) ?? byQueue.set(queue, []).get(queue)!;
  for (const record of records) {
    const place = flowPlaceOf(record);
    jobsOf(place?.queue ?? "").push(record);
    if (place?.parent?.queue) jobsOf(place.parent.queue);
  }
  for (const [queue, jobs] of byQueue) {
    const view = step.reach(queue);
    const inQueue = (key: string): string => (queue === "" ? key : JSON.stringify(queue) + key);
    const own: SeenKeys = { has: (key) => seen.has(inQueue(key)), add: (key) => seen.add(inQueue(key)) };
    const more = view === undefined ? nothing : demandOf(view, jobs, own);
    const sum = view === step ? demands.demand : demandElsewhere(demands, queue);
    sum.jobs += more.jobs;
    sum.bytes += more.bytes;
  }
}

function demandElsewhere(demands: Demands, queue: string): QueueDemand {
  demands.elsewhere ??= [];
  const { elsewhere } = demands;
  return elsewhere.find((one) => one.queue === queue) ?? elsewhere[elsewhere.push({ queue, jobs: 0, bytes: 0 }) - 1]!;
}

function refusalElsewhere(step: Step, demand: QueueDemand): CommandResult<never> | undefined {
  const view = step.reach(demand.queue);
  const [own, other] = [step.resource.name, demand.queue].map((name) => JSON.stringify(name));
  if (view === undefined) {
    const cause = `the queues ${own} and ${other} are not stored together`;
    const remedy = "All queues of a flow must be in the data directories of one service, and none in memory";
    return { refusal: "bad-option", reason: `no job of the flow was added, because ${cause}. ${remedy}` };
  }
  if (fitsBesideBulks(view, undefined, demand)) return undefined;
  return {
    refusal: "busy",
    reason: `no job of the flow was added, because the queue ${other} is full: ${whyFull(view, demand)}`,
  };
}

function refusalOf(
  step: Step,
  own: Bulk | undefined,
  { demand, elsewhere = [] }: Demands,
): CommandResult<never> | undefined {
  const refusal: CommandResult<never> | undefined = fitsBesideBulks(step, own, demand)
    ? elsewhere.map((one) => refusalElsewhere(step, one)).find((one) => one !== undefined)
    : { refusal: "busy", reason: `no job of the bulk was added, because ${whyFull(step, demand)}` };
  if (refusal !== undefined && own !== undefined) own.phase = "dropped";
  return refusal;
}

/** Stores a page. The capacity is checked at each one, so that a bulk which can't fit never fills the disk. */
export function stage(
  step: Step,
  { bulk: number, from, least }: BulkPage,
  { member, records }: CommandContext,
): CommandResult<never> {
  const { state, queue, now } = step;
  if (isAddingBulk(state)) return { refusal: "deferred" };
  let bulk = bulkOf(step, member);
  if (from === 0) {
    if (bulk !== undefined) bulk.phase = "dropped";
    const counts = { jobs: 0, pages: 0, addedPages: 0, duplicates: [], jobsLeft: 0, demand: { jobs: 0, bytes: 0 } };
    bulk = { id: queue.nextTurn(), member, number, phase: "staging", ...counts, usedAt: now };
    state.bulks.push(bulk);
  }
  if (bulk?.number !== number || bulk.phase !== "staging" || from > bulk.jobs) return { refusal: "missing" };
  bulk.usedAt = now;
  if (from === bulk.jobs) {
    const own = bulk;
    const seen: SeenKeys = {
      has: (key) => read(step, own, JSON.stringify(key)) !== undefined,
      add: (key) => write(step, own, JSON.stringify(key), Uint8Array.of(1)),
    };
    addDemands(step, bulk, records as readonly JobRecord[], seen);
    bulk.jobsLeft = bulk.jobs += records.length;
    write(step, bulk, `page ${bulk.pages++}`, encodePage(records, 0));
  }
  // `least` counts the jobs of an earlier try too, if that has been added.
  const isRepeated = bulk.demand.jobs === 0;
  return (
    refusalOf(step, bulk, bulk) ?? (least && !isRepeated ? refusalOf(step, bulk, { demand: least }) : undefined) ?? {}
  );
}

/** Takes the last page. */
export function addBulk(step: Step, page: BulkPage, context: CommandContext): CommandResult<BulkVerdicts> {
  const { member } = context;
  const records = context.records as readonly JobRecord[];
  if (isAddingBulk(step.state)) return { refusal: "deferred" };
  const added = bulkOf(step, member);
  if (added?.phase === "added" && added.number === page.bulk && page.from > 0) {
    // The reply waits for the copies of the queues that take part.
    for (const { queue } of added.elsewhere ?? []) step.reach(queue);
    return verdictsOf(step, added, 0);
  }
  if (page.from === 0) {
    const demands = { demand: { jobs: 0, bytes: 0 } };
    addDemands(step, demands, records, new Set());
    return refusalOf(step, undefined, demands) ?? firstVerdicts(step, member, page.bulk, addAll(step, records, 0));
  }
  const staged = stage(step, page, context);
  if (staged.refusal !== undefined) return staged;
  bulkOf(step, member)!.phase = "adding";
  return { refusal: "deferred" };
}

/** The reply to a bulk of one page. Its duplicates are stored only if they need several replies. */
function firstVerdicts(
  step: Step,
  member: string,
  number: number,
  duplicates: Duplicates,
): CommandResult<BulkVerdicts> {
  if (duplicates.length === 0) return {};
  const { value } = pageOf(step, duplicates, duplicates.length);
  if (!value.hasMore) return { value };
  const earlier = bulkOf(step, member);
  if (earlier !== undefined) earlier.phase = "dropped";
  const counts = { jobs: 0, pages: 1, addedPages: 1, duplicates: [duplicates.length], jobsLeft: 0 };
  const id = step.queue.nextTurn();
  const bulk: Bulk = { id, member, number, phase: "added", ...counts, demand: { jobs: 0, bytes: 0 }, usedAt: step.now };
  step.state.bulks.push(bulk);
  write(step, bulk, "page 0", Buffer.from(JSON.stringify(duplicates)));
  return { value };
}

/** Answers `bulkVerdicts`. */
export function bulkVerdicts(step: Step, number: number, from: number, member: string): CommandResult<BulkVerdicts> {
  const bulk = bulkOf(step, member);
  return bulk?.phase === "added" && bulk.number === number ? verdictsOf(step, bulk, from) : { refusal: "missing" };
}

function verdictsOf(step: Step, bulk: Bulk, from: number): CommandResult<BulkVerdicts> {
  const total = bulk.duplicates.reduce((sum, count) => sum + count, 0);
  bulk.usedAt = step.now;
  function* rest(): Iterable<Duplicates[number]> {
    let skipped = from;
    for (const [page, count] of bulk.duplicates.entries()) {
      if (skipped < count)
        yield* (JSON.parse(read(step, bulk, `page ${page}`)!.toString()) as Duplicates).slice(skipped);
      skipped = Math.max(0, skipped - count);
    }
  }
  const result = pageOf(step, rest(), total - from);
  // The session keeps the first reply for a resend. Any later one may be asked for again, so then the rows stay.
  if (from === 0 && !result.value.hasMore) bulk.phase = "dropped";
  return total === 0 ? {} : result;
}

function pageOf(step: Step, all: Iterable<Duplicates[number]>, total: number): { value: BulkVerdicts } {
  const duplicates: Duplicates[number][] = [];
  let bytes = 0;
  for (const duplicate of all) {
    duplicates.push(duplicate);
    bytes += duplicateBytes + nameBytes(duplicate[1]);
    if (bytes >= step.limits.pageBytes / 2) break;
  }
  return { value: { duplicates, hasMore: duplicates.length < total } };
}

/** Adds the next page of a bulk, or deletes some rows of one that is over. */
export function continueBulks(step: Step): void {
  const { state, queue, now } = step;
  const { bulkParts, dropBulkPart } = queue.tables.statements;
  const adding = state.bulks.find(({ phase }) => phase === "adding");
  if (adding !== undefined) {
    const name = `page ${adding.addedPages++}`;
    const records = decodePage(read(step, adding, name)!) as JobRecord[];
    const duplicates = addAll(step, records, adding.jobsLeft - eventsMax);
    adding.jobsLeft -= records.length;
    adding.duplicates.push(duplicates.length);
    if (duplicates.length === 0) dropBulkPart.run(queue.id, adding.id, name);
    else write(step, adding, name, Buffer.from(JSON.stringify(duplicates)));
    if (adding.addedPages === adding.pages) adding.phase = "added";
    // The other senders have been held back, so this time does not count against them.
    for (const bulk of state.bulks) bulk.usedAt = now;
    return;
  }
  for (const bulk of state.bulks) if (bulk.usedAt + unusedMs <= now) bulk.phase = "dropped";
  const dropped = state.bulks.find(({ phase }) => phase === "dropped");
  if (dropped === undefined) return;
  const rows = bulkParts.all(queue.id, dropped.id, stepRows) as { name: string; bytes: number }[];
  let bytes = 0;
  for (const row of rows) {
    if (bytes > droppedMaxBytes) return;
    dropBulkPart.run(queue.id, dropped.id, row.name);
    bytes += row.bytes;
  }
  if (rows.length < stepRows) state.bulks = state.bulks.filter((bulk) => bulk !== dropped);
}
