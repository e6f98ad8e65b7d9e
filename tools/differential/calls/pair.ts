/** Makes the same calls on a queue on Redis and on another queue, and compares what an application sees. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Accepted, Seen } from "../accepted.ts";
import type { World } from "../backends.ts";
import { type Difference, firstDifference } from "../compare.ts";
import type { AcceptedInFlows } from "../flows/accepted.ts";
import { type Side, type Snapshot, viewOf } from "../side.ts";
import type { Totals } from "../totals.ts";
import { EventLog } from "./event-log.ts";
import { Normalizer } from "./normalizer.ts";
import { type Call, perform, placeOf } from "./program.ts";
import { readHidden, type Situation } from "./situation.ts";

/** What a run needs besides its program. */
export interface Setting {
  readonly world: World;
  /** The accepted differences that are not exposed. */
  readonly rules: readonly Accepted[];
  readonly flowRules: readonly AcceptedInFlows[];
  readonly totals: Totals;
}

/** Watches one side. */
class Observer {
  readonly side: Side;
  readonly events: EventLog;
  readonly normalizer: Normalizer;

  constructor(side: Side) {
    this.side = side;
    this.events = new EventLog(side);
    this.normalizer = new Normalizer(side);
  }

  /** Waits until the queue has stored its metadata, and the listener gets events. */
  async open(): Promise<Snapshot> {
    await this.side.queue.getVersion();
    await this.events.take();
    return this.side.snapshot();
  }

  async observe(call: Call): Promise<{ raw: Snapshot; seen: Seen }> {
    const result = await perform(this.side, call);
    // What has been delayed by no time is due after this, on either backend.
    await sleep(2);
    const [events, raw] = await Promise.all([this.events.take(), this.side.snapshot()]);
    const { normalizer } = this;
    // The queue comes first, because it shows new IDs in a defined order.
    const seen = {
      queue: normalizer.normalize(raw),
      result: normalizer.normalize(result),
      events: normalizer.normalize(events),
    };
    return { raw, seen };
  }

  forgetJobs(): void {
    this.side.forgetJobs();
    this.normalizer.forgetIds();
  }
}

/** The situation of a call on Redis. Undefined if the call must be left out. */
export async function situationOf(
  { world, rules }: Setting,
  reference: Side,
  queue: Snapshot,
  call: Call,
  earlier: readonly Situation[],
): Promise<Situation | undefined> {
  const place = placeOf(call);
  const job = place && reference.jobAt(place);
  if (place !== undefined && job === undefined) return undefined;
  const hidden = await readHidden(world.client, reference, queue);
  const situation = { call, job: job && viewOf(job), queue, now: Date.now(), ...hidden };
  return rules.some((rule) => rule.skips?.(situation, earlier)) ? undefined : situation;
}

/**
 * Runs a program on both sides, call by call, and compares each result, its events and the whole queue.
 *
 * @param reference - must be on Redis
 * @param history - gets the situations of the calls since the queue was last obliterated
 * @returns the first difference
 */
export async function runOnBoth(
  setting: Setting,
  program: readonly Call[],
  reference: Side,
  tested: Side,
  history: Situation[] = [],
): Promise<Difference | undefined> {
  const { world, rules, totals } = setting;
  const observers = [new Observer(reference), new Observer(tested)] as const;
  try {
    let [queue] = await Promise.all([observers[0].open(), observers[1].open()]);
    let wasObliterated = false;
    for (const call of program) {
      world.clock.tick();
      const situation = await situationOf(setting, reference, queue, call, history);
      if (situation === undefined) {
        totals.leftOut++;
        continue;
      }
      history.push(situation);
      if (call[0] === "pass") await world.clock.pass(call[1].hours);
      const [redis, other] = await Promise.all([observers[0].observe(call), observers[1].observe(call)]);
      queue = redis.raw;
      const knownAs = (id: string) => observers[0].normalizer.knownAs(id);
      const outcome = { redis: redis.seen, hearsay: other.seen, history, wasObliterated, knownAs };
      if (tested.backend === world.hearsay) for (const rule of rules) rule.masks?.(outcome);
      const found = firstDifference(redis.seen, other.seen);
      if (found !== undefined) return { after: call[0], ...found };
      totals.calls++;
      if (call[0] !== "obliterate" || redis.seen.result !== undefined) continue;
      for (const observer of observers) observer.forgetJobs();
      history.length = 0;
      wasObliterated = true;
    }
    return undefined;
  } finally {
    await Promise.all(observers.map(({ events }) => events.close()));
  }
}
