/** Generates the faults that replace a leader, often without its knowledge. */
import type { Dice } from "../common/dice.ts";
import type { Step } from "../common/plan.ts";

/** The slots of a plan at one moment. */
export interface Cast {
  /** In the order of their succession, so the first one leads. */
  readonly replicas: readonly number[];
  readonly clients: readonly number[];
  /** About the time that a call takes. */
  readonly callMs: number;
}

/** Returns steps whose times count from the fault. The last step ends after about `forMs`. */
export type Failover = (dice: Dice, cast: Cast, forMs: number) => Step[];

function split(side: readonly number[], { replicas, clients }: Cast, forMs: number): Step[] {
  const others = [...replicas, ...clients].filter((slot) => !side.includes(slot));
  return side.map((slot) => ({ atMs: 0, slot, do: "partition", others, forMs }));
}

function kill(dice: Dice, slot: number, atMs: number, downMs: number): Step {
  return { atMs, slot, do: "crash", downMs, ...(dice.oneIn(3) && { disk: "power-loss" }) };
}

const crash: Failover = (dice, { replicas }, forMs) => [kill(dice, replicas[0]!, 0, dice.pick([300, forMs]))];

const drain: Failover = (dice, { replicas }, forMs) => [
  { atMs: 0, slot: replicas[0]!, do: "drain", downMs: dice.pick([0, forMs]) },
];

/** The leader wakes without knowing that time has passed. */
export const freeze: Failover = (dice, { replicas }, forMs) => [
  { atMs: 0, slot: replicas[0]!, do: dice.pick(["freeze", "freeze", "suspend"]), forMs },
];

/** The leader freezes. Unlike a suspended machine, its host still accepts connections, so `maxPauseMs` applies. */
export const stall: Failover = (_dice, { replicas }, forMs) => [{ atMs: 0, slot: replicas[0]!, do: "freeze", forMs }];

/** The leader is cut off. Its own worker and calls still reach it, and sometimes one client does. */
const cutOff: Failover = (dice, cast, forMs) =>
  split([cast.replicas[0]!, ...cast.clients.slice(0, dice.between(0, 1))], cast, forMs);

/** The leader is cut off from one follower or all. The clients still reach it. */
const partialCut: Failover = (dice, { replicas: [leader, ...followers] }, forMs) => [
  { atMs: 0, slot: leader!, do: "partition", others: dice.oneIn(2) ? followers : [dice.pick(followers)], forMs },
];

/** The leader replicates and hears no acknowledgement, or it hears everything and reaches no follower. */
const oneWayCut: Failover = (dice, { replicas: [leader, ...followers], clients }, forMs) => {
  const others = dice.oneIn(2) ? followers : [...followers, ...clients];
  if (dice.oneIn(2)) return [{ atMs: 0, slot: leader!, do: "cut", others, forMs }];
  return others.map((slot) => ({ atMs: 0, slot, do: "cut", others: [leader!], forMs }));
};

/** The leader confirms calls whose replies never arrive. */
const lostReplies: Failover = (dice, { replicas: [leader], clients, callMs }, forMs) => {
  const lostMs = dice.pick([4 * callMs, 600, forMs]);
  const cuts = clients.map((slot): Step => ({ atMs: -callMs, slot, do: "cut", others: [leader!], forMs: lostMs }));
  const atMs = lostMs - callMs - 1;
  return [...cuts, dice.oneIn(4) ? { atMs, slot: leader!, do: "reset", forMs: 0 } : kill(dice, leader!, atMs, 300)];
};

/** The leader returns with a file full of changes that no other replica has. */
const cutOffCrash: Failover = (dice, cast, forMs) => {
  const atMs = dice.pick([200, 1_500]);
  return [...split([cast.replicas[0]!], cast, atMs + 100), kill(dice, cast.replicas[0]!, atMs, forMs - atMs)];
};

/** The second leader fails just as the first returns, so the last replica decides between their histories. */
const twoFailovers: Failover = (dice, cast, forMs) => [
  ...dice.pick([freeze, cutOff, cutOffCrash])(dice, cast, forMs),
  kill(dice, cast.replicas[1]!, forMs + dice.pick([-500, 0, 100, 1_000]), dice.pick([300, 5_000])),
];

/** The next leader has missed calls that the others have confirmed. */
const outdatedSuccessor: Failover = (dice, cast, forMs) => [
  ...split([cast.replicas[1]!], cast, forMs),
  kill(dice, cast.replicas[0]!, forMs - dice.between(0, 500), 5_000),
];

/** With enough replicas, both sides go on. One of them may have only standbys. */
export const evenSplit: Failover = (dice, cast, forMs) => {
  const side = dice.oneIn(3) ? [cast.replicas[0]!, cast.replicas.at(-1)!] : cast.replicas.slice(-2);
  return split([...side, cast.clients[0]!], cast, forMs);
};

/** The failovers to draw from. Those that should come more often are listed twice. */
export const failovers: readonly Failover[] = [
  crash,
  crash,
  drain,
  freeze,
  freeze,
  cutOff,
  cutOff,
  partialCut,
  oneWayCut,
  oneWayCut,
  lostReplies,
  lostReplies,
  cutOffCrash,
  twoFailovers,
  outdatedSuccessor,
];
