/** One turn: starts the fleet of a system, plays one scenario, and ends the fleet. */

import { setTimeout as pause } from "node:timers/promises";
import { machineMs } from "../clock.ts";
import { freePorts } from "../harness/ports.ts";
import { Fleet, FleetFailure, type FleetPlan } from "./fleet.ts";
import { requestTimeoutMs } from "./load.ts";
import { type Measured, measuredOf, type TurnNotes } from "./measured.ts";
import { outcomesOf } from "./outcomes.ts";
import { type ScenarioName, type Script, scenarios } from "./scenarios.ts";
import { Timeline } from "./timeline.ts";

/** What a turn does. */
export interface Turn extends FleetPlan {
  readonly scenario: ScenarioName;
  readonly script: Script;
  /** Receives the turn's timeline as a table. */
  readonly onTimeline?: ((table: string) => void) | undefined;
}

/** How long a failed fleet gets for its last reports. */
const lastReportMaxMs = 5_000;

/** A fleet that hangs or loses a process gives a result with `gaveUp`. Rejects if the turn's signal aborts. */
export async function runTurn(turn: Turn): Promise<Measured> {
  const fleet = new Fleet(turn, await freePorts(turn.peers + 1));
  const timeline = turn.onTimeline && new Timeline(fleet);
  const notes: TurnNotes = {};
  const endMeasurement = () => {
    const sample = fleet.sample();
    notes.joinTo ??= sample;
    notes.loadTo = sample;
    timeline?.stop(sample);
  };
  try {
    await fleet.start();
    notes.joinFrom = fleet.sample();
    timeline?.stepFrom(notes.joinFrom);
    await fleet.join();
    notes.joinTo = notes.loadFrom = fleet.sample();
    timeline?.stepFrom(notes.loadFrom);
    fleet.load();
    await scenarios[turn.scenario](fleet, turn.script, notes);
    endMeasurement();
    await endLoad(fleet);
    // Reading every socket from /proc while the fleet saturates the CPU takes so long that it would prolong the load.
    notes.resources = fleet.resources();
    await awaitArrivals(fleet);
  } catch (error) {
    if (notes.loadTo === undefined) endMeasurement();
    if (!(error instanceof FleetFailure)) throw error;
    notes.resources ??= fleet.resources();
    notes.gaveUp = error.message;
    await Promise.race([fleet.collect(), pause(lastReportMaxMs, undefined, { ref: false })]);
  } finally {
    await fleet.end();
    // Report the timeline after a signal too, because it shows why the user interrupted the run.
    if (timeline && notes.joinTo) turn.onTimeline?.(timeline.table(notes.joinTo.at));
  }
  return measuredOf(turn.peers, fleet.histories, notes);
}

/** Waits for the open calls. */
async function endLoad(fleet: Fleet): Promise<void> {
  const until = machineMs();
  await fleet.wait("the end of the load", Promise.all(fleet.running.map((member) => member.order("endLoad", until))));
}

/** Waits for the messages in flight. Those that exceed the request timeout count as missing. */
async function awaitArrivals(fleet: Fleet): Promise<void> {
  const { timeoutMs = requestTimeoutMs } = fleet.plan;
  for (const limitAt = machineMs() + timeoutMs; ; await fleet.pause(500)) {
    await fleet.wait("the last report", fleet.collect());
    if (machineMs() >= limitAt || outcomesOf(fleet.histories).every(({ missing }) => missing === 0)) return;
  }
}
