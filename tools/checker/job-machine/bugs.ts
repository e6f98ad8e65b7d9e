/** Bugs that the fuzzer of the state machine of queues must find. Each drops one rule. */
import type { Edit } from "../edits.ts";

/** A change to the sources, and what the fuzzer says about it. */
export interface JobMachineBug {
  readonly reports: RegExp;
  /** A random seed that reveals it. */
  readonly foundBy: number;
  /** Whether the run must have groups. */
  readonly hasGroups?: boolean;
  readonly edits: readonly Edit[];
}

function bug(reports: RegExp, foundBy: number, file: string, from: string, to: string): JobMachineBug {
  return { reports, foundBy, edits: [{ file: `src/durable/queue/machine/${file}.ts`, from, to }] };
}

const inGroups = (...args: Parameters<typeof bug>): JobMachineBug => ({ ...bug(...args), hasGroups: true });

/** The bugs, by name. */
export const jobMachineBugs: Readonly<Record<string, JobMachineBug>> = {
  "blocks-survive-rollback": bug(/throws has an effect/, 1, "job-machine", "    this.#tables.blocks.reload();\n", ""),
  "running-jobs-unsaved": bug(/replicas differ/, 1, "queue", "for (const job of this.#unsaved) this.#write(job);", ""),
  "jitter-from-heap": bug(
    /replicas differ/,
    2,
    "attempts",
    "context.random() * bound",
    "(Reflect.set(fail, 'draws', (Reflect.get(fail, 'draws') ?? 0) + 97), Reflect.get(fail, 'draws') % bound)",
  ),
  "running-jobs-in-heap-order": bug(
    /replicas differ/,
    5,
    "queue",
    "one.version - other.version || one.rank - other.rank || one.turn - other.turn",
    "0 * one.turn * other.turn",
  ),
  "field-not-stored": bug(/log's counts are wrong/, 1, "job", "job.lastLine = fields[27] ?? 0;", ""),
  "first-time-outdated": bug(
    /stays delayed/,
    1,
    "queue",
    "this.#firstTimes[list] = Math.min(firstTime, timeOf(job))",
    "void 0",
  ),
  "parts-leaked": bug(/outlived its job/, 1, "queue", "this.tables.parts.dropAll(job);", ""),
  "removed-job-frees-its-slot": bug(
    /more jobs than it has slots/,
    1,
    "step",
    "else this.state.strays.push({ producer, seq, version, worker, group });",
    "",
  ),
  "suspect-jumps-the-line": bug(
    /out of order/,
    1,
    "dispatch",
    "compareStarts(suspect, ready) < 0",
    "compareStarts(suspect, ready) !== 0",
  ),
  "job-starts-during-bulk": bug(/although none may/, 2, "dispatch", " && !isAddingBulk(state)", ""),
  "bulk-ends-early": bug(
    /added in part/,
    1,
    "bulks",
    "adding.addedPages === adding.pages",
    "adding.addedPages === adding.pages - 1",
  ),
  "export-skips-a-job": bug(
    /export loses something/,
    1,
    "export",
    "seq: after.job!.seq + 1",
    "seq: after.job!.seq + 2",
  ),
  "turn-unchecked-at-start": inGroups(/overtakes/, 6, "dispatch", "step.queue.groups.holdBack(job)", "false"),
  "removed-job-frees-its-group": inGroups(/overlap/, 6, "step", "version, worker, group });", "version, worker });"),
  "stray-keeps-its-group": inGroups(/is stuck/, 2, "attempts", "queue.groups.changed.add(group);", ";"),
};
