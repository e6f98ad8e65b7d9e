/** A simulated fleet: all peers start together, and as soon as all know each other, they run a typical service load. */
import { type Call, type Kind, kinds, Load } from "./load.ts";
import { type Links, linksOf, type Sample, type Span, spanOf } from "./report.ts";
import { FleetWorld, noCounts, type WorldOptions } from "./world.ts";

/** Options of a fleet. Times are virtual milliseconds. */
export interface FleetOptions extends Pick<WorldOptions, "peers" | "processors"> {
  /** Default: 1. */
  readonly randomSeed?: number | undefined;
  /** Default: 1 ms, which is the minimum. */
  readonly latencyMs?: WorldOptions["latencyMs"] | undefined;
  readonly config?: WorldOptions["config"] | undefined;
  /** Duration of the load. Default: 30,000. */
  readonly forMs?: number | undefined;
  /** Default: all. */
  readonly kinds?: readonly Kind[] | undefined;
  /** Other programs compute on each machine for a while. `atMs` counts from the beginning of the load. */
  readonly overload?: { readonly programs: number; readonly atMs: number; readonly forMs: number } | undefined;
  /** All peers call at full speed for a while. `atMs` counts from the beginning of the load. */
  readonly burst?: { readonly atMs: number; readonly forMs: number } | undefined;
  /** If the peers have not joined by then, there is no load. Default: 90,000. */
  readonly joinLimitMs?: number | undefined;
  /** Called after each virtual second. Calls that are under way have no delay yet. */
  readonly progress?: ((second: Span) => void) | undefined;
}

/** What the applications have seen, and what it has cost. */
export interface FleetReport {
  /** The time until `ready` resolved at all peers. Undefined if it never did. */
  readonly joinMs: number | undefined;
  readonly calls: number;
  /** Calls that were rejected, by kind and code. */
  readonly failed: Readonly<Record<string, number>>;
  /** Deliveries and answers that had not come 4 s after the load. */
  readonly missing: number;
  /** The number of `dead` events. All are false, because every peer runs until the end. */
  readonly falseDeaths: number;
  readonly links: Links;
  readonly join: Span;
  /** The first and the last 10 s of the load. */
  readonly first: Span;
  readonly last: Span;
  readonly whole: Span;
  /** Equal hashes mean equal runs. */
  readonly hash: number;
}

const windowMs = 10_000;
/** Time for the last calls to end. */
const tailMs = 4_000;

/** Runs a fleet. Throws a RangeError for an invalid option. */
export async function runFleet(options: FleetOptions): Promise<FleetReport> {
  const { peers, processors, randomSeed = 1, latencyMs = [1, 1], config = {}, overload, burst, progress } = options;
  const { forMs = 30_000, joinLimitMs = 90_000, kinds: chosen = kinds } = options;
  if (!Number.isInteger(peers) || peers < 4) throw new RangeError(`a fleet needs at least 4 peers, not ${peers}`);
  const world = new FleetWorld({ peers, processors, randomSeed, latencyMs, config });
  const { network, members } = world;
  const startedAt = network.now;
  const now = () => network.now - startedAt;
  const applications = members.map(({ peer }) => peer);
  const load = new Load(applications, world.random, now);
  const sample = (): Sample => ({ ...world.counts(), atMs: now() });
  const span = (from: Sample, to: Sample) => spanOf(from, to, peers, load.calls);
  const start: Sample = { ...noCounts, atMs: 0 };
  let second = start;
  const step = async () => {
    await world.step();
    if (progress === undefined || now() % 1_000 !== 0) return;
    const before = second;
    second = sample();
    progress(span(before, second));
  };

  const unready = unreadyOf(world);
  while (unready() > 0 && now() < joinLimitMs) await step();
  const joined = sample();
  const hasJoined = unready() === 0;

  let [firstEnd, lastBegin] = [joined, joined];
  for (let ms = 0; hasJoined && ms < forMs; ms++) {
    if (ms === forMs - windowMs) lastBegin = sample();
    if (overload !== undefined && ms === overload.atMs) world.overload(overload.programs);
    if (overload !== undefined && ms === overload.atMs + overload.forMs) world.overload(0);
    if (burst !== undefined && ms === burst.atMs) load.burst(burst.forMs);
    load.tick(chosen);
    await step();
    if (ms + 1 === Math.min(windowMs, forMs)) firstEnd = sample();
  }
  const ended = sample();
  const links = linksOf(members, load.calls);
  world.overload(0);
  for (let ms = 0; hasJoined && ms < tailMs; ms++) await step();

  const whole = span(start, sample());
  return {
    joinMs: hasJoined ? joined.atMs : undefined,
    calls: load.calls.length + load.burstCalls.made,
    failed: { ...failuresOf(load.calls), ...(load.burstCalls.failed > 0 && { burst: load.burstCalls.failed }) },
    missing: load.calls.reduce((sum, { expected, delaysMs }) => sum + Math.max(0, expected - delaysMs.length), 0),
    falseDeaths: whole.deaths,
    links,
    join: span(start, joined),
    first: span(joined, firstEnd),
    last: span(lastBegin, ended),
    whole,
    hash: network.traceHash,
  };
}

/** Lets each peer wait for all others. @returns a function that counts those that still wait */
function unreadyOf({ members }: FleetWorld): () => number {
  let unready = members.length;
  for (const { peer } of members) {
    let unknown = members.length - 1;
    // `ready` lists all peers at each join. Called from the start, it would take most of a large run's time.
    peer.on("join", () => {
      if (--unknown === 0) void peer.ready({ atLeast: members.length }).then(() => unready--);
    });
  }
  return () => unready;
}

function failuresOf(calls: readonly Call[]): Record<string, number> {
  const failed: Record<string, number> = {};
  for (const { kind, failure } of calls) {
    if (failure !== undefined) failed[`${kind} ${failure}`] = (failed[`${kind} ${failure}`] ?? 0) + 1;
  }
  return failed;
}
