/** What the player plays: a live run of the simulator, or a trace file. */

import { ScenarioRun } from "../../src/sim/scenario/run.ts";
import { scenario as checked, type Fault, type Scenario } from "../../src/sim/scenario/scenario.ts";
import { type TraceLine, traceLineExcess } from "../../src/sim/trace/trace-lines.ts";
import { isComparedWithClassic } from "./beside-classic.ts";
import { Chronicle } from "./chronicle.ts";
import { ClassicTwin } from "./classic-twin.ts";
import type { ShownViolation } from "./frames.ts";

/** A run that can be played forwards, and from the start again. */
export interface Stage {
  readonly chronicle: Chronicle;
  readonly at: number;
  readonly endAt: number;
  readonly calmAt: number;
  readonly isOver: boolean;
  /** Number of peers that will start, as far as is known. */
  readonly planned: number;
  readonly broken: readonly ShownViolation[];
  readonly hash: string;
  readonly messages: number | undefined;
  readonly duplicates: number | undefined;
  /** The classic network shown for comparison. Undefined if the scenario shows none. */
  readonly twin: ClassicTwin | undefined;
  /** Plays up to a time: a whole number of milliseconds. */
  to(at: number): void;
  toNextEvent(): void;
  restart(): void;
  /** The messages sent since the last call, with the `flightFields` of each. */
  takeFlights(): Float64Array;
}

/** How often a run checks whether it is over. `runScenario` has the same interval, so both end at the same time. */
const checkIntervalMs = 100;
/** Longest search for the next event. Even a quiet network has one within this time. */
const eventWithinMs = 2_000;

/** Most peers that the playground draws. */
export const playedPeersMax = 5_000;

/** A run of the simulator. */
export class LiveStage implements Stage {
  chronicle = new Chronicle();
  twin: ClassicTwin | undefined;
  #run: ScenarioRun;
  #scenario: Scenario;
  #flights: number[] = [];
  #isOver = false;

  /** @throws RangeError if the scenario is impossible, or has more than {@link playedPeersMax} peers */
  constructor(scenario: Scenario) {
    if (scenario.peers > playedPeersMax) {
      throw new RangeError(
        `the playground draws up to ${playedPeersMax.toLocaleString("en")} peers, and this scenario has ` +
          `${scenario.peers.toLocaleString("en")}: run it with hearsay sim`,
      );
    }
    this.#scenario = checked(scenario);
    this.#run = this.#begun();
  }

  /** The scenario, with all changes that were made during the run. */
  get scenario(): Scenario {
    return this.#scenario;
  }

  get at(): number {
    return this.#run.at;
  }

  get endAt(): number {
    return this.#scenario.forMs + this.#scenario.calmMs;
  }

  get calmAt(): number {
    return this.#scenario.forMs;
  }

  get planned(): number {
    return this.#scenario.peers;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  get broken(): readonly ShownViolation[] {
    return this.#run.violations.map(({ promise, message }) => ({ promise, message }));
  }

  get hash(): string {
    return this.#run.network.traceHash.toString(16).padStart(8, "0");
  }

  get messages(): number {
    return this.#run.network.counters.messages;
  }

  get duplicates(): number {
    let sum = 0;
    for (const { core } of this.#run.processes) sum += core.counters.duplicates;
    return sum;
  }

  to(at: number): void {
    while (this.#run.at < at && !this.#isOver) {
      const look = (Math.floor(this.#run.at / checkIntervalMs) + 1) * checkIntervalMs;
      this.#run.to(Math.min(at, look));
      if (this.#run.at % checkIntervalMs === 0) this.#isOver = this.#run.isOver;
    }
    this.chronicle.advance(this.#run.at);
    this.twin?.to(this.#run.at);
  }

  toNextEvent(): void {
    const before = this.#run.network.counters.inputs;
    const limit = this.at + eventWithinMs;
    while (this.#run.network.counters.inputs === before && this.at < limit && !this.#isOver) this.to(this.at + 1);
  }

  restart(): void {
    this.chronicle = new Chronicle();
    this.#flights = [];
    this.#isOver = false;
    this.#run = this.#begun();
  }

  /**
   * Changes the network now. The scenario gets a step for each change, so that its URL reproduces the run.
   *
   * @throws RangeError for an impossible change, and after {@link calmAt}
   */
  do(faults: readonly Fault[]): void {
    for (const fault of faults) this.#run.add({ ...fault, atMs: this.at });
    this.#scenario = this.#run.scenario;
    this.to(this.at + 1);
  }

  takeFlights(): Float64Array {
    const taken = Float64Array.from(this.#flights);
    this.#flights = [];
    return taken;
  }

  #begun(): ScenarioRun {
    const { chronicle } = this;
    const twin = isComparedWithClassic(this.#scenario) ? new ClassicTwin(this.#scenario) : undefined;
    this.twin = twin;
    return new ScenarioRun(this.#scenario, {
      trace: (line) => {
        chronicle.line(line);
        twin?.follow(line);
      },
      departed: ({ from, to, sentAt, at, message }) => {
        const [sender, receiver] = [chronicle.numberOf(from), chronicle.numberOf(to)];
        if (sender === undefined || receiver === undefined) return;
        const { type } = message;
        if ("batch" in message) {
          for (const { origin, epoch, seq } of message.batch.messages) {
            chronicle.sent(sender, receiver, `${origin}/${epoch}/${seq}`, type === "straight");
          }
        }
        this.#flights.push(sender, receiver, sentAt, at, kindOf(type));
        if (this.#flights.length > flightsMax) this.#flights = inFlight(this.#flights, this.#run.at);
      },
    });
  }
}

/** Most numbers that are kept for the next frame. Beyond that, messages that have arrived are dropped. */
const flightsMax = 200_000;

function inFlight(flights: readonly number[], at: number): number[] {
  const kept: number[] = [];
  for (let i = 0; i < flights.length; i += 5) if (flights[i + 3]! >= at) kept.push(...flights.slice(i, i + 5));
  return kept.length > flightsMax / 2 ? [] : kept;
}

function kindOf(type: string): number {
  if (type === "gossip" || type === "straight" || type === "repair") return 0;
  if (type === "ihave" || type === "graft" || type === "prune") return 1;
  return type === "probe" || type === "ack" || type === "heartbeat" ? 2 : 3;
}

/** A trace file of `hearsay sim --trace`. */
export class TraceStage implements Stage {
  chronicle = new Chronicle();
  readonly broken: readonly ShownViolation[] = [];
  readonly hash = "";
  readonly messages = undefined;
  readonly duplicates = undefined;
  readonly twin = undefined;
  readonly calmAt = 0;
  readonly planned: number;
  readonly #lines: readonly TraceLine[];
  #next = 0;
  #at = 0;

  /** @throws RangeError that names the first invalid line */
  constructor(text: string) {
    this.#lines = linesOf(text);
    this.planned = this.#lines.reduce((most, { peer }) => Math.max(most, peer), 1);
  }

  get at(): number {
    return this.#at;
  }

  get endAt(): number {
    return this.#lines.at(-1)!.at;
  }

  get isOver(): boolean {
    return this.#at >= this.endAt;
  }

  to(at: number): void {
    this.#at = Math.max(this.#at, Math.min(at, this.endAt));
    while (this.#next < this.#lines.length && this.#lines[this.#next]!.at <= this.#at) {
      this.chronicle.line(this.#lines[this.#next++]!);
    }
    this.chronicle.advance(this.#at);
  }

  toNextEvent(): void {
    this.to(this.#lines[this.#next]?.at ?? this.endAt);
  }

  restart(): void {
    this.chronicle = new Chronicle();
    this.#next = 0;
    this.#at = 0;
  }

  takeFlights(): Float64Array {
    return new Float64Array(0);
  }
}

/** Each line with its index. `split` would first build an array of them all, even of millions of empty ones. */
function* rowsOf(text: string): Iterable<[index: number, row: string]> {
  for (let index = 0, start = 0; start < text.length; index++) {
    const end = text.indexOf("\n", start) + 1 || text.length;
    yield [index, text.slice(start, end)];
    start = end;
  }
}

function linesOf(text: string): TraceLine[] {
  const lines: TraceLine[] = [];
  let before = 0;
  for (const [index, row] of rowsOf(text)) {
    if (row.trim() === "") continue;
    const excess = traceLineExcess(row);
    if (excess !== undefined) throw new RangeError(`line ${index + 1} of this file is not from a trace: it ${excess}`);
    let line: Partial<TraceLine> | null;
    try {
      line = JSON.parse(row) as Partial<TraceLine> | null;
    } catch {
      throw new RangeError(`line ${index + 1} of this file is not from a trace: it is not JSON`);
    }
    const { at, peer, event } = line ?? {};
    const isPeer = Number.isInteger(peer) && peer! >= 0 && peer! <= playedPeersMax;
    if (typeof at !== "number" || !(at >= before) || !isPeer || typeof event !== "string") {
      throw new RangeError(
        `line ${index + 1} of this file is not from a trace: it needs a time (at) that is not before the last line's, ` +
          `the number of a peer (peer), up to ${playedPeersMax}, and what happened (event)`,
      );
    }
    before = at;
    lines.push(line as TraceLine);
  }
  if (lines.length === 0) throw new RangeError("this file is empty");
  return lines;
}
