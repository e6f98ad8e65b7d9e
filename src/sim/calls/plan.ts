/** Draws requests, jobs and faults from one number. As in `../scenario/swarm.ts`, each run leaves some kinds out. */
import { type Random, seededRandom } from "../../core/random.js";
import type { Script } from "./script.js";

/** A request or job. A request has one attempt. */
export interface PlannedCall extends Script {
  readonly atMs: number;
  /** Index of the caller's place. */
  readonly by: number;
  readonly kind: "request" | "job";
  /** `compute` blocks the process for `takesMs`. `crash` ends it after that time. */
  readonly handler: "wait" | "compute" | "crash";
}

/** A fault. `leave` is a drain. */
export interface PlannedFault {
  readonly atMs: number;
  readonly do: "crash" | "leave" | "freeze";
  readonly place: number;
  /** Only for `freeze`. */
  readonly forMs: number;
}

/** A run of calls. Times are virtual milliseconds from the moment when all peers have joined. */
export interface CallPlan {
  readonly randomSeed: number;
  readonly latencyMaxMs: number;
  /** The concurrency of each place's worker; 0 if it only calls. A process that ends gets a successor in its place. */
  readonly places: readonly number[];
  readonly calls: readonly PlannedCall[];
  readonly faults: readonly PlannedFault[];
}

const callsShare = 8;
const callsCount = 60;
/** Long enough to outlast the detection of a frozen worker, and shorter than the wait for an isolation. */
const longJobMs = 7_000;

/** Whether this number of the swarm is a run of calls. */
export function isCallRun(randomSeed: number, without: readonly string[] = []): boolean {
  return randomSeed % callsShare === 0 && !without.includes("calls");
}

/** The plan of a number. `without` removes faults, and with `crash` also the crashes of handlers. */
export function callPlan(randomSeed: number, without: readonly string[] = []): CallPlan {
  const random = seededRandom(randomSeed * 523 + 17);
  const callers = 1 + random.below(2);
  const places = Array.from({ length: callers + 2 + random.below(3) }, (_, place) =>
    place < callers ? 0 : 1 + random.below(4),
  );
  const calls = drawCalls(random, callers, places.length).map((call) =>
    call.handler === "crash" && without.includes("crash") ? { ...call, handler: "wait" as const } : call,
  );
  const faults = (["crash", "leave", "freeze"] as const).flatMap((name) =>
    Array.from({ length: random.below(2) * (1 + random.below(3)) }, () => ({
      atMs: random.below(calls.at(-1)!.atMs + 1_000),
      do: name,
      place: random.below(places.length),
      forMs: name === "freeze" ? 200 + random.below(10_000) : 0,
    })),
  );
  const latencyMaxMs = 1 + random.below(40);
  return { randomSeed, latencyMaxMs, places, calls, faults: faults.filter((fault) => !without.includes(fault.do)) };
}

function drawCalls(random: Random, callers: number, places: number): PlannedCall[] {
  const oneIn = (count: number): boolean => random.below(count) === 0;
  const [computes, throws, crashes] = [!oneIn(4), !oneIn(4), oneIn(2)];
  let atMs = 0;
  return Array.from({ length: callsCount }, () => {
    // Bursts, with pauses in which the workers may run dry.
    atMs += oneIn(6) ? random.below(1_500) : 0;
    const kind = oneIn(2) ? "request" : "job";
    const handler = crashes && oneIn(30) ? "crash" : computes && oneIn(3) ? "compute" : "wait";
    const isLong = kind === "job" && handler === "wait" && oneIn(8);
    return {
      atMs,
      by: random.below(oneIn(5) ? places : callers),
      kind,
      handler,
      takesMs: isLong ? longJobMs : random.below(150),
      attempts: kind === "job" ? 1 + random.below(5) : 1,
      throws: throws && !isLong && oneIn(5) ? 1 + random.below(3) : 0,
      isRefused: throws && oneIn(12),
    };
  });
}
