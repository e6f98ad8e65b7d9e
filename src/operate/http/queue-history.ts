/**
 * The last hour of one queue, for its chart. A leader knows only its own term, and that history is lost when it dies.
 * So the endpoint keeps what it has heard from each leader, which also shows it the failovers.
 */
import { type ActivitySample, activitySteps, activityStepsMs, thinned } from "../../durable/queue/internal.ts";
import type { PeerRef, QueueHistoryAnswer } from "./schemas.ts";

/** Limit for the remembered leaderships, because the sides of a partition can alternate as leader indefinitely. */
const stintsMax = 60;
const stepsMs = { "5m": activityStepsMs.fine, "1h": activityStepsMs.coarse } as const;

/** A process that leads the queue. Its totals are reset when it restarts. */
export interface LeaderProcess {
  readonly peer: PeerRef;
  readonly epoch: number;
}

/** A period during which one process led the queue. */
interface Stint extends LeaderProcess {
  /** Whether another process has led before it. */
  isFailover: boolean;
  /** The samples of this period, at least one. Their times are in milliseconds since 1970. */
  samples: ActivitySample[];
}

/** The history of one queue, as one endpoint has seen it. */
export class QueueHistory {
  #stints: Stint[] = [];

  /** @param samples - at least one, in order of time, of which the last is current */
  add(leader: LeaderProcess, samples: readonly ActivitySample[], hasPredecessor = false): void {
    const now = samples.at(-1)![0];
    let stint = this.#stints.at(-1);
    if (stint?.peer.id !== leader.peer.id || stint?.epoch !== leader.epoch) {
      stint = { ...leader, isFailover: stint !== undefined, samples: [] };
      const oldest = now - activitySteps * activityStepsMs.coarse;
      this.#stints = [...this.#stints.filter((one) => one.samples.at(-1)![0] > oldest), stint].slice(-stintsMax);
    }
    stint.isFailover ||= hasPredecessor;
    const all = [...stint.samples, ...samples].sort(([one], [other]) => one - other);
    stint.samples = thinned(all, now);
  }

  read(range: keyof typeof stepsMs, now: number): QueueHistoryAnswer {
    const stepMs = stepsMs[range];
    const startOf = (at: number): number => at - (at % stepMs);
    const from = startOf(now) - (activitySteps - 1) * stepMs;
    const steps = new Map<number, QueueHistoryAnswer["steps"][number]>();
    for (const { samples } of this.#stints) {
      for (const [index, [at, waiting, delayed, completed, failed]] of samples.entries()) {
        const [, , , completedBefore, failedBefore] = samples[Math.max(0, index - 1)]!;
        const last = startOf(Math.min(now, samples[index + 1]?.[0] ?? at));
        for (let start = Math.max(from, startOf(at)); start <= last; start += stepMs)
          steps.set(start, { completed: 0, failed: 0, ...steps.get(start), at: start, waiting, delayed });
        const step = steps.get(startOf(at));
        if (step === undefined) continue;
        // A process counts from 0 again after it has closed the queue.
        step.completed += Math.max(0, completed - completedBefore);
        step.failed += Math.max(0, failed - failedBefore);
      }
    }
    const failovers = this.#stints
      .filter(({ isFailover, samples }) => isFailover && samples[0]![0] >= from)
      .map(({ peer, samples }) => ({ at: samples[0]![0], leader: peer }));
    return { at: now, stepMs, steps: [...steps.values()].sort((one, other) => one.at - other.at), failovers };
  }
}
