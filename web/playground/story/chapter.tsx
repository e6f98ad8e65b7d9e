import { useEffect, useRef, useState } from "preact/hooks";
import { fragmentOf } from "./address.ts";
import { Figures } from "./figures.tsx";
import { useFocusSuccessor } from "./focus.ts";
import { Network } from "./network.tsx";
import { momentAt } from "./pace.ts";
import { Paragraph } from "./paragraph.tsx";
import type { Recorder } from "./recorder.ts";
import { reducedMotion } from "./reduced-motion.ts";
import { outcomeOf, type Shown, shownOf } from "./shown.ts";
import { runOf, type StoryStep, steps } from "./steps.ts";

/** Interval between two still pictures, in real milliseconds, for readers who want no motion. */
const stillMs = 900;

/** The step, and what the reader has chosen in it. */
export interface ChapterProps {
  readonly step: StoryStep;
  readonly choices: readonly number[];
  /** Whether the last choice is new: then it is played from its start, else only its end is shown. */
  readonly isFresh: boolean;
  readonly recorder: Recorder;
  onChoose(choice: number): void;
}

/** A step of the story: its text, its picture, and what the reader can do. */
export function Chapter({ step, choices, isFresh, recorder, onChoose }: ChapterProps) {
  const [shown, setShown] = useState<Shown | undefined>(undefined);
  const [playedMs, setPlayedMs] = useState(0);
  const [isPlaying, setIsPlaying] = useState(false);
  const number = steps.indexOf(step) + 1;
  // Everything that the reader can do next follows the text, so Tab leads there.
  const words = useRef<HTMLDivElement>(null);
  useFocusSuccessor(words);

  useEffect(() => {
    let isWanted = true;
    const { scenario, toMs } = runOf(step, choices);
    void recorder.of(scenario, toMs).then((recording) => {
      if (!isWanted) return;
      const next = shownOf(step, choices, recording);
      setShown(next);
      setPlayedMs(isFresh ? 0 : next.lengthMs);
      setIsPlaying(isFresh);
      // The most likely next recording is made while the reader reads.
      const act = step.acts[choices.length];
      const following = steps[number];
      const likely = act !== undefined ? runOf(step, [...choices, act.marked ?? 1]) : following && runOf(following, []);
      if (likely !== undefined) void recorder.of(likely.scenario, likely.toMs);
    });
    return () => {
      isWanted = false;
    };
  }, [step, choices.join()]);

  const lengthMs = shown?.lengthMs ?? 0;
  const isOver = playedMs >= lengthMs;
  const isMoving = isPlaying && !isOver;
  useEffect(() => {
    if (!isMoving) return;
    let before = performance.now();
    let frame = requestAnimationFrame(function turn(now) {
      // Time in the background does not count: the page goes on where it was.
      const passedMs = Math.min(100, Math.max(0, now - before));
      before = now;
      setPlayedMs((played) => Math.min(lengthMs, played + passedMs));
      frame = requestAnimationFrame(turn);
    });
    return () => cancelAnimationFrame(frame);
  }, [isMoving, lengthMs]);

  const isReady = shown !== undefined && shown.choices.join() === choices.join();
  const isDone = isReady && isOver;
  const act = step.acts[choices.length];
  if (shown !== undefined) {
    const shownMs = reducedMotion.matches && !isOver ? Math.floor(playedMs / stillMs) * stillMs : playedMs;
    const at = momentAt(shown.spans, shownMs);
    shown.ours.to(at);
    shown.classic?.to(at);
  }
  const outcome = shown && outcomeOf(shown);
  const asks = isDone ? act : undefined;

  return (
    <>
      <div class="words" aria-live="polite" ref={words} tabIndex={-1}>
        {isDone && shown.act !== undefined ? <Paragraph text={shown.act.explanation(outcome!)} /> : null}
        {isDone || shown === undefined ? (
          act === undefined ? null : (
            <Paragraph text={act.prompt} />
          )
        ) : (
          <p class="faint">{isReady ? shown.act?.watch : "One moment …"}</p>
        )}
      </div>
      <div class="stage" data-done={isDone ? fragmentOf({ step: number, choices }) : undefined}>
        {shown === undefined ? null : <Figures shown={shown} outcome={outcome!} />}
        <div class={shown?.classic === undefined ? "networks" : "networks pair"}>
          {shown === undefined ? null : (
            <Network
              label={shown.classic === undefined ? "The network" : "Hearsay"}
              shown={shown}
              playback={shown.ours}
              canClick={(peer) => asks !== undefined && !asks.answers && (!asks.isOnly || peer === asks.marked)}
              marked={asks?.marked}
              line={asks?.line ?? shown.act?.line}
              onClick={onChoose}
            />
          )}
          {shown?.classic === undefined ? null : (
            <Network
              label="The older program"
              shown={shown}
              playback={shown.classic}
              canClick={() => false}
              marked={undefined}
              line={undefined}
              onClick={onChoose}
            />
          )}
        </div>
      </div>
      <div class="deeds">
        {asks?.answers?.map((answer, index) => (
          <button type="button" class="deed" key={answer} onClick={() => onChoose(index + 1)}>
            {answer}
          </button>
        ))}
        {isDone && act === undefined ? (
          <a class="deed" href={fragmentOf({ step: number + 1, choices: [] })}>
            Next: {steps[number]?.title ?? "Break it yourself"}
          </a>
        ) : null}
        {lengthMs === 0 ? null : (
          <div class="time">
            <button
              type="button"
              onClick={() => {
                if (isOver) setPlayedMs(0);
                setIsPlaying(!isMoving);
              }}
            >
              {isOver ? "See it again" : isMoving ? "Pause" : "Play"}
            </button>
            <input
              type="range"
              aria-label="Moment"
              min="0"
              max={lengthMs}
              step="any"
              value={playedMs}
              onInput={(event) => {
                setIsPlaying(false);
                setPlayedMs(Math.min(lengthMs, Number(event.currentTarget.value)));
              }}
            />
          </div>
        )}
      </div>
    </>
  );
}
