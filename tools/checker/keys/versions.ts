/** The versions and tokens that the callers of a store have seen. */
import { type Violation, violation } from "../common/checks/violation.ts";
import type { LineOf } from "../common/history.ts";
import type { KeySighting } from "../common/lines.ts";
import { overlaps } from "../directories/conditions.ts";
import { firstClockFaultMs, type KeyCallRecord, resultOf, type StoreRun } from "./conditions.ts";
import { keysOf } from "./load.ts";

function sightingsOf({ plan, settled }: KeyCallRecord): readonly KeySighting[] {
  if (plan.kind !== "set" || settled?.version === undefined) return settled?.found ?? [];
  return keysOf(plan).map((key) => ({ key, value: plan.value!, version: settled.version! }));
}

/** Only `set` returns its version. The others show later, because no value of a key is written twice. */
export class Versions {
  readonly #byValue = new Map<string, Set<number>>();

  constructor({ history }: StoreRun) {
    for (const { key, value, version } of history.calls.values().flatMap(sightingsOf))
      this.#byValue.getOrInsertComputed(`${key} ${value}`, () => new Set()).add(version);
  }

  /** The versions with which this value was seen. Only a write that both sides of a split have applied has two. */
  of(key: string, value: number): number[] {
    return [...(this.#byValue.get(`${key} ${value}`) ?? [])];
  }
}

/** A value has one version. A second shows that its write was applied twice. */
export function* valuesHaveOneVersion(run: StoreRun): Iterable<Violation> {
  const first = new Map<string, { readonly version: number; readonly line: LineOf }>();
  for (const call of run.history.calls.values()) {
    const line = resultOf(run, call);
    if (line === undefined) continue;
    for (const { key, value, version } of sightingsOf(call)) {
      const other = first.getOrInsert(`${key} ${value}`, { version, line });
      // An import gives a key that both sides of a split have a version above both.
      const isRaised = version > other.version && overlaps(run.splits, [other.line.at, line.at]);
      if (isRaised) first.set(`${key} ${value}`, { version, line });
      else if (other.version !== version)
        yield violation("like a single server", `${key} = ${value} has two versions`, other.line, line);
    }
  }
}

/**
 * A write or a lock gets a higher version than any that was seen before its call. A recovery may lose the highest, and
 * only the clocks then keep the next ones above it.
 */
export function* versionsRise(run: StoreRun): Iterable<Violation> {
  const { history, splits } = run;
  const versions = new Versions(run);
  const faultMs = firstClockFaultMs(history);
  let highest: { readonly version: number; readonly line: LineOf } | undefined;
  for (const line of history.lines) {
    if (line.event === "settled") {
      const version = Math.max(line.version ?? 0, ...(line.found ?? []).map((one) => one.version));
      if (version > (highest?.version ?? 0)) highest = { version, line };
    }
    if (line.at >= faultMs && overlaps(splits, [line.at, line.at])) highest = undefined;
    if (line.event !== "called" || highest === undefined) continue;
    const call = history.calls.get(line.call)!;
    const result = resultOf(run, call);
    const own = result?.sum === undefined ? result?.version : Math.max(...versions.of(call.plan.key!, result.sum));
    if (own !== undefined && own >= 0 && own <= highest.version)
      yield violation("versions rise", `${call.name} gets ${own} after ${highest.version}`, highest.line, result!);
  }
}
