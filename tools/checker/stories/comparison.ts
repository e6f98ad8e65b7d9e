/** Plays a story on two builds, and judges the newer one. */
import type { Pair, Side } from "../compare/pair.ts";
import type { Sides } from "../sides.ts";
import type { Ending, Fault, Story } from "./story.ts";

/** `recovered` is worse only by a recovery, after the story has taken a majority for good. */
export type Verdict = "same" | "better" | "worse" | "recovered";

/** The result of one story. */
export interface Compared extends Sides<Ending> {
  readonly story: Story;
  readonly verdict: Verdict;
}

/** Plays it on both sides. */
export async function compareStory(story: Story, pair: Pair): Promise<Compared> {
  const playOn = async (side: Side): Promise<Ending> => {
    const { ending, violations } = await pair.run(side, story);
    return (
      ending ?? {
        fault: { chapter: 0, action: 0, kind: "thread", message: violations[0]!.message },
        recoveries: [],
        log: [],
      }
    );
  };
  const [base, changed] = await Promise.all([playOn("base"), playOn("changed")]);
  return { story, base, changed, verdict: judge(story, { base, changed }) };
}

/** The first chapters of a story are a story too. So a fault is worse than one in a later chapter. */
export function judge(story: Story, { base, changed }: Sides<Pick<Ending, "fault" | "recoveries">>): Verdict {
  if (changed.fault?.kind === "thread") return base.fault?.kind === "thread" ? "same" : "worse";
  const chaptersBefore = (fault: Fault | undefined): number => fault?.chapter ?? story.chapters.length;
  const lead = chaptersBefore(changed.fault) - chaptersBefore(base.fault);
  if (lead < 0) return "worse";
  const isNew = (chapter: number): boolean =>
    chapter < chaptersBefore(base.fault) && !base.recoveries.includes(chapter);
  if (changed.recoveries.some(isNew)) return "recovered";
  return lead > 0 ? "better" : "same";
}
