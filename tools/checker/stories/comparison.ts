/** Plays a story on two builds, and judges the newer one. */
import type { Sides } from "../sides.js";
import type { SimulatorPool } from "../simulator-pool.js";
import type { Build } from "./build.js";
import { isPriceOfHandOver } from "./hand-over.js";
import type { Ending, Fault, Story } from "./story.js";

/** `excused` is worse only by the price of a hand-over. */
export type Verdict = "same" | "better" | "worse" | "excused";

/** The result of one story. */
export interface Compared extends Sides<Ending> {
  readonly story: Story;
  readonly verdict: Verdict;
}

/** @param pool - its threads run `thread.ts` */
export async function compareStory(story: Story, builds: Sides<Build>, pool: SimulatorPool): Promise<Compared> {
  const playOn = async (build: Build): Promise<Ending> => {
    const { ending, violations } = await pool.run(story, undefined, build);
    return ending ?? { fault: { chapter: 0, action: 0, kind: "thread", message: violations[0]!.message }, log: [] };
  };
  const [base, changed] = await Promise.all([playOn(builds.base), playOn(builds.changed)]);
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
