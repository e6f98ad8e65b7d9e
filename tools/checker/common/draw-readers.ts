/** Adds subscribers that read only one of a publisher's topics. */
import { Dice } from "./dice.ts";
import { anySlot, fastBytesPerS, startOf } from "./draw-stress.ts";
import { type Call, isKind, messageKinds, type Plan, type Slot, type Step, topicOf } from "./plan.ts";

/**
 * A publisher queues 32 MiB for each peer, and a message beyond that is lost only if it is no longer retained. So the
 * export is larger than that queue, and the retention smaller.
 */
const [retainedMaxBytes, exportBytes] = [16_777_216, 50_000_000];
/** The size of the rows between two invalidations. */
const roundBytes = 1_000_000;

/** Changes about one plan in five. It uses its own dice, so that the rest of a plan does not depend on its draws. */
export function withPartialReaders(plan: Plan, mayLimitBandwidth: boolean): Plan {
  const dice = new Dice(plan.randomSeed * 547 + 31);
  const narrowed = dice.oneIn(7) ? narrowSubscriptions(dice, plan) : plan;
  const { slots } = plan;
  // A fast peer must acknowledge the rows, and one slow link is enough.
  const mayExport = slots.length > 1 && slots.every(({ bytesPerS }) => bytesPerS === undefined);
  return dice.oneIn(14) && mayExport && mayLimitBandwidth ? bulkExport(dice, narrowed) : narrowed;
}

/** Some replicas subscribe to only one of the topics that the plan uses. */
function narrowSubscriptions(dice: Dice, plan: Plan): Plan {
  const calls = plan.steps.flatMap((step) => (step.do === "calls" ? step.stages.flat() : []));
  // The probe at the end of each run publishes too.
  const topics = [...new Set(["publish", ...calls.filter((call) => isKind(call, ...messageKinds)).map(topicOf)])];
  const first = anySlot(dice, plan);
  const slots = plan.slots.map((slot, index) =>
    !slot.isBystander && (index === first || dice.oneIn(3)) ? { ...slot, topic: dice.pick(topics) } : slot,
  );
  return { ...plan, slots };
}

/**
 * A process exports rows as fast as it may, and publishes a small invalidation after each round. A further replica reads
 * only the invalidations, and its link is too slow for the rows.
 */
export function bulkExport(dice: Dice, plan: Plan): Plan {
  const times = dice.pick([1, 4, 16]);
  const rows: Call = {
    kind: dice.pick(["publish", "publish", "enqueue"]),
    topic: "rows",
    bytes: roundBytes / times,
    times,
  };
  const invalidation: Call = { kind: dice.pick(["publish", "publish", "live"]), topic: "invalidations" };
  const round = dice.oneIn(2) ? [[rows], [invalidation]] : [[rows, invalidation]];
  const stages = Array.from({ length: exportBytes / roundBytes }, () => round).flat();
  const reader: Slot = {
    concurrency: 0,
    topic: "invalidations",
    bytesPerS: dice.pick([1_500_000, 3_000_000, 5_000_000]),
  };
  const step: Step = { atMs: startOf(dice, plan), slot: anySlot(dice, plan), do: "calls", stages };
  // Most faults would end the export, or slow it down to the speed of the slow link.
  const others = dice.oneIn(2) ? plan.steps : [];
  return {
    ...plan,
    bytesPerS: fastBytesPerS,
    // Each round is awaited, so long round trips would keep the export below the speed of the slow link.
    latencyMaxMs: Math.min(plan.latencyMaxMs, 10),
    retainedMaxBytes,
    slots: [...plan.slots, reader],
    steps: [...others, step],
  };
}
