import type { Step } from "../../src/sim/scenario/scenario.ts";
import { Choice, useDraft } from "./controls.tsx";
import type { Frame } from "./frames.ts";

const speeds = [0.02, 0.05, 0.1, 0.25, 0.5, 1, 2, 5, 20];

/** The moment that is shown, and what the buttons do. */
export interface TransportProps {
  readonly frame: Frame | undefined;
  /** The virtual time that the run is at, or is going to. */
  readonly position: number;
  readonly steps: readonly Step[];
  readonly speed: number;
  onSpeed(speed: number): void;
  onPlay(): void;
  onStep(by: "event" | "millisecond"): void;
  onSeek(at: number): void;
  /** Takes back the user's actions. Undefined if there are none. */
  readonly onClear: (() => void) | undefined;
}

/** Play, pause, single steps, speed, and a slider for any moment of the run. */
export function Transport({ frame, position, steps, speed, onSpeed, onPlay, onStep, onSeek, onClear }: TransportProps) {
  const timeline = useDraft(String(position), (text) => onSeek(Number(text)));
  const at = frame?.at ?? 0;
  const endAt = Math.max(1, frame?.endAt ?? 1);
  const isPlaying = frame?.isPlaying ?? false;
  return (
    <div class="transport">
      <button
        type="button"
        class="play"
        disabled={frame === undefined || frame.isOver}
        onClick={onPlay}
        title="Play or pause (space)"
      >
        {isPlaying ? "Pause" : "Play"}
      </button>
      <button type="button" onClick={() => onStep("millisecond")} title="Go on by one millisecond (,)">
        +1 ms
      </button>
      <button type="button" onClick={() => onStep("event")} title="Go on until something happens (.)">
        Next event
      </button>
      <button type="button" onClick={() => onSeek(0)} title="Go back to the start (Home)">
        Restart
      </button>
      <button
        type="button"
        disabled={onClear === undefined}
        onClick={onClear}
        title="Start again without what you did to the network. The settings stay"
      >
        Clear my actions
      </button>
      <Choice
        aria-label="Speed"
        value={String(speed)}
        onChoose={(text) => onSpeed(Number(text))}
        title="Seconds of the simulation in one real second"
      >
        {speeds.map((one) => (
          <option key={one} value={String(one)}>
            {one}×
          </option>
        ))}
      </Choice>
      <span class="at" data-at={at}>
        {timeline.isEdited
          ? `Go to ${seconds(Number(timeline.text))}`
          : `${seconds(at)}${frame === undefined ? "" : paceOf(frame, speed)}`}
      </span>
      <div class="line-of-time">
        <input
          type="range"
          min="0"
          max={endAt}
          step="10"
          aria-label="Time in the run, in milliseconds"
          {...timeline.slider}
        />
        <svg viewBox="0 0 1000 8" preserveAspectRatio="none" aria-hidden="true">
          {steps.slice(0, 200).map((step, index) => (
            <rect
              key={`${index} ${step.atMs}`}
              class={`mark-${step.do}`}
              x={(1_000 * step.atMs) / endAt - 1.5}
              y="0"
              width="3"
              height="8"
            />
          ))}
          {frame === undefined || frame.calmAt === 0 ? null : (
            <rect
              class="calm"
              x={(1_000 * frame.calmAt) / endAt}
              y="2"
              width={1_000 - (1_000 * frame.calmAt) / endAt}
              height="4"
            />
          )}
        </svg>
      </div>
    </div>
  );
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(3)} s`;
}

/** Says how fast the run really goes, if this machine is too slow for the chosen speed. */
function paceOf({ isOver, isPlaying, pace, seekTo }: Frame, speed: number): string {
  if (seekTo !== undefined) return ", going there …";
  if (isOver) return ", the end";
  return isPlaying && pace < 0.7 * speed && pace > 0 ? `, at ${pace.toPrecision(1)}×` : "";
}
