/** Planted bugs for the three rules by which a queue behaves like a single server, and for its founding. */
import type { Plan } from "./common/plan.ts";
import { isFoundingSeed } from "./queues/draw-foundings.ts";

function hasCompetingCalls({ steps }: Plan): boolean {
  return steps.some((step) => step.do === "calls" && step.stages.flat().some(({ kind }) => kind === "update"));
}

function ruleBug(foundBy: number, file: string, from: string, to: string) {
  const edits = [{ file: `src/durable/queue/${file}.ts`, from, to }];
  return { violates: "like a single server", foundBy, workload: "queues", needs: hasCompetingCalls, edits } as const;
}

function foundingBug(foundBy: number, file: string, from: string, to: string) {
  return { ...ruleBug(foundBy, file, from, to), needs: ({ randomSeed }: Plan) => isFoundingSeed(randomSeed) };
}

/** The bugs, by their names for `--plant`. */
export const queueRuleBugs = {
  // A later leader outranks an earlier one. Here the earlier one's copy wins.
  "earlier-term-wins": ruleBug(6, "model/history", "last.term - otherLast.term ||", "otherLast.term - last.term ||"),
  // A leader acts on its own only while it knows that it leads. Here its lease never ends.
  "endless-lease": ruleBug(30, "consensus/consensus", "now < grant.sentAt + leaseMs", "true"),
  // A resend returns the first result. Here it runs again.
  "forgotten-result": ruleBug(86, "leader/commands/executor", "copy.store.calls.get(sender)", "undefined"),
  // Empty directories found a deployment only once every fixed address has answered. Here they don't wait for that.
  "second-founding": foundingBug(5, "host/first-start", "unanswered.length === 0 && !discovers", "!discovers"),
  // With seeds, it takes three of them. Here two do.
  "two-founders": foundingBug(57, "host/first-start", "addresses.length < foundersMin", "addresses.length < 2"),
  // A queue exists once a majority has confirmed its entry in the catalog. Here any two directories create it.
  "unentered-queue": foundingBug(
    11,
    "host/deployment",
    "return this.#enter(founder);",
    "return Promise.resolve(founder.hasCopies ? { list: founder.list } : {});",
  ),
};
