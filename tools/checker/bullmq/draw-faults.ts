/** Generates the faults of the workload `bullmq`. None of them may cost a job. */
import type { Dice } from "../common/dice.ts";
import type { Slot, Step } from "../common/plan.ts";
import { repairMs } from "../queues/conditions.ts";

/** Numbers of slots. A plan can't know the leader, so a pattern that aims at it takes any replica. */
interface Targets {
  readonly all: readonly number[];
  readonly replicas: readonly number[];
  /** Whether a restarted replica needs no other one, so that several may be down at once. */
  readonly isDurable: boolean;
}

/** Returns steps with times from the start of the pattern. */
type Pattern = (dice: Dice, targets: Targets) => Step[];

const except = (all: readonly number[], slot: number): number[] => all.filter((other) => other !== slot);

const kill: Pattern = (dice, { all, replicas, isDurable }) =>
  (isDurable && dice.oneIn(3) ? all : [dice.pick(all)]).map((slot) => ({
    atMs: dice.between(0, 100),
    slot,
    do: dice.pick(["crash", "crash", "close"]),
    downMs: dice.pick([100, 1_000, 6_000]),
    // Zeros cost a replica its vote, and this workload has no operator who could recover a lost majority.
    ...(dice.oneIn(2) && { disk: replicas.length === 1 && dice.oneIn(4) ? "zero-filled" : "power-loss" }),
  }));

const rollout: Pattern = (dice, { all, isDurable }) => {
  const [everyMs, downMs] = [isDurable ? dice.pick([300, 2_000]) : repairMs, dice.pick([0, 300, 1_500])];
  return all.map((slot) => ({ atMs: slot * everyMs, slot, do: "drain", downMs }));
};

/** Most last long enough for the others to elect a leader, and to confirm calls that the frozen one does not know. */
const freeze: Pattern = (dice, { all, replicas }) => [
  {
    atMs: 0,
    slot: dice.pick(dice.oneIn(4) ? all : replicas),
    do: dice.pick(["freeze", "suspend"]),
    forMs: dice.pick([2_000, 9_000, 14_000, 14_000]),
  },
];

const partition: Pattern = (dice, { all, replicas }) => {
  const slot = dice.pick(dice.oneIn(4) ? all : replicas);
  const others = dice.oneIn(3) ? except(all, slot).filter(() => dice.oneIn(2)) : except(all, slot);
  return [{ atMs: 0, slot, do: dice.pick(["partition", "cut"]), others, forMs: dice.pick([3_000, 14_000, 14_000]) }];
};

/** A process gets no replies, and then the replica that has sent them dies, or its connections break. */
const lostReplies: Pattern = (dice, { all, replicas }) => {
  const replica = dice.pick(replicas);
  const [slot, atMs] = [dice.pick(except(all, replica)) ?? replica, dice.pick([200, 1_000])];
  return [
    { atMs: 0, slot, do: "cut", others: [replica], forMs: atMs + 100 },
    dice.oneIn(3)
      ? { atMs, slot: replica, do: "reset", forMs: 0 }
      : { atMs, slot: replica, do: "crash", downMs: 2_000 },
  ];
};

const patterns: readonly Pattern[] = [kill, kill, rollout, freeze, freeze, partition, partition, lostReplies];

/** When a step is over, apart from its recovery. */
export function endOf(step: Step): number {
  return step.atMs + ("forMs" in step ? step.forMs : "downMs" in step ? step.downMs : 0);
}

/** Up to three patterns. They overlap only if each replica has a directory, and none is a standby. */
export function drawFaults(dice: Dice, slots: readonly Slot[], copies: number): Step[] {
  const all = [...slots.keys()];
  const replicas = all.filter((slot) => slots[slot]!.store !== undefined);
  const isDurable = replicas.length < 2 * copies && replicas.every((slot) => slots[slot]!.store === "directory");
  const steps: Step[] = [];
  let startMs = dice.between(3_000, 6_000);
  for (let left = dice.pick(isDurable ? [0, 1, 1, 2, 2, 2, 3, 3] : [1, 1, 2]); left > 0; left--) {
    const drawn = dice.pick(patterns)(dice, { all, replicas, isDurable });
    steps.push(...drawn.map((step) => ({ ...step, atMs: startMs + step.atMs })));
    const lastedMs = Math.max(...drawn.map(endOf));
    // After an outage, redials back off for up to as long again.
    startMs += isDurable ? dice.between(0, lastedMs + 3_000) : 2 * lastedMs + repairMs;
  }
  return steps;
}
