/**
 * What happens to a fleet while it carries its load.
 *
 * Calls should fail only when a process is killed or frozen. But on slow cores they can time out during a rolling
 * restart, and a simultaneous restart can lose leave notifications, so that those processes are reported dead.
 * Detection takes longer while connections are being established: to measure the steady state, pass `--warm-up-seconds
 * 25`.
 */
import { machineMs } from "../clock.ts";
import type { Fleet, Sample } from "./fleet.ts";
import { indexesOf } from "./load.ts";
import { knownDeadAfterMs } from "./outcomes.ts";
import type { FleetSystem } from "./systems.ts";

/** The times and sizes of the scenarios. */
export interface Script {
  /** How long the load runs in `steady`, and after a full restart or a burst. */
  readonly measureMs: number;
  /** How long the load runs before a disturbance, and after a rollout. */
  readonly warmUpMs: number;
  readonly burstMs: number;
  /** Pairs of a broadcast and a request that each process has under way in a burst. */
  readonly burstWindow: number;
  /** Processes that a rollout restarts at once. */
  readonly batch: number;
}

/** What a scenario notes while it runs. What it has noted still counts if the fleet fails. */
export interface Notes {
  /** The start of the load that is judged. */
  loadFrom?: Sample;
  /** The start of its last ten seconds. */
  lateFrom?: Sample;
  /** The time from which the fleet should calm down. */
  quietFrom?: number;
  burst?: readonly [from: Sample, to: Sample];
  restartMs?: number;
  slowestRejoinMs?: number;
  knownDeadMs?: number;
}

type Scenario = (fleet: Fleet, script: Script, notes: Notes) => Promise<void>;

/** This much of the start and of the end of a load is reported separately. */
export const edgeMs = 10_000;
/** Five times the expected time to detect a frozen process. */
const deathMaxMs = 30_000;

/** The scenarios. Each begins when the load does. */
export const scenarios = {
  steady: (fleet, script, notes) => runOut(fleet, script.measureMs, notes),
  rollout: rollout("contacts-last"),
  "rollout-contacts-first": rollout("contacts-first"),
  restart: restartAll,
  burst,
  kill: death("SIGKILL", "calm"),
  freeze: death("SIGSTOP", "calm"),
  "kill-in-rollout": death("SIGKILL", "rollout"),
  "freeze-in-rollout": death("SIGSTOP", "rollout"),
} satisfies Record<string, Scenario>;

export type ScenarioName = keyof typeof scenarios;
/** The names of all scenarios. */
export const scenarioNames = Object.keys(scenarios) as ScenarioName[];

/** Whether the scenario kills or freezes a process. Calls to that process are expected to fail. */
export function hasVictim(scenario: ScenarioName): boolean {
  return scenario.startsWith("kill") || scenario.startsWith("freeze");
}

/** The mesh does not dial again, and only Hearsay reports deaths. */
export function canPlay(system: FleetSystem, scenario: ScenarioName): boolean {
  if (system === "mesh") return scenario === "steady" || scenario === "burst";
  return system !== "nats" || !hasVictim(scenario);
}

/** Lets the load run undisturbed to its end. */
async function runOut(fleet: Fleet, forMs: number, notes: Notes): Promise<void> {
  notes.quietFrom = machineMs();
  const endAt = notes.quietFrom + forMs;
  await fleet.pause(forMs - edgeMs);
  notes.lateFrom = fleet.sample();
  // A timer may fire a millisecond early, and the last second must be whole.
  while (machineMs() < endAt) await fleet.pause(endAt - machineMs());
}

function rollout(order: "contacts-first" | "contacts-last"): Scenario {
  return async (fleet, script, notes) => {
    const { peers } = fleet.plan;
    const indexes = order === "contacts-first" ? indexesOf(peers) : indexesOf(peers).reverse();
    await fleet.pause(script.warmUpMs);
    const begunAt = machineMs();
    while (indexes.length > 0) await restartBatch(fleet, indexes.splice(0, script.batch), peers, notes);
    notes.restartMs = machineMs() - begunAt;
    await runOut(fleet, script.warmUpMs, notes);
  };
}

async function restartBatch(fleet: Fleet, indexes: readonly number[], atLeast: number, notes: Notes): Promise<void> {
  const joinsMs = await Promise.all(indexes.map((index) => fleet.restart(index, atLeast, { isLoaded: true })));
  notes.slowestRejoinMs = Math.max(notes.slowestRejoinMs ?? 0, ...joinsMs);
}

/** All drain at once, and each starts again as soon as it has ended. Only the load after that is judged. */
async function restartAll(fleet: Fleet, script: Script, notes: Notes): Promise<void> {
  const { peers } = fleet.plan;
  await fleet.pause(script.warmUpMs);
  const begunAt = machineMs();
  const joinsMs = await Promise.all(indexesOf(peers).map((index) => fleet.restart(index, peers, { isLoaded: false })));
  notes.restartMs = machineMs() - begunAt;
  notes.slowestRejoinMs = Math.max(...joinsMs);
  notes.loadFrom = fleet.sample();
  fleet.load();
  await runOut(fleet, script.measureMs, notes);
}

async function burst(fleet: Fleet, script: Script, notes: Notes): Promise<void> {
  await fleet.pause(script.warmUpMs);
  const from = fleet.sample();
  const until = machineMs() + script.burstMs;
  for (const member of fleet.running) void member.order("burst", { until, window: script.burstWindow });
  await fleet.pause(until - machineMs());
  notes.burst = [from, fleet.sample()];
  await runOut(fleet, script.measureMs, notes);
}

/** The victim is the last process. A rollout keeps restarting the others until all have detected the death. */
function death(signal: "SIGKILL" | "SIGSTOP", setting: "calm" | "rollout"): Scenario {
  return async (fleet, script, notes) => {
    const others = fleet.plan.peers - 1;
    const victim = fleet.at(others);
    let restarts = 0;
    const restartNext = () => {
      const indexes = indexesOf(script.batch).map(() => others - 1 - (restarts++ % others));
      return restartBatch(fleet, indexes, others, notes);
    };
    const knownAfterMs = () => knownDeadAfterMs(fleet.histories, victim.history);

    await fleet.pause(script.warmUpMs);
    // Restart a few batches first, so that the fleet has already seen departures and joins.
    if (setting === "rollout") for (let batch = 0; batch < 3; batch++) await restartNext();
    await fleet.wait("the victim's report", victim.collect(machineMs()));
    victim.signal(signal);
    const limitAt = machineMs() + deathMaxMs;
    while (knownAfterMs() === Infinity && machineMs() < limitAt) {
      await (setting === "rollout" ? restartNext() : fleet.pause(100));
    }
    notes.knownDeadMs = knownAfterMs();
  };
}
