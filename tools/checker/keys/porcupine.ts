/**
 * Writes histories of the workload `keys` for a linearizability checker that shares no code with ours, such as
 * Porcupine. Each line of the output has the operations on one key:
 *
 *     node tools/checker/keys/porcupine.ts FIRST_SEED RUNS > histories.ndjson
 *
 * The model that they need is a register with a value, a version and a flag that says whether it may expire.
 */
import type { KeySighting } from "../common/lines.ts";
import { callsOf, type KeyCallRecord, resultOf, type StoreRun } from "./conditions.ts";
import { drawStorePlan } from "./draw-plan.ts";
import { covers } from "./model.ts";
import { simulateStore } from "./simulate.ts";

/** One call, or what a `list` has found of one key. Times are the numbers of the history's lines. */
export interface KeyOperation {
  readonly client: number;
  readonly call: number;
  /** Null if the outcome is unknown, so that the write may take effect at any later time, or never. */
  readonly return: number | null;
  readonly input: {
    readonly op: "get" | "set" | "increment" | "delete";
    readonly value?: number | undefined;
    readonly ifVersion?: number | undefined;
    readonly expires?: boolean;
  };
  /**
   * `ok`: a read or a deletion has found the key, or a write's condition has held. `value` is what a read has found, or
   * the sum of an `increment`. Only a read and a `set` learn the version.
   */
  readonly output: {
    readonly ok: boolean;
    readonly value?: number | undefined;
    readonly version?: number | undefined;
  } | null;
}

function operationOf(run: StoreRun, call: KeyCallRecord, key: string): KeyOperation {
  const { kind, value, ifVersion, ttlMs } = call.plan;
  const result = resultOf(run, call);
  const times = { client: call.caller.number, call: call.called.index, return: result?.index ?? null };
  if (kind === "get" || kind === "list") {
    const found: Partial<KeySighting> = result!.found!.find((one) => one.key === key) ?? {};
    return {
      ...times,
      input: { op: "get" },
      output: { ok: "key" in found, value: found.value, version: found.version },
    };
  }
  const input = { op: kind as "set" | "increment" | "delete", value, ifVersion, expires: ttlMs !== undefined };
  if (result === undefined) return { ...times, input, output: null };
  const { isFound, sum, version } = result;
  return { ...times, input, output: { ok: isFound ?? (sum ?? version) !== undefined, value: sum, version } };
}

/** The operations of a run, by key. Reads without a result are left out, because they change nothing. */
export function operationsByKey(run: StoreRun): Map<string, KeyOperation[]> {
  const reads = callsOf(run.history, "get", "list").filter((call) => resultOf(run, call));
  const writes = Map.groupBy(callsOf(run.history, "set", "increment", "delete"), ({ plan }) => plan.key!);
  return new Map(
    writes.entries().map(([key, own]) => {
      const calls = [...own, ...reads.filter(({ plan }) => covers(plan, key))];
      return [key, calls.map((call) => operationOf(run, call, key))];
    }),
  );
}

if (import.meta.main) {
  const [first, runs] = process.argv.slice(2).map(Number) as [number, number];
  if (!Number.isSafeInteger(first) || !Number.isSafeInteger(runs))
    throw new Error("pass the first seed, and the number of runs");
  for (let randomSeed = first; randomSeed < first + runs; randomSeed++) {
    const plan = drawStorePlan("keys", randomSeed);
    const run = await simulateStore(plan);
    // After a recovery or a second first start, the guarantee has exceptions that a plain register does not know.
    // Nor does it know transactions.
    if (run.splits.length > 0 || plan.hasTransactions) continue;
    for (const [key, operations] of operationsByKey(run)) console.log(JSON.stringify({ randomSeed, key, operations }));
  }
}
