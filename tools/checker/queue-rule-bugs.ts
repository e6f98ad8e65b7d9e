/** One planted bug for each of the three rules by which a queue behaves like a single server. */
import type { Plan } from "./common/plan.js";

function hasCompetingCalls({ steps }: Plan): boolean {
  return steps.some((step) => step.do === "calls" && step.stages.flat().some(({ kind }) => kind === "update"));
}

function ruleBug(foundBy: number, file: string, from: string, to: string) {
  const edits = [{ file: `src/queue/${file}.ts`, from, to }];
  return { violates: "like a single server", foundBy, workload: "queues", needs: hasCompetingCalls, edits } as const;
}

/** The bugs, by their names for `--plant`. */
export const queueRuleBugs = {
  // A later leader outranks an earlier one. Here the earlier one's copy wins.
  "earlier-term-wins": ruleBug(6, "model/history", "last.term - otherLast.term ||", "otherLast.term - last.term ||"),
  // A leader acts on its own only while it knows that it leads. Here its lease never ends.
  "endless-lease": ruleBug(30, "consensus/consensus", "now < grant.sentAt + leaseMs", "true"),
  // A resend returns the first result. Here it runs again.
  "forgotten-result": ruleBug(86, "leader/commands/executor", "copy.store.calls.get(sender)", "undefined"),
};
