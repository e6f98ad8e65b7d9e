/**
 * A random walk over the consensus alone. It is cheap enough to reach interleavings that a whole deployment rarely has.
 */

import { leaseMs } from "../../../src/durable/queue/consensus/leases.ts";
import { type Random, sample, seededRandom } from "../../../src/protocol/core/random.ts";
import { Register } from "./register.ts";

const runsPerSeed = 400;
const stepsPerRun = 60;
const turnsPerRun = 20;

/** A register that A leads, and whose voters all have its first write. */
export function startedRegister(names: string, voters: string): Register {
  const register = new Register(names, voters);
  register.elect("A", voters.slice(1));
  register.write("A");
  register.copy("A", voters.slice(1));
  return register;
}

/** @returns the counts of successful operations @throws Error if a confirmed write is undone, or a read is stale */
export function walk(randomSeed: number): Register["counts"] {
  const random = seededRandom(randomSeed);
  const totals = { elections: 0, changes: 0, reads: 0, oneVoter: 0, twoVoters: 0 };
  for (const change of [keepThree, allowFewer]) {
    for (let count = 0; count < runsPerSeed; count++) {
      for (const { counts } of [interleave(random, change), takeTurns(random, change)])
        for (const key of Object.keys(totals) as (keyof typeof totals)[]) totals[key] += counts[key];
    }
  }
  return totals;
}

/** Makes a leader attempt a change of the voters. `drawn` is a list of three or four, which it may use. */
type Change = (register: Register, name: string, drawn: string, random: Random) => void;

const keepThree: Change = (register, name, drawn) => register.setVoters(name, drawn);

/** Adds or removes one voter, down to a single one. A mark keeps the short lists binding. */
const allowFewer: Change = (register, name, drawn, random) => {
  const current = register.of(name)?.list.voters.map(({ address }) => address) ?? [];
  const shrinks = current.length > 1 && random.below(5) > 0;
  const voters = shrinks ? sample(random, current, current.length - 1) : [...new Set([...current, drawn[0]!])];
  register.setVoters(name, voters.join(""), voters.length < 3);
};

/** Any replica does anything at any time. */
function interleave(random: Random, change: Change): Register {
  const names = [..."ABCDE".slice(0, 4 + random.below(2))];
  const register = startedRegister(names.join(""), "ABCD".slice(0, 3 + random.below(2)));
  const late: (() => void)[] = [];
  for (let step = 0; step < stepsPerRun; step++) {
    const leaders = names.filter((one) => register.of(one) !== undefined);
    const kind = random.below(40);
    const [name] = sample(random, kind < 11 || leaders.length === 0 ? names : leaders, 1) as [string];
    const rest = names.filter((one) => one !== name);
    const others = sample(random, rest, 1 + random.below(2)).join("");
    if (kind < 6) register.elect(name, others);
    else if (kind < 8) register.stand(name, others);
    else if (kind < 10) register.restart(name);
    else if (kind < 11) register[random.below(3) === 0 ? "wipe" : "failDisk"](name);
    else if (kind < 13) register.collect(name, others);
    else if (kind < 23) change(register, name, sample(random, names, 3 + random.below(2)).join(""), random);
    else if (kind < 25) late.push(register.send(name, others[0]!));
    else if (kind < 27) late.shift()?.();
    else if (kind < 28) register.pass(random.below(leaseMs));
    else {
      register.write(name);
      register.copy(name, others);
    }
    for (const reader of names) register.read(reader);
  }
  return register;
}

/**
 * Leaders take short turns, in which they change the voters and reach only some of them. Two lists without a common
 * majority take several such turns in a row, which independent steps hardly ever produce.
 */
function takeTurns(random: Random, change: Change): Register {
  const names = [..."ABCD"];
  const register = startedRegister("ABCD", "ABCD".slice(0, 3 + random.below(2)));
  for (let turn = 0; turn < turnsPerRun; turn++) {
    const [name, ...side] = sample(random, names, 2 + random.below(2)) as [string, ...string[]];
    if (random.below(30) === 0) register.wipe(name);
    if (!register.elect(name, side.join(""))) continue;
    for (let left = 1 + random.below(3); left > 0; left--) {
      const size = register.of(name)?.list.voters.length === 3 ? 4 : 3;
      if (random.below(4) > 0) change(register, name, sample(random, names, size).join(""), random);
      register.write(name);
      register.copy(name, sample(random, side, random.below(3)).join(""));
      for (const reader of names) register.read(reader);
    }
  }
  return register;
}
