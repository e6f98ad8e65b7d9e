/** Records a whole run in advance. The story can then show it at any speed, forwards and backwards. */
import type { Scenario } from "../../src/sim/scenario/scenario.ts";
import type { TraceLine } from "../../src/sim/trace/trace-lines.ts";
import type { ClassicTwin } from "./classic-twin.ts";
import { flightFields, flightKinds } from "./frames.ts";
import { LiveStage, type Stage } from "./stage.ts";

/** What happened in one network. */
export interface NetworkRecording {
  readonly lines: readonly TraceLine[];
  /** Published messages on their way between peers, by the time they were sent. `flightFields` numbers each. */
  readonly flights: readonly number[];
}

/** What happened from the start of a run up to a moment. */
export interface Recording extends NetworkRecording {
  /** The same run in the classic network. Undefined if the scenario shows none. */
  readonly classic: NetworkRecording | undefined;
}

/** Asks the worker for a recording of a scenario, up to `toMs` in virtual milliseconds. */
export interface RecordCommand {
  readonly type: "record";
  /** Repeated in the answer. */
  readonly ticket: number;
  readonly scenario: Scenario;
  readonly toMs: number;
}

/** The worker's answer to a {@link RecordCommand}. */
export interface Recorded {
  readonly type: "recorded";
  readonly ticket: number;
  readonly recording: Recording;
}

/** Probes are dropped this often, in virtual milliseconds. Most messages are probes. */
const sortEveryMs = 500;

/** Runs a scenario from its start. Throws a RangeError if the scenario is impossible. */
export function recordingOf(scenario: Scenario, toMs: number): Recording {
  const stage = new LiveStage(scenario);
  const networks = stage.twin === undefined ? [stage] : [stage, stage.twin];
  const [ours, classic] = networks.map(begun);
  while (stage.at < toMs && !stage.isOver) {
    stage.to(Math.min(toMs, stage.at + sortEveryMs));
    for (const [index, recording] of [ours, classic].entries()) {
      if (recording !== undefined) recording.flights.push(...gossipOf(networks[index]!.takeFlights()));
    }
  }
  return { ...ours!, classic };
}

function begun({ chronicle }: Stage | ClassicTwin): { lines: TraceLine[]; flights: number[] } {
  const lines: TraceLine[] = [];
  chronicle.onLine = (line) => lines.push(line);
  return { lines, flights: [] };
}

function gossipOf(flights: Float64Array): number[] {
  const kept: number[] = [];
  for (let i = 0; i < flights.length; i += flightFields) {
    if (flights[i + 4] === flightKinds.indexOf("gossip")) kept.push(...flights.subarray(i, i + flightFields));
  }
  return kept;
}
