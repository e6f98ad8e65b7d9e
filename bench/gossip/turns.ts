/**
 * Gives each system its turn, round after round. By default a system runs alone, because the others would take its CPU.
 * Neither a failure nor a hang of one costs the others their figures.
 */
import { BenchError } from "../harness/workspace.ts";
import type { GossipPart } from "./parts.ts";
import type { GossipRow, Readings } from "./rows.ts";
import type { GossipSystem } from "./systems.ts";

/** A system on its hosts. */
export interface Stage {
  /** Starts the members that are not running, and plays a part. */
  play(part: GossipPart): Promise<Readings>;
  /** Ends the members, and removes the hosts. */
  close(): Promise<void>;
}

/** What to run. */
export interface Turns {
  readonly systems: readonly GossipSystem[];
  readonly parts: readonly GossipPart[];
  readonly rounds: number;
  /** Whether all systems of a round share one turn. That is faster, and good enough for counts of bytes and of delays. */
  readonly together?: boolean | undefined;
  /** The limit for all turns together. Each turn gets an equal share of the time that is left. */
  readonly limitMs: number;
  /** Sets up a system. The signal aborts when its time is up. */
  readonly open: (system: GossipSystem, signal: AbortSignal) => Promise<Stage>;
  /** Stops the whole run. */
  readonly signal: AbortSignal;
  readonly progress: (line: string) => void;
}

/** Plays all parts with each system, in each round. A stop keeps the figures so far. */
export async function takeTurns(plan: Turns): Promise<GossipRow[]> {
  const endsAt = performance.now() + plan.limitMs;
  const rows: GossipRow[] = [];
  const turns = plan.together ? [plan.systems] : plan.systems.map((system) => [system]);
  let turnsLeft = plan.rounds * turns.length;
  for (let round = 1; round <= plan.rounds; round++) {
    for (const systems of turns) {
      const timeUp = new AbortController();
      const shareMs = (endsAt - performance.now()) / turnsLeft--;
      const timer = setTimeout(() => timeUp.abort(new BenchError("its share of --minutes was used up")), shareMs);
      const signal = AbortSignal.any([plan.signal, timeUp.signal]);
      const played = await Promise.all(systems.map((system) => playTurn({ ...plan, signal }, round, system)));
      rows.push(...played.flat());
      clearTimeout(timer);
    }
  }
  return rows;
}

/** Each turn has a new stage, and so has the part after a failure. */
async function playTurn(
  { parts, open, signal, progress }: Turns,
  round: number,
  system: GossipSystem,
): Promise<GossipRow[]> {
  const rows: GossipRow[] = [];
  let stage: Stage | undefined;
  for (const part of parts) {
    try {
      signal.throwIfAborted();
      stage ??= await open(system, signal);
      const readings = await stage.play(part);
      rows.push({ round, system, part, readings, met: null });
      const values = Object.entries(readings).map(([name, { value }]) => `${name} ${Number(value.toFixed(2))}`);
      progress(`round ${round}, ${system}, ${part}: ${values.join(", ")}`);
    } catch (error) {
      const failure = (error as Error).message;
      rows.push({ round, system, part, readings: {}, failure, met: false });
      progress(`round ${round}, ${system}, ${part} failed: ${failure}`);
      await stage?.close();
      stage = undefined;
    }
  }
  await stage?.close();
  return rows;
}
