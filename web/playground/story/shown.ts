/** A part of the story, ready to be shown: what the reader chose, what happened then, and how fast it is played. */
import type { Recording } from "../recording.ts";
import { lengthOf, type Span, spansOf } from "./pace.ts";
import { isDead, Playback } from "./playback.ts";
import { type Act, type Outcome, runOf, type StoryStep } from "./steps.ts";
import { countBehind } from "./tree-places.ts";

/** All that the pictures need. */
export interface Shown {
  readonly step: StoryStep;
  readonly choices: readonly number[];
  /** The last thing that the reader did. Undefined at the beginning of a step. */
  readonly act: Act | undefined;
  readonly ours: Playback;
  readonly classic: Playback | undefined;
  readonly spans: readonly Span[];
  readonly lengthMs: number;
}

const paceByDefault = { slowness: 22, pauseMaxMs: 900, holdMs: 250 };
/** Playback slows down for this many virtual milliseconds before and after a change of verdict. */
const verdictMs = 15;

/** Prepares a recording for being shown. */
export function shownOf(step: StoryStep, choices: readonly number[], recording: Recording): Shown {
  const act = step.acts[choices.length - 1];
  const ours = new Playback(recording, step.fromMs);
  const classic = recording.classic === undefined ? undefined : new Playback(recording.classic, step.fromMs);
  const { toMs } = runOf(step, choices);
  const fromMs = act === undefined ? toMs : runOf(step, choices.slice(0, -1)).toMs;
  const events = ours.copies.map(({ sentAt, arrivesAt }) => [sentAt, arrivesAt] as const);
  const verdicts = ours.verdictsAt.map((at) => [at - verdictMs, at + verdictMs] as const);
  const spans = spansOf(step.figures === "verdicts" ? verdicts : events, fromMs, toMs, {
    ...paceByDefault,
    ...act?.pace,
  });
  return { step, choices, act, ours, classic, spans, lengthMs: act === undefined ? 0 : lengthOf(spans) };
}

/** The results of the last act, at the current moment of the playback. */
export function outcomeOf({ step, choices, ours, classic }: Shown): Outcome {
  const { fromMs } = step;
  const copies = ours.copies.filter(({ sentAt }) => sentAt >= fromMs && sentAt <= ours.at);
  const spread = ours.messages.findLast(({ publishedAt }) => publishedAt >= fromMs && publishedAt <= ours.at);
  const before = ours.messages.findLast(({ publishedAt }) => publishedAt < fromMs);
  const had = [...(spread?.hadAt.values() ?? [])].filter((at) => at <= ours.at);
  const choice = choices.at(-1) ?? 0;
  return {
    choice,
    peers: ours.peers().filter(({ status }) => !isDead(status)).length,
    reached: had.length,
    copies: copies.length,
    wasted: copies.filter(({ isWasted, arrivesAt }) => isWasted && arrivesAt <= ours.at).length,
    behind: before === undefined ? 0 : countBehind(choice, before.tellers),
    percent: ours.coveragePercent ?? 0,
    classicPercent: classic?.coveragePercent ?? 0,
    unreachable: classic?.unreachable() ?? [],
  };
}
