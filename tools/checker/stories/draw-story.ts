/** Draws a story from a random seed, and from nothing else. */
import { Dice } from "../common/dice.ts";
import { Draft, longWaitMs } from "./draft.ts";
import { drawRetirementStory, isRetirementSeed } from "./draw-retirements.ts";
import { drawSetup, type Setup } from "./draw-setup.ts";
import { drawStandbyStory, isStandbySeed } from "./draw-standbys.ts";
import { operations, type Scene } from "./operations.ts";
import type { Story } from "./story.ts";

const operationCount = 4;
/** How long a deployment may settle after an operation, before it is checked. */
const settleMs = 20_000;

/**
 * A deployment, and four operations on it. The seeds 820,000 to 829,999 replace machines through `retireDirectory`, and
 * also roll that back. In 830,000 to 839,999, voters and standbys drain together. Stories have no partitions, load or
 * mixed releases, and their jobs never become due.
 */
export function drawStory(randomSeed: number): Story {
  if (isRetirementSeed(randomSeed)) return drawRetirementStory(randomSeed);
  if (isStandbySeed(randomSeed)) return drawStandbyStory(randomSeed);
  const dice = new Dice(randomSeed);
  const setup = drawSetup(dice, randomSeed);
  const { isOneMachine, roles, client } = setup;
  const draft = new Draft(dice);
  draft.begin("start");
  if (client !== undefined) draft.addMachines(client);
  for (const { service, machines } of roles) {
    const [first] = draft.addMachines(service, machines);
    draft.rest();
    // A queue that named services share lives where it was first opened, so the service that keeps its disks creates it.
    const isShared = service === roles[0]!.service && roles[1]?.service.queues === service.queues;
    if (isShared && service.isNamed && service.storage === "directory")
      for (const queue of service.queues) draft.add({ do: "check", process: first!.processes[0]!, queue });
  }
  writeChecks(draft, setup, true);
  for (let number = 1; number <= operationCount; number++) {
    writeOperation(draft, setup);
    writeChecks(draft, setup, number === operationCount);
  }
  const services = [...roles.map(({ service }) => service), ...(client === undefined ? [] : [client])];
  return { randomSeed, isOneMachine, services, chapters: draft.chapters };
}

function writeOperation(draft: Draft, setup: Setup): void {
  const { dice } = draft;
  const role = dice.pick(setup.roles);
  const old = draft.running(role.service);
  const scene: Scene = { ...role, draft, setup, old, one: dice.pick(old) };
  const fitting = operations.filter((operation) => operation.fits(scene));
  const { title, write } = dice.pick(fitting.flatMap((one) => Array.from({ length: one.weight ?? 1 }, () => one)));
  const isLater = dice.oneIn(2);
  draft.begin(
    `${isLater ? "11 minutes later, " : ""}${setup.roles.length > 1 ? `${role.service.name}: ` : ""}${title}`,
  );
  draft.wait(isLater ? longWaitMs : 1_000);
  write(scene);
}

/** A check opens its queue. So a lazy queue is often left out, to meet the next operation unopened. */
function writeChecks(draft: Draft, { roles, client }: Setup, checksAll: boolean): void {
  const { dice } = draft;
  draft.wait(settleMs);
  for (const [index, { service, isKeeper }] of roles.entries()) {
    if (!isKeeper) continue;
    // Two factories with one copy that create a queue in the same instant each answer alone, until they have merged.
    if (index > 0) draft.wait(1_000);
    const machines = draft.running((index === 0 && client) || service);
    for (const queue of service.queues) {
      if (service.isLazy && !checksAll && dice.oneIn(2)) continue;
      draft.add({ do: "check", process: dice.pick(dice.pick(machines).processes), queue });
    }
  }
}
