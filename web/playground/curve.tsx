import { type Frame, hasArrived, type MessageSpread, type NetworkFrame } from "./frames.ts";
import { expectedShares, roundsOf } from "./theory.ts";

const width = 300;
const height = 132;
const left = 36;
const bottom = 20;
const top = 8;
const right = 10;
const shownMax = 24;

/**
 * The share of peers that have the last message, over time, and what theory expects.
 *
 * @param latencyMs - median time of a packet, one way. Undefined if unknown: the theoretical curve is then omitted
 */
export function Curve({ frame, latencyMs }: { readonly frame: Frame; readonly latencyMs: number | undefined }) {
  const { last, hadMs } = frame;
  if (last === undefined) return <p class="empty">No message has been published yet.</p>;
  const reached = [...hadMs].filter((ms) => ms >= 0).sort((a, b) => a - b);
  const theoryMs = latencyMs === undefined ? 0 : roundsOf(last.peers) * latencyMs;
  const endMs = Math.max(theoryMs * 1.1, reached.at(-1) ?? 0, 20);
  const x = (ms: number) => left + ((width - left - right) * Math.min(ms, endMs)) / endMs;
  const y = (share: number) => height - bottom - (height - bottom - top) * Math.min(1, share);
  // Put the label on the side with more space.
  const isLate = theoryMs > 0.6 * endMs;
  const shares = expectedShares(last.peers);
  const theory = shares.map((share, round) => `${x(round * (latencyMs ?? 0))},${y(share)}`).join(" ");
  return (
    <figure class="curve">
      <svg viewBox={`0 0 ${width} ${height}`} role="img" aria-label={describeSpread(last, reached)}>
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
            <text x={x(theoryMs) + (isLate ? -4 : 4)} y={height - bottom - 5} text-anchor={isLate ? "end" : "start"}>
              log₂N + ln N
            </text>
            <polyline class="theory" points={theory} />
          </>
        )}
        <path class="measured" d={stepsOf(reached, last, frame.at - last.publishedAt, x, y)} />
      </svg>
      <figcaption>
        {describeSpread(last, reached)}
        {last.isDirect ? ". It was sent directly to each peer" : ""}
        {latencyMs === undefined ? "" : ". Dashed: what theory expects of gossip"}
      </figcaption>
    </figure>
  );
}

function stepsOf(
  reached: readonly number[],
  { peers }: MessageSpread,
  sinceMs: number,
  x: (ms: number) => number,
  y: (share: number) => number,
): string {
  let path = `M${x(0)} ${y(0)}`;
  for (const [index, ms] of reached.entries()) path += `H${x(ms).toFixed(1)}V${y((index + 1) / peers).toFixed(1)}`;
  return `${path}H${x(sinceMs).toFixed(1)}`;
}

function describeSpread(last: MessageSpread, reached: readonly number[]): string {
  const lasting =
    reached.length > 1
      ? `, after ${Math.round(reached.at(-1)!)} ms and ${last.lastHop} ${last.lastHop === 1 ? "hop" : "hops"}`
      : "";
  return `${Math.min(last.reached, last.peers)} of ${last.peers} peers have the message of peer ${last.by}${lasting}`;
}

/** How many of the expected peers each of the last messages reached, in both networks. */
export function Coverages({ ours, classic }: { readonly ours: NetworkFrame; readonly classic: NetworkFrame }) {
  const height = 96;
  const [floor, ceiling] = [height - 20, 10];
  const step = (width - left - right) / (shownMax - 1);
  const y = (share: number) => floor - (floor - ceiling) * share;
  const pathOf = ({ recent }: NetworkFrame) =>
    recent
      .slice(-shownMax)
      .map((one, i) => `${i === 0 ? "M" : "L"}${(left + i * step).toFixed(1)} ${y(shareOf(one)).toFixed(1)}`)
      .join("");
  const description = `The last message but one reached ${percentOf(ours)} of the peers of Hearsay, and ${percentOf(classic)} in the classic network`;
  return (
    <figure class="curve">
      <svg viewBox={`0 0 ${width} ${height}`} role="img" aria-label={description}>
        <ShareGrid y={y} />
        <path class="classic" d={pathOf(classic)} />
        <path class="measured" d={pathOf(ours)} />
        <text x={left} y={height - 4}>
          the last {shownMax} messages
        </text>
      </svg>
      <figcaption>
        Peers reached: <span data-coverage="ours">{percentOf(ours)}</span> with Hearsay (solid line),{" "}
        <span data-coverage="classic">{percentOf(classic)}</span> in the classic network (dashed)
      </figcaption>
    </figure>
  );
}

function shareOf({ reached, peers }: MessageSpread): number {
  return Math.min(1, reached / Math.max(1, peers));
}

/** The share of peers that the second-to-last message reached: the last one may still be on its way. */
function percentOf({ recent }: NetworkFrame): string {
  const one = recent.at(-2) ?? recent.at(-1);
  return one === undefined ? "–" : `${Math.round(100 * shareOf(one))}\u202f%`;
}

/** How often each of the last messages was sent, for each peer that it reached. 1 is the minimum: a perfect tree. */
export function Copies({ frame: { recent, at } }: { readonly frame: Frame }) {
  const known = recent.filter((one) => one.sent > 0 && one.reached > 1 && hasArrived(one, at));
  if (known.length === 0) return null;
  const costs = known.map(({ sent, reached }) => sent / (reached - 1));
  const most = Math.max(2, ...costs);
  const step = (width - left - right) / 24;
  const y = (cost: number) => 58 - (50 * cost) / most;
  return (
    <figure class="curve">
      <svg
        viewBox={`0 0 ${width} 62`}
        role="img"
        aria-label={`The last message: ${costs.at(-1)!.toFixed(2)} copies for each peer`}
      >
        {costs.map((cost, i) => (
          <rect
            class="cost"
            key={known[i]!.publishedAt}
            x={left + i * step + 1}
            width={step - 2}
            y={y(cost)}
            height={58 - y(cost)}
          />
        ))}
        <line class="rounds" x1={left} x2={width - right} y1={y(1)} y2={y(1)} />
        <text x={left - 5} y={y(1) + 4} text-anchor="end">
          1
        </text>
      </svg>
      <figcaption>
        Copies for each peer reached: {costs.at(-1)!.toFixed(2)}. One bar for each message that has arrived. The least
        possible is 1
      </figcaption>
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
