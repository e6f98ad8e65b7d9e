/**
 * Draws the plans of the workload `directories`. Locks, sockets and files are the stand-ins of
 * `src/sim/data-directory/`, so only system tests cover the real ones. The plans have no power loss, damaged files,
 * clock skew, schedules, obliteration, `store: false` or BullMQ.
 */
import { Dice } from "../common/dice.ts";
import { Draft } from "./draft.ts";
import { type Episode, localEpisodes, networkEpisodes } from "./draw-episodes.ts";
import type { DirectoryPlan } from "./plan.ts";

/** Long enough for three directories to have found each other, and for the files to have reached a producer. */
const settleMs = 10_000;

/** Half of the plans have one directory. A third have three, and the others grow from one to three. */
export function drawDirectoryPlan(randomSeed: number): DirectoryPlan {
  const dice = new Dice(randomSeed);
  const draft = new Draft(dice);
  const layout = dice.pick(["one", "one", "one", "three", "three", "growth"]);
  const count = layout === "one" ? 1 : 3;
  const directories = Array.from({ length: count }, () => dice.pick([1, 1, 5, 30, 150]));
  const spreadMs = dice.pick([0, 0, 50, 2_000]);
  const growth = layout === "growth" ? { atMs: 2 * settleMs, changesSecret: dice.oneIn(2) } : undefined;
  const addService = (directory: number): void =>
    draft.addService(directory, (directory > 0 ? (growth?.atMs ?? 0) : 0) + dice.between(0, spreadMs));
  // The first process of each machine has the port that the others are given.
  for (const directory of directories.keys()) addService(directory);
  for (const directory of directories.keys()) dice.repeat(0, count === 1 ? 3 : 1, () => addService(directory));
  draft.addCalls(6, 0, spreadMs + 1_000, count === 1);
  let atMs = count === 1 ? dice.pick([1_000, settleMs]) : settleMs;
  if (growth !== undefined) atMs = grow(draft, growth.atMs);
  for (let left = dice.between(growth ? 0 : 1, 4); left > 0; left--)
    atMs = play(draft, dice.pick(count === 1 ? localEpisodes : networkEpisodes), dice.between(0, count - 1), atMs);
  const latencyMaxMs = dice.pick([1, 2, 10]);
  if (dice.oneIn(2)) resetSockets(draft);
  const pipeLatencyMaxMs = dice.pick([0, 0, 2, 25]);
  if (count === 1 && dice.oneIn(4)) endDuringStall(draft, atMs + settleMs);
  return {
    randomSeed,
    latencyMaxMs,
    pipeLatencyMaxMs,
    seeds: 0,
    contacts: count === 1 ? 0 : count,
    directories,
    ...(growth && { growth }),
    slots: draft.slots,
    steps: draft.steps.sort((one, other) => one.atMs - other.atMs),
  };
}

/** Adds an episode with calls just before it, at its start and throughout. @returns when the next one may begin */
function play(draft: Draft, episode: Episode, directory: number, fromMs: number): number {
  const atMs = fromMs + 1_000;
  const endMs = atMs + episode(draft, directory, atMs);
  draft.addCalls(3, fromMs, atMs);
  draft.addCalls(3, atMs - 20, atMs + 20);
  draft.addCalls(12, atMs, endMs);
  return endMs + draft.dice.pick([0, 2_000, settleMs]);
}

/**
 * Closes the short path or the peer's connections of a process, just as a call is on its way or its job starts.
 * That excuses nothing but the delay of a join whose dials it breaks.
 */
function resetSockets(draft: Draft): void {
  const { dice, steps } = draft;
  const calls = steps.filter((step) => step.do === "calls");
  dice.repeat(1, 12, () => {
    const { atMs, slot } = dice.pick(calls);
    steps.push({
      atMs: atMs + dice.between(0, dice.pick([2, 40])),
      slot: dice.oneIn(2) ? slot : dice.pick(draft.services),
      do: dice.pick(["reset-pipes", "reset-pipes", "reset"]),
      forMs: 1,
    });
  });
}

/** A worker finishes a job and ends, while all other processes stall. They then find its result beside that news. */
function endDuringStall(draft: Draft, atMs: number): void {
  const { dice, steps, slots, services } = draft;
  const slot = services.findLast((one) => slots[one]!.concurrency > 0);
  if (slot === undefined) return;
  steps.push({ atMs, slot, do: "calls", stages: [[{ kind: "add", topic: "mail", waitMs: 2_000 }]] });
  for (const other of services)
    if (other !== slot) steps.push({ atMs: atMs + 1_000, slot: other, do: "freeze", forMs: 6_000 });
  steps.push({ atMs: atMs + 5_000, slot, do: dice.pick(["crash", "close"]), downMs: 4_000 });
}

/** Two machines start, and the processes of the first restart with peers, under load. @returns when that is over */
function grow(draft: Draft, atMs: number): number {
  const { dice, steps } = draft;
  const gapMs = dice.pick([0, 1_000, 4_000]);
  const firstMs = atMs + dice.pick([0, 3_000]);
  for (const [index, slot] of draft.servicesIn(0).entries())
    steps.push({ atMs: firstMs + index * gapMs, slot, do: "drain", downMs: 0 });
  draft.addCalls(20, settleMs, atMs - 2_000);
  // These calls use no keys: until the new directories have met the first, they form a separate queue without its keys.
  draft.addCalls(12, atMs - 2_000, atMs + settleMs, false);
  return atMs + 4 * settleMs;
}
