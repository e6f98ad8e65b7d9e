/** Plays a story on two builds, and judges the newer one. */
import type { Pair, Side } from "../compare/pair.js";
import type { Sides } from "../sides.js";
import { isPriceOfHandOver } from "./hand-over.js";
import type { Ending, Fault, Story } from "./story.js";

/** `excused` is worse only by the price of a hand-over. */
export type Verdict = "same" | "better" | "worse" | "excused";

/** The result of one story. */
export interface Compared extends Sides<Ending> {
  readonly story: Story;
  readonly verdict: Verdict;
}

/** Plays it on both sides. */
export async function compareStory(story: Story, pair: Pair): Promise<Compared> {
  const playOn = async (side: Side): Promise<Ending> => {
    const { ending, violations } = await pair.run(side, story);
    return ending ?? { fault: { chapter: 0, action: 0, kind: "thread", message: violations[0]!.message }, log: [] };
  };
  const [base, changed] = await Promise.all([playOn("base"), playOn("changed")]);
  return { story, base, changed, verdict: judge(story, { base: base.fault, changed: changed.fault }) };
}

/** The first chapters of a story are a story too. So a fault is worse than one in a later chapter. */
export function judge(story: Story, { base, changed }: Sides<Fault | undefined>): Verdict {
  if (changed?.kind === "thread") return base?.kind === "thread" ? "same" : "worse";
  const chaptersBefore = (fault: Fault | undefined): number => fault?.chapter ?? story.chapters.length;
  const lead = chaptersBefore(changed) - chaptersBefore(base);
  if (lead >= 0) return lead > 0 ? "better" : "same";
  return isPriceOfHandOver(story, changed!) ? "excused" : "worse";
}
