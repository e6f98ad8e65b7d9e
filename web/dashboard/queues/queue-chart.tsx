import type { ComponentChildren } from "preact";
import type { QueueHistoryAnswer } from "../../../src/operate/http/schemas.ts";
import { counted, formatNumber, formatTime } from "../format.ts";
import { queueLink } from "../place.ts";
import { inQueues } from "../state.ts";
import { peerName } from "./peer-link.tsx";
import type { QueueProps } from "./queue-state.ts";
import { useAnswer } from "./use-answer.ts";

type Step = QueueHistoryAnswer["steps"][number];
type Series = Exclude<keyof Step, "at">;

const restMs = 2_500;
/** The drawing is one unit wide for each step, and is stretched to fit. */
const width = 60;
const height = 100;
/** One failure among thousands of completed jobs must still be seen. */
const barMinHeight = 2;
const namedFailoversMax = 3;

/** The backlog and the finished jobs of a queue over time, with its failovers. */
export function QueueChart({ queue, endpoint }: QueueProps) {
  const place = inQueues.value;
  const { answer } = useAnswer<QueueHistoryAnswer>(endpoint, "queues/history", { queue, range: place.range }, restMs);
  const history = answer ?? { at: Date.now(), stepMs: 5_000, steps: [], failovers: [] };
  const { steps, stepMs, failovers } = history;
  const total = (series: Series): string => formatNumber(steps.reduce((sum, step) => sum + step[series], 0));
  const latest = (series: Series): string => formatNumber(steps.at(-1)?.[series] ?? 0);
  return (
    <section class="charts" aria-label="History">
      <Plot history={history} title="Backlog" series={["waiting", "delayed"]} figureOf={latest} />
      <Plot
        history={history}
        title={`Finished per ${stepMs < 60_000 ? `${stepMs / 1_000} s` : "minute"}`}
        series={["failed", "completed"]}
        figureOf={total}
      />
      <footer>
        <a class="chip" href={queueLink({ ...place, range: undefined })} aria-current={place.range === undefined}>
          5 minutes
        </a>
        <a class="chip" href={queueLink({ ...place, range: "1h" })} aria-current={place.range === "1h"}>
          1 hour
        </a>
        {failovers.slice(-namedFailoversMax).map(({ at, leader }) => (
          <span class="failover-key" key={at}>
            Failover to {peerName(leader)} at {formatTime(at)}
          </span>
        ))}
        {failovers.length > namedFailoversMax ? (
          <span>and {counted(failovers.length - namedFailoversMax, "earlier one")}</span>
        ) : null}
      </footer>
    </section>
  );
}

interface PlotProps {
  readonly history: QueueHistoryAnswer;
  readonly title: string;
  /** The first is at the bottom of each bar. */
  readonly series: readonly [Series, Series];
  figureOf(series: Series): string;
}

function Plot({ history: { at: now, stepMs, steps, failovers }, title, series, figureOf }: PlotProps) {
  const from = now - (now % stepMs) - (width - 1) * stepMs;
  const xOf = (at: number): number => (at - from) / stepMs;
  const peak = Math.max(0, ...steps.map((step) => step[series[0]] + step[series[1]]));
  const top = roundedUp(peak);
  const bars = (step: Step): ComponentChildren => {
    let y = height;
    return series.map((name) => {
      if (step[name] === 0) return null;
      const barHeight = Math.max(barMinHeight, (height * step[name]) / top);
      y -= barHeight;
      return <rect key={name} data-series={name} x={xOf(step.at) + 0.1} y={y} width={0.8} height={barHeight} />;
    });
  };
  return (
    <figure>
      <figcaption>
        <strong>{title}</strong>
        {series.map((name) => (
          <span key={name} data-series={name}>
            {figureOf(name)} {name}
          </span>
        ))}
      </figcaption>
      <span class="scale">{formatNumber(top)}</span>
      <svg
        viewBox={`0 0 ${width} ${height}`}
        preserveAspectRatio="none"
        role="img"
        aria-label={`${title}: at most ${formatNumber(peak)}, with ${counted(failovers.length, "failover")}`}
      >
        {steps.map((step) => (
          <g key={step.at}>
            <title>{`${formatTime(step.at)}: ${series.map((name) => `${formatNumber(step[name])} ${name}`).join(", ")}`}</title>
            <rect class="known" x={xOf(step.at)} y={0} width={1} height={height} />
            {bars(step)}
          </g>
        ))}
        {failovers.map(({ at }) => (
          <line key={at} class="failover" x1={xOf(at)} x2={xOf(at)} y1={0} y2={height} />
        ))}
      </svg>
      <p class="times">
        <span>{formatTime(from)}</span>
        <span>now</span>
      </p>
    </figure>
  );
}

/** The next round number, so that the scale rarely changes. */
function roundedUp(value: number): number {
  const power = 10 ** Math.floor(Math.log10(Math.max(1, value)));
  return power * [1, 2, 3, 5, 10].find((factor) => factor * power >= value)!;
}
