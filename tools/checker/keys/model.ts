/** The sequential model of a store. Each pair of keys, and each single key, is checked on its own. */
import { type Violation, violation } from "../common/checks/violation.ts";
import type { LineOf } from "../common/history.ts";
import type { Operation } from "../queues/model/linearize.ts";
import { type Subject, subjectOf } from "../queues/model/subject.ts";
import { callsOf, firstWrongTimeMs, type KeyCallRecord, resultOf, type StoreRun } from "./conditions.ts";
import { keysOf, pairOf } from "./load.ts";
import type { KeyCall } from "./plan.ts";
import { evidenceOf } from "./transactions.ts";
import { Versions } from "./versions.ts";

/** Clocks are read in whole milliseconds. */
const earlyMs = 2;
/** A follower learns the time from messages, so the store's clock falls behind by their delay in each failover. */
const lateMs = 1_000;

interface Entry {
  readonly value: number;
  /** The earliest and the latest time at which it expires, and the time from which a wrong clock may undo that. */
  readonly expiry: readonly [number, number, number] | undefined;
}

/** The keys that exist. */
type State = Readonly<Record<string, Entry | undefined>>;

/** Whether a read returns this key if it exists. */
export function covers({ kind, key: wanted, prefix = "", after = "" }: KeyCall, key: string): boolean {
  return kind === "get" ? key === wanted : key.startsWith(prefix) && key > after;
}

/** A key that has expired is absent like a deleted one, so it never returns. */
function expiries(state: State, latestMs: number): State[] {
  return Object.entries(state).flatMap(([key, entry]) =>
    entry?.expiry !== undefined && entry.expiry[0] <= latestMs ? [{ ...state, [key]: undefined }] : [],
  );
}

function isOverdue(entry: Entry | undefined, { called, settled }: KeyCallRecord): boolean {
  return entry?.expiry !== undefined && entry.expiry[1] < called.at && settled!.at < entry.expiry[2];
}

function reading(call: KeyCallRecord, result: LineOf<"settled">, keys: readonly string[]): Operation<State> {
  const found = keys.map((key) => result.found!.find((one) => one.key === key));
  const fits = (state: State): boolean =>
    keys.every((key, index) => {
      const [entry, seen] = [state[key], found[index]];
      const expiresAlike = (entry?.expiry === undefined) === (seen?.ttlMs === undefined);
      return entry?.value === seen?.value && expiresAlike && !isOverdue(entry, call);
    });
  const name = `${call.name}, which finds ${keys.map((key, index) => `${key} = ${found[index]?.value}`).join(", ")}`;
  return { name, from: call.called, to: result, isRead: true, apply: (state) => (fits(state) ? [state] : []) };
}

function writing(run: StoreRun, versions: Versions, call: KeyCallRecord): Operation<State> {
  const { kind, key = "", value = 0, ifVersion, ttlMs } = call.plan;
  const result = resultOf(run, call);
  const evidence = result ?? evidenceOf(run, call);
  const expiry = ttlMs === undefined ? undefined : expiryOf(run, call, ttlMs);
  const outcomes = (old: Entry | undefined): boolean[] => {
    if (ifVersion === undefined) return [true];
    const known = old === undefined ? [0] : versions.of(key, old.value);
    return known.length === 0 ? [false] : known.map((version) => version === ifVersion);
  };
  const written = (old: Entry | undefined): Entry | undefined => {
    if (kind === "delete") return undefined;
    return kind === "set" || old === undefined ? { value, expiry } : { ...old, value: old.value + value };
  };
  const changed = (state: State): State => ({
    ...state,
    ...Object.fromEntries(keysOf(call.plan).map((one) => [one, written(state[one])])),
  });
  const explains = (
    { version, sum, isFound }: LineOf<"settled">,
    old: Entry | undefined,
    matches: boolean,
  ): boolean => {
    if (isOverdue(old, call)) return false;
    if (kind === "set") return matches === (version !== undefined);
    if (kind === "delete") return isFound === (matches && old !== undefined);
    return sum === (matches ? written(old)!.value : undefined);
  };
  return {
    name: call.name,
    from: call.called,
    to: evidence === "never" ? undefined : evidence,
    apply: (state) =>
      (evidence === "never" ? [] : outcomes(state[key]))
        .filter((matches) => (result === undefined ? matches : explains(result, state[key], matches)))
        .map((matches) => (matches ? changed(state) : state)),
  };
}

function expiryOf(run: StoreRun, call: KeyCallRecord, ttlMs: number): Entry["expiry"] {
  const faultMs = firstWrongTimeMs(run.history);
  const earliestMs = call.called.at + ttlMs - earlyMs;
  const latestMs = (resultOf(run, call)?.at ?? Number.POSITIVE_INFINITY) + ttlMs + lateMs;
  // A store that was down from before the expiry until the fault has only the wrong clock to go by.
  const hasRunSince = callsOf(run.history, "set", "increment").some(
    (write) => write.called.at > latestMs && (resultOf(run, write)?.at ?? faultMs) < faultMs,
  );
  const certainUntilMs = hasRunSince ? Number.POSITIVE_INFINITY : faultMs;
  return [Math.min(earliestMs, faultMs), latestMs < faultMs ? latestMs : Number.POSITIVE_INFINITY, certainUntilMs];
}

/** A write without a result may take effect once, at any later time. The list of one pair is one page, and so atomic. */
export function keySubjects(whole: StoreRun): Subject[] {
  const versions = new Versions(whole);
  const reads = callsOf(whole.history, "get", "list");
  const byPair = Map.groupBy(callsOf(whole.history, "set", "delete", "increment"), ({ plan }) => pairOf(plan.key!));
  return Array.from(byPair, ([pair, writes]) => {
    const keys = [...new Set(writes.flatMap(({ plan }) => keysOf(plan)))];
    const run = { ...whole, splits: whole.splitsFor?.(keys) ?? whole.splits };
    const own = reads.filter((call) => resultOf(run, call) && keys.some((key) => covers(call.plan, key)));
    const readings = (call: KeyCallRecord): Operation<State>[] => {
      const covered = keys.filter((key) => covers(call.plan, key));
      const pages = call.plan.prefix === pair ? [covered] : covered.map((key) => [key]);
      return pages.map((page) => reading(call, call.settled!, page));
    };
    const initial: State = Object.fromEntries(keys.map((key) => [key, undefined]));
    return subjectOf(pair, [...writes, ...own], { initial: [initial], drift: expiries }, () => [
      ...writes.map((call) => writing(run, versions, call)),
      ...own.flatMap(readings),
    ]);
  });
}

/** A read returns only keys that it has asked for and that were written, each once and in ascending order. */
export function* readsAreWellFormed({ history }: StoreRun): Iterable<Violation> {
  const written = new Set(callsOf(history, "set", "increment").flatMap(({ plan }) => keysOf(plan)));
  for (const { name, plan, called, settled } of callsOf(history, "get", "list")) {
    const stray = settled?.found?.find(
      ({ key, value }, index, all) =>
        !written.has(key) || value < 0 || !covers(plan, key) || key <= (all[index - 1]?.key ?? ""),
    );
    if (stray) yield violation("like a single server", `${name} has ${stray.key} out of place`, called, settled!);
  }
}
