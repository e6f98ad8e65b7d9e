/** Gives each system its turn, so that neither a failure nor a hang of one costs the others their figures. */
import { BenchError } from "../harness/workspace.js";
import type { GossipPart } from "./parts.js";
import type { GossipRow, Readings } from "./rows.js";
import type { GossipSystem } from "./systems.js";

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
  /** The limit for all turns together. Each system gets an equal share of the time that is left. */
  readonly limitMs: number;
  /** Sets up a system. The signal aborts when its time is up. */
  readonly open: (system: GossipSystem, signal: AbortSignal) => Promise<Stage>;
  /** Stops the whole run. */
  readonly signal: AbortSignal;
  readonly progress: (line: string) => void;
}

/** Plays all parts with each system. After a failure, the next part gets a new stage. A stop keeps the figures so far. */
export async function takeTurns({ systems, parts, limitMs, open, signal, progress }: Turns): Promise<GossipRow[]> {
  const endsAt = performance.now() + limitMs;
  const rows: GossipRow[] = [];
  for (const [index, system] of systems.entries()) {
    const timeUp = new AbortController();
    const shareMs = (endsAt - performance.now()) / (systems.length - index);
    const timer = setTimeout(() => timeUp.abort(new BenchError("its share of --minutes was used up")), shareMs);
    const turn = AbortSignal.any([signal, timeUp.signal]);
    let stage: Stage | undefined;
    for (const part of parts) {
      try {
        turn.throwIfAborted();
        stage ??= await open(system, turn);
        const readings = await stage.play(part);
        rows.push({ system, part, readings, met: null });
        const values = Object.entries(readings).map(([name, { value }]) => `${name} ${Number(value.toFixed(2))}`);
        progress(`${system}, ${part}: ${values.join(", ")}`);
      } catch (error) {
        const failure = (error as Error).message;
        rows.push({ system, part, readings: {}, failure, met: false });
        progress(`${system}, ${part} failed: ${failure}`);
        await stage?.close();
        stage = undefined;
      }
    }
    clearTimeout(timer);
    await stage?.close();
  }
  return rows;
}
