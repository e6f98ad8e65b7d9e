/**
 * What the sidebar's charts show. Each function makes the points of one chart, and then its caption from those points,
 * so that the two can't disagree. `curve.tsx` draws them.
 */
import { hasArrived, type MessageSpread, type NetworkFrame, percentOf } from "./frames.ts";

/** The points of a chart, and the words below it. */
export interface Chart<Point> {
  readonly points: readonly Point[];
  readonly caption: string;
}

/** The share of peers, from 0 to 1, that had the last message this long after it was published. */
export interface Arrival {
  readonly ms: number;
  readonly share: number;
}

/** How the last message has spread. */
export function spreadChart({ last, reachedMs }: Pick<NetworkFrame, "last" | "reachedMs">): Chart<Arrival> {
  if (last === undefined) return { points: [], caption: "No message has been published yet." };
  const { by, peers, lastHop, reachedDirectly, hasLatecomers } = last;
  const points = reachedMs.map((ms, index) => ({ ms, share: (index + 1) / peers }));
  const receivers = points.length - 1;
  const lasting =
    receivers > 0 ? `, after ${Math.round(points.at(-1)!.ms)} ms and ${lastHop} ${lastHop === 1 ? "hop" : "hops"}` : "";
  const sentences = [`${points.length} of ${peers} peers got the message of peer ${by}${lasting}.`];
  if (reachedDirectly > 0) {
    sentences.push(`It came directly to ${reachedDirectly === receivers ? "each" : reachedDirectly} of them.`);
  }
  if (hasLatecomers) sentences.push("Newer peers don't count.");
  return { points, caption: sentences.join(" ") };
}

/** The share of peers that one message has reached in each network, in percent. */
export interface Coverage {
  readonly ours: number;
  readonly classic: number;
}

/**
 * How far the last messages have come in the two networks, which publish the same ones. The chart ends before the
 * first message that is still on its way, because that would look like a loss.
 */
export function coverageChart(
  ours: readonly MessageSpread[],
  classic: readonly MessageSpread[],
  at: number,
): Chart<Coverage> {
  const points: Coverage[] = [];
  for (const [index, one] of ours.entries()) {
    const other = classic[index];
    if (other === undefined || !hasArrived(one, at) || !hasArrived(other, at)) break;
    points.push({ ours: percentOf(one.reached, one.peers), classic: percentOf(other.reached, other.peers) });
  }
  const latest = points.at(-1);
  const caption =
    latest === undefined
      ? "No message has finished spreading yet."
      : `The latest reached ${latest.ours}\u202f% of the peers with Hearsay (solid line), and ${latest.classic}\u202f% in the classic network (dashed).`;
  return { points, caption };
}

/** How often each of the last messages was sent, for each peer that it reached. 1 is the minimum: a perfect tree. */
export function copiesChart(recent: readonly MessageSpread[], at: number): Chart<number> {
  const points = recent
    .filter((one) => one.sent > 0 && one.reached > 1 && hasArrived(one, at))
    .map(({ sent, reached }) => sent / (reached - 1));
  const latest = points.length === 0 ? "" : `: ${points.at(-1)!.toFixed(2)} in the last bar`;
  return {
    points,
    caption: `Copies for each peer reached${latest}. Each message that has arrived has a bar. The least possible is 1.`,
  };
}
