import type { RefObject } from "preact";
import { type NetworkFrame, percentOf } from "./frames.ts";

/** What is drawn, and on which canvases. */
export interface NetworkPaneProps {
  readonly title: string;
  /** Undefined: nothing is drawn. A second pane then takes no space. */
  readonly network: NetworkFrame | undefined;
  readonly isAlone: boolean;
  readonly links: RefObject<HTMLCanvasElement | null>;
  readonly points: RefObject<HTMLCanvasElement | null>;
  readonly onClick: (event: MouseEvent) => void;
}

/** The picture of a network: two canvases. If two networks are shown, also its title, and how many messages arrived. */
export function NetworkPane({ title, network, isAlone, links, points, onClick }: NetworkPaneProps) {
  return (
    <figure class="half" hidden={network === undefined && !isAlone}>
      {network === undefined || isAlone ? null : (
        <figcaption>
          <b>{title}</b> {reachOf(network)}
        </figcaption>
      )}
      <div class="drawn">
        <canvas ref={links} />
        <canvas
          ref={points}
          class="points"
          role="img"
          aria-label={network === undefined ? "Nothing yet" : `${title}: ${network.counts.up} running peers`}
          onClick={onClick}
        />
      </div>
    </figure>
  );
}

function reachOf({ counts: { arrived, expected } }: NetworkFrame): string {
  if (expected === 0) return "";
  return `${percentOf(arrived, expected)}\u202f% of all messages arrived`;
}
