/**
 * Plays the parts with all systems side by side, round after round. The parts mostly wait, so the systems hardly
 * compete for the CPU, and all meet the same state of the machine. One system's failure costs no other its figures.
 */
import { BenchError } from "../harness/workspace.js";
import type { GossipPart } from "./parts.js";
import type { GossipRow, Readings } from "./rows.js";
import type { GossipSystem } from "./systems.js";

/** A system on its hosts. */
export interface Stage {
  /** Starts the members that are not running, and waits until all know each other. */
  restore(): Promise<void>;
  /**
   * Plays a part.
   *
   * @param phase - from 0 to 1, and different for each system. It keeps them from publishing at the same moments
   */
  play(part: GossipPart, phase: number): Promise<Readings>;
  /** Ends the members, and removes the hosts. */
  close(): Promise<void>;
}

/** What to run. */
export interface Rounds {
  readonly systems: readonly GossipSystem[];
  readonly parts: readonly GossipPart[];
  readonly rounds: number;
  /** The limit for all rounds together. */
  readonly limitMs: number;
  /** Sets up a system. The signal aborts when the time is up. */
  readonly open: (system: GossipSystem, signal: AbortSignal) => Promise<Stage>;
  /** Stops the whole run. */
  readonly signal: AbortSignal;
  readonly progress: (line: string) => void;
}

/** Each round has new stages, and so has the part after a failure. A stop keeps the figures so far. */
export async function playRounds(plan: Rounds): Promise<GossipRow[]> {
  const timeUp = new AbortController();
  const timer = setTimeout(() => timeUp.abort(new BenchError("the time of --minutes was used up")), plan.limitMs);
  const signal = AbortSignal.any([plan.signal, timeUp.signal]);
  const rows: GossipRow[] = [];
  for (let round = 1; round <= plan.rounds; round++) rows.push(...(await playRound({ ...plan, signal }, round)));
  clearTimeout(timer);
  return rows;
}

async function playRound({ systems, parts, open, signal, progress }: Rounds, round: number): Promise<GossipRow[]> {
  const stages = new Map<GossipSystem, Stage>();
  const rows: GossipRow[] = [];

  async function fail(system: GossipSystem, part: GossipPart, error: unknown): Promise<void> {
    const failure = (error as Error).message;
    rows.push({ round, system, part, readings: {}, failure, met: false });
    progress(`round ${round}, ${system}, ${part} failed: ${failure}`);
    await stages.get(system)?.close();
    stages.delete(system);
  }

  async function play(system: GossipSystem, stage: Stage, part: GossipPart): Promise<void> {
    const readings = await stage.play(part, systems.indexOf(system) / systems.length);
    rows.push({ round, system, part, readings, met: null });
    const values = Object.entries(readings).map(([name, { value }]) => `${name} ${Number(value.toFixed(2))}`);
    progress(`round ${round}, ${system}, ${part}: ${values.join(", ")}`);
  }

  for (const part of parts) {
    // Starting does need the CPU, so the systems take turns. Hearsay comes last, and has the least time to settle.
    for (const system of systems.toReversed()) {
      try {
        signal.throwIfAborted();
        if (!stages.has(system)) stages.set(system, await open(system, signal));
        await stages.get(system)!.restore();
      } catch (error) {
        await fail(system, part, error);
      }
    }
    await Promise.all(
      [...stages].map(([system, stage]) => play(system, stage, part).catch((error) => fail(system, part, error))),
    );
  }
  for (const stage of stages.values()) await stage.close();
  return rows.sort((one, other) => systems.indexOf(one.system) - systems.indexOf(other.system));
}
