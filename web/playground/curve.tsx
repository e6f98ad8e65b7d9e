/** Draws the charts of `charts.ts`. A chart without points keeps its place, so that the controls below it stay put. */
import type { ComponentChildren } from "preact";
import { type Coverage, copiesChart, coverageChart, spreadChart } from "./charts.ts";
import type { Frame, NetworkFrame } from "./frames.ts";
import { expectedShares, roundsOf } from "./theory.ts";

const width = 300;
const left = 36;
const right = 10;
const shownMax = 24;

/**
 * The share of peers that have the last message, over time, and what theory expects.
 *
 * @param latencyMs - median time of a packet, one way. Undefined if unknown: the theoretical curve is then omitted
 */
export function Curve({ frame, latencyMs }: { readonly frame: Frame; readonly latencyMs: number | undefined }) {
  const [height, floor, ceiling] = [132, 112, 8];
  const { points, caption } = spreadChart(frame);
  const { last } = frame;
  const y = (share: number) => floor - (floor - ceiling) * share;
  if (last === undefined) {
    return (
      <Figure name="spread" height={height} caption={caption}>
        <ShareGrid y={y} />
      </Figure>
    );
  }
  const theoryMs = latencyMs === undefined ? 0 : roundsOf(last.peers) * latencyMs;
  const endMs = Math.max(theoryMs * 1.1, points.at(-1)?.ms ?? 0, 20);
  const x = (ms: number) => left + ((width - left - right) * Math.min(ms, endMs)) / endMs;
  // Put the label on the side with more space.
  const isLate = theoryMs > 0.6 * endMs;
  const theory = expectedShares(last.peers).map((share, round) => `${x(round * (latencyMs ?? 0))},${y(share)}`);
  const steps = points.map(({ ms, share }) => `H${x(ms).toFixed(1)}V${y(share).toFixed(1)}`);
  const legend = latencyMs === undefined ? "" : " Dashed: what theory expects of gossip.";
  return (
    <Figure name="spread" height={height} caption={caption + legend}>
      <ShareGrid y={y} />
      <text x={left} y={height - 5}>
        0 ms
      </text>
      <text x={width - right} y={height - 5} text-anchor="end">
        {Math.round(endMs)} ms
      </text>
      {latencyMs === undefined ? null : (
        <>
          <line class="rounds" x1={x(theoryMs)} x2={x(theoryMs)} y1={y(0)} y2={y(1)} />
          <text x={x(theoryMs) + (isLate ? -4 : 4)} y={floor - 5} text-anchor={isLate ? "end" : "start"}>
            log₂N + ln N
          </text>
          <polyline class="theory" points={theory.join(" ")} />
        </>
      )}
      <path class="measured" d={`M${x(0)} ${y(0)}${steps.join("")}H${x(frame.at - last.publishedAt).toFixed(1)}`} />
    </Figure>
  );
}

/** The two networks at one moment. */
export interface CoveragesProps {
  readonly ours: NetworkFrame;
  readonly classic: NetworkFrame;
  readonly at: number;
}

/** How many of the expected peers each of the last messages reached, in both networks. */
export function Coverages({ ours, classic, at }: CoveragesProps) {
  const [height, floor, ceiling] = [96, 76, 10];
  const { points, caption } = coverageChart(ours.recent, classic.recent, at);
  const x = (index: number) => left + (index * (width - left - right)) / (shownMax - 1);
  const y = (share: number) => floor - (floor - ceiling) * share;
  const lineOf = (network: keyof Coverage, style: string) => {
    const places = points.map((point, index) => [x(index), y(point[network] / 100)] as const);
    const end = places.at(-1);
    return end === undefined ? null : (
      <g class={style}>
        <polyline points={places.join(" ")} />
        <circle cx={end[0]} cy={end[1]} r="1.5" />
      </g>
    );
  };
  return (
    <Figure name="coverage" height={height} caption={caption}>
      <ShareGrid y={y} />
      {lineOf("classic", "classic")}
      {lineOf("ours", "measured")}
      <text x={left} y={height - 4}>
        recent messages that have finished spreading
      </text>
    </Figure>
  );
}

/** The copies that each of the last messages has cost. */
export function Copies({ frame: { recent, at, counts } }: { readonly frame: Frame }) {
  // A trace does not tell what peers have sent.
  if (counts.messages === undefined) return null;
  const [height, floor, ceiling] = [62, 58, 8];
  const { points, caption } = copiesChart(recent, at);
  const most = Math.max(2, ...points);
  const step = (width - left - right) / shownMax;
  const y = (copies: number) => floor - ((floor - ceiling) * copies) / most;
  return (
    <Figure name="copies" height={height} caption={caption}>
      {points.map((copies, i) => (
        <rect class="cost" key={i} x={left + i * step + 1} width={step - 2} y={y(copies)} height={floor - y(copies)} />
      ))}
      <line class="rounds" x1={left} x2={width - right} y1={y(1)} y2={y(1)} />
      <text x={left - 5} y={y(1) + 4} text-anchor="end">
        1
      </text>
    </Figure>
  );
}

interface FigureProps {
  readonly name: string;
  readonly height: number;
  readonly caption: string;
  readonly children: ComponentChildren;
}

function Figure({ name, height, caption, children }: FigureProps) {
  return (
    <figure class="curve" data-chart={name}>
      <svg viewBox={`0 0 ${width} ${height}`} role="img" aria-label={caption}>
        {children}
      </svg>
      <figcaption>{caption}</figcaption>
    </figure>
  );
}

/** Lines at 0, 50 and 100 %. */
function ShareGrid({ y }: { readonly y: (share: number) => number }) {
  return (
    <>
      {[0, 0.5, 1].map((share) => (
        <g key={share}>
          <line class="grid" x1={left} x2={width - right} y1={y(share)} y2={y(share)} />
          <text x={left - 5} y={y(share) + 4} text-anchor="end">
            {100 * share}%
          </text>
        </g>
      ))}
    </>
  );
}
