/**
 * Stories of old machines that all drain together, without a retirement. They are more than the voters, and have several
 * processes each, so a vote can pass to a standby that is ending too. Other stories rarely grow that far.
 */
import { Dice } from "../common/dice.ts";
import { Draft } from "./draft.ts";
import type { Service, Story } from "./story.ts";

const deploymentCount = 2;

/** Whether a seed belongs to these stories. */
export function isStandbySeed(randomSeed: number): boolean {
  return randomSeed >= 830_000 && randomSeed < 840_000;
}

/** Four to six machines, which are replaced twice. */
export function drawStandbyStory(randomSeed: number): Story {
  const dice = new Dice(randomSeed);
  const service: Service = {
    name: "shop",
    isNamed: dice.oneIn(3),
    storage: "directory",
    api: dice.pick(["native", "bullmq"]),
    hasLastingDisks: true,
    processesPerMachine: dice.pick([2, 2, 3]),
    queues: ["ann", "bob", "eve"],
    isLazy: !dice.oneIn(3),
    shutdown: "drain",
  };
  const draft = new Draft(dice);
  draft.begin("start");
  draft.addMachines(service, dice.between(4, 6));
  writeChecks(draft, service);
  for (let number = 1; number <= deploymentCount; number++) {
    const old = draft.running(service);
    draft.begin("blue-green");
    draft.addMachines(service, old.length);
    draft.wait(dice.pick([3_000, 15_000]));
    draft.end("stop", old);
    writeChecks(draft, service);
  }
  return { randomSeed, isOneMachine: false, services: [service], chapters: draft.chapters };
}

function writeChecks(draft: Draft, service: Service): void {
  const { dice } = draft;
  draft.wait(20_000);
  for (const queue of service.queues)
    draft.add({ do: "check", process: dice.pick(dice.pick(draft.running(service)).processes), queue });
}
