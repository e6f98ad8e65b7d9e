/** The faults and operations of the workload `directories`. */

import { defaultMaxPauseMs } from "../../../src/sim/data-directory/virtual-directory.ts";
import type { Draft } from "./draft.ts";
import { directoryOf } from "./plan.ts";

/** Adds the steps of one fault or operation in one directory. @returns how long it lasts, in milliseconds */
export type Episode = (draft: Draft, directory: number, atMs: number) => number;

/** A deleted directory has been written again after this long. Until then, its holder has the only copy. */
const restoredMs = 8_000;

/** Some processes end in any way, close enough together that one may die during its takeover. */
const endings: Episode = (draft, directory, atMs) => {
  const { dice, steps } = draft;
  const gapMs = dice.pick([5, 300, 2_000]);
  dice.repeat(1, 4, (index) =>
    steps.push({
      atMs: atMs + index * gapMs + dice.between(0, gapMs),
      slot: dice.pick(draft.servicesIn(directory)),
      do: dice.pick(["crash", "crash", "drain", "close"]),
      downMs: dice.pick([0, 100, 1_500, 7_000]),
    }),
  );
  return 4 * gapMs + 7_000;
};

/** All processes of the directory, or of all directories, end at once, and start at the same moment. */
const fullStop: Episode = (draft, directory, atMs) => {
  const { dice, steps } = draft;
  const [how, downMs] = [dice.pick(["crash", "drain", "close"]), dice.pick([0, 500, 4_000])];
  for (const slot of dice.oneIn(3) ? draft.services : draft.servicesIn(directory))
    steps.push({ atMs, slot, do: how, downMs });
  return downMs + 2_000;
};

/** Each process is replaced in turn. Its successor starts while it drains. */
const rollingDeploy: Episode = (draft, _directory, atMs) => {
  const gapMs = draft.dice.pick([200, 2_000, 6_000]);
  for (const [index, slot] of draft.services.entries())
    draft.steps.push({ atMs: atMs + index * gapMs, slot, do: "drain", downMs: 0 });
  return draft.services.length * gapMs;
};

const scripts: Episode = (draft, directory, atMs) => {
  const { dice } = draft;
  // With all services down, the scripts take the files from each other.
  if (dice.oneIn(2))
    for (const slot of draft.servicesIn(directory)) draft.steps.push({ atMs, slot, do: "drain", downMs: 6_000 });
  const spreadMs = dice.pick([0, 100, 4_000]);
  dice.repeat(1, 3, () => draft.addScript(directory, atMs + 1_000 + dice.between(0, spreadMs)));
  return 7_000;
};

/** A process stalls for less or more than its `maxPauseMs`. Meanwhile a script may start, or a process be killed. */
const freeze: Episode = (draft, directory, atMs) => {
  const { dice, steps, slots } = draft;
  const services = draft.servicesIn(directory);
  const producers = services.filter((one) => slots[one]!.concurrency === 0);
  // The holder is most likely a producer.
  const slot = dice.pick([...services, ...producers, ...producers]);
  const { maxPauseMs = defaultMaxPauseMs } = slots[slot]!;
  const forMs = dice.oneIn(2)
    ? dice.between(500, maxPauseMs - 1_000)
    : dice.between(maxPauseMs, 2 * maxPauseMs + 12_000);
  steps.push({ atMs, slot, do: "freeze", forMs });
  if (dice.oneIn(4)) draft.addScript(directory, atMs + dice.between(0, forMs));
  if (dice.oneIn(4))
    steps.push({ atMs: atMs + dice.between(0, forMs), slot: dice.pick(services), do: "crash", downMs: 500 });
  // These calls are waiting when the process wakes.
  steps.push({ atMs: atMs + forMs - 1, slot, do: "calls", stages: [[{ kind: "add" }, { kind: "get", key: "a" }]] });
  return forMs + 2_000;
};

const fullDisk: Episode = (draft, directory, atMs) => {
  const forMs = draft.dice.between(500, 12_000);
  draft.steps.push({ atMs, slot: draft.servicesIn(directory)[0]!, do: "full-disk", forMs });
  return forMs + 11_000;
};

/** The directory is deleted while its holder lives. A script may start, or a process leave, before it is restored. */
const deletion: Episode = (draft, directory, atMs) => {
  const { dice, steps } = draft;
  const services = draft.servicesIn(directory);
  const deletedAtMs = atMs + restoredMs;
  const soon = (): number => deletedAtMs + dice.between(1, 3_000);
  steps.push({ atMs: deletedAtMs, slot: services[0]!, do: "delete", forMs: 1 });
  if (dice.oneIn(3)) draft.addScript(directory, soon());
  if (dice.oneIn(3))
    steps.push({
      atMs: soon(),
      slot: dice.pick(services),
      do: dice.pick(["drain", "close"]),
      downMs: dice.pick([0, 2_000]),
    });
  draft.addCalls(8, deletedAtMs, deletedAtMs + 3_000);
  return 2 * restoredMs;
};

/** One machine is cut off from the others. One of its processes may be killed meanwhile. */
const partition: Episode = (draft, directory, atMs) => {
  const { dice, steps, slots } = draft;
  const services = draft.servicesIn(directory);
  const others = draft.services.filter((slot) => directoryOf(slots[slot]!) !== directory);
  const forMs = dice.between(1_000, 25_000);
  steps.push({ atMs, slot: services[0]!, do: "partition", others, forMs });
  if (dice.oneIn(2))
    steps.push({ atMs: atMs + dice.between(0, forMs), slot: dice.pick(services), do: "crash", downMs: 500 });
  return 2 * forMs + 5_000;
};

/** The episodes of a plan with one directory. Those that should come more often are listed twice. */
export const localEpisodes: readonly Episode[] = [
  endings,
  endings,
  fullStop,
  rollingDeploy,
  scripts,
  freeze,
  freeze,
  fullDisk,
  deletion,
];

/** The episodes of a plan with three directories. */
export const networkEpisodes: readonly Episode[] = [...localEpisodes, partition, partition];
