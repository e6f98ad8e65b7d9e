/** Prints compared stories. */
import type { Sides } from "../sides.ts";
import type { Compared } from "./comparison.ts";
import { describeChapters, describeFault, describeServices } from "./describe.ts";

/** The totals of a comparison. The lists have random seeds. */
export interface Totals {
  readonly stories: number;
  readonly finished: Sides<number>;
  readonly better: readonly number[];
  readonly worse: readonly number[];
  readonly recovered: readonly number[];
}

/** A line of `--json` for one story. */
export interface StoryEvent {
  readonly event: Compared["verdict"];
  readonly randomSeed: number;
  readonly services: readonly string[];
  /** Up to the fault of the changed side. */
  readonly chapters: readonly string[];
  /** Undefined for a side that has finished. */
  readonly faults: Sides<string | undefined>;
  readonly replay: string;
  readonly logs?: Sides<readonly string[]>;
}

/** @param isVerbose - whether to include the logs */
export function eventOf({ story, base, changed, verdict }: Compared, replay: string, isVerbose: boolean): StoryEvent {
  return {
    event: verdict,
    randomSeed: story.randomSeed,
    services: describeServices(story),
    chapters: describeChapters(story, changed.fault),
    faults: {
      base: base.fault && describeFault(story, base.fault),
      changed: changed.fault && describeFault(story, changed.fault),
    },
    replay,
    ...(isVerbose && { logs: { base: base.log, changed: changed.log } }),
  };
}

/** The human-readable form of an event. */
export function* linesOfStory(story: StoryEvent, names: Sides<string>): Iterable<string> {
  const { event, randomSeed, services, chapters, faults, replay, logs } = story;
  const sides = ["base", "changed"] as const;
  if (logs !== undefined) for (const side of sides) yield* [`story ${randomSeed} on ${names[side]}`, ...logs[side], ""];
  const verdicts = { same: "no worse", better: "better", worse: "worse", recovered: "worse by a recovery" };
  yield `story ${randomSeed} is ${verdicts[event]} on ${names.changed}`;
  for (const service of services) yield `    ${service}`;
  for (const [index, title] of chapters.entries()) yield `    ${index + 1}. ${title}`;
  for (const side of sides) yield `    ${names[side]} ${faults[side] ? `fails ${faults[side]}` : "finishes"}`;
  if (logs === undefined) yield `    ${replay}`;
}

/** The last line of the human-readable output. */
export function lineOfTotals({ stories, finished, better, worse, recovered }: Totals, names: Sides<string>): string {
  const counts = `${names.base} finishes ${finished.base}, and ${names.changed} finishes ${finished.changed}`;
  const verdicts = `${better.length} better, ${worse.length} worse, ${recovered.length} with a recovery after the loss of a majority`;
  return `of ${stories} ${stories === 1 ? "story" : "stories"}, ${counts}: ${verdicts}`;
}
