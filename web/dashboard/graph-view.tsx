import { computed, effect } from "@preact/signals";
import { useLayoutEffect, useRef } from "preact/hooks";
import { imageOf } from "../graph/image.ts";
import { legendOf } from "../graph/legend.ts";
import { OverlayGraph } from "../graph/overlay-graph.ts";
import { componentCountOf, isLivingPeer, isTroubled, sparseMax } from "../graph/picture.ts";
import type { PulseHop } from "../graph/pulses.ts";
import { StatusIcon, statusLabels } from "../graph/status-icon.tsx";
import { theme } from "../graph/theme.ts";
import { counted, formatDateTime } from "./format.ts";
import { onHop } from "./hops.ts";
import { saveFile } from "./save-file.ts";
import { network, picture, selected, self, sendsStraight, showNote, tracedMessage } from "./state.ts";

const pieces = computed(() => componentCountOf(picture.value));

/** The hops of the traced message. Empty if none is traced. */
const path = computed((): PulseHop[] => {
  const message = tracedMessage.value;
  return message?.hops.map(({ from, peer: to }) => ({ message: message.id, from, to })) ?? [];
});

/** The live overlay, with its legend, and buttons to zoom and to save it. */
export function GraphView() {
  const place = useRef<HTMLDivElement>(null);
  const graph = useRef<OverlayGraph | null>(null);

  // A layout effect draws the graph before the first paint, together with the page.
  useLayoutEffect(() => {
    const container = place.current!;
    const drawn = new OverlayGraph(container, theme.peek(), (key) => {
      selected.value = key;
    });
    graph.current = drawn;
    const stops = [
      effect(() => drawn.show(picture.value)),
      effect(() => drawn.select(selected.value)),
      effect(() => {
        drawn.theme = theme.value;
      }),
      effect(() => {
        drawn.trace(path.value);
        container.dataset.tracedHops = String(path.value.length);
      }),
      onHop(({ message, from, to }) => {
        drawn.pulse({ message, from, to });
        container.dataset.drawnHops = String(drawn.drawnHops);
      }),
    ];
    return () => {
      for (const stop of stops) stop();
      drawn.close();
      graph.current = null;
    };
  }, []);

  const onKeyDown = (event: KeyboardEvent) => {
    const keys = picture.value.points.map(({ key }) => key);
    const at = keys.indexOf(selected.value ?? "");
    const steps: Readonly<Record<string, number>> = { ArrowRight: 1, ArrowDown: 1, ArrowLeft: -1, ArrowUp: -1 };
    const step = steps[event.key];
    if (step !== undefined && keys.length > 0) {
      const next = at < 0 ? (step > 0 ? 0 : keys.length - 1) : (at + step + keys.length) % keys.length;
      selected.value = keys[next];
    } else if (event.key === "+" || event.key === "=") graph.current?.zoom(1.4);
    else if (event.key === "-") graph.current?.zoom(0.7);
    else if (event.key === "0") graph.current?.showAll();
    else return;
    event.preventDefault();
  };

  const isEmpty = picture.value.points.length === 0;
  return (
    <section class="graph" aria-label="Overlay">
      <div class="picture">
        <div
          class="canvas"
          ref={place}
          role="application"
          // biome-ignore lint/a11y/noNoninteractiveTabindex: the arrow keys go from peer to peer here
          tabIndex={0}
          aria-label={`${caption()} Arrow keys go from peer to peer.`}
          onKeyDown={onKeyDown}
        />
        {isEmpty ? <p class="empty over">There are no peers yet.</p> : null}
        <p class="caption" data-pieces={network.value === undefined ? undefined : pieces.value}>
          {caption()}
        </p>
        <div class="zoom">
          <button type="button" onClick={() => graph.current?.zoom(1.4)} aria-label="Zoom in" title="Zoom in (+)">
            +
          </button>
          <button type="button" onClick={() => graph.current?.zoom(0.7)} aria-label="Zoom out" title="Zoom out (-)">
            −
          </button>
          <button type="button" onClick={() => graph.current?.showAll()} aria-label="Show all" title="Show all (0)">
            ⤢
          </button>
          <button
            type="button"
            disabled={isEmpty}
            onClick={() => saveImage(graph.current!)}
            aria-label="Save as a picture"
            title="Save as a picture (PNG)"
          >
            <svg class="icon" viewBox="0 0 16 16" width="16" height="16" aria-hidden="true">
              <path class="outline" d="M8 2v8M4.500 6.800L8 10.200l3.500-3.400M2.500 13.500h11" />
            </svg>
          </button>
        </div>
      </div>
      <Legend />
    </section>
  );
}

/** Downloads the whole overlay as a PNG file, with the path of the traced message. */
function saveImage({ placed }: OverlayGraph): void {
  const at = Date.now();
  const message = tracedMessage.value;
  const captions = [`${caption()} ${formatDateTime(at)}`];
  if (message !== undefined) captions.push(`Path of “${message.preview}” from ${message.origin}.`);
  const legend = legendOf(picture.value, { sendsStraight: sendsStraight.value, hasPaths: message !== undefined });
  imageOf({ picture: picture.value, placed, path: path.value, captions, legend }).toBlob((file) => {
    if (file === null) showNote("bad", "The browser could not make the picture.");
    else saveFile(file, "hearsay-overlay", at, "png");
  });
}

/** The meaning of all shapes and lines that are in the picture now. */
function Legend() {
  const shown = { sendsStraight: sendsStraight.value, hasPaths: network.value !== undefined };
  const { markers, lines } = legendOf(picture.value, shown);
  const hasMarks = picture.value.points.length > sparseMax;
  return (
    <ul class="legend" aria-label="Legend">
      {markers.map((marker) => (
        <li key={marker} class={hasMarks && isTroubled(marker) ? "marked" : undefined}>
          <StatusIcon status={marker} /> {statusLabels[marker]}
        </li>
      ))}
      {lines.map(([kind, words]) => (
        <li key={kind}>
          <svg class={`line line-${kind}`} viewBox="0 0 22 8" width="22" height="8" aria-hidden="true">
            <path d="M0 4H22" />
          </svg>{" "}
          {words}
        </li>
      ))}
      {sendsStraight.value ? <li>direct fan-out to subscribers</li> : null}
    </ul>
  );
}

function caption(): string {
  const { points, lines, center } = picture.value;
  if (self.value?.kind === "peer" && center !== undefined) return captionOfPeer();
  const peers = points.filter(isLivingPeer).length;
  if (self.value?.kind === "seed") return `This seed, and ${counted(peers, "peer")} registered with it.`;
  const seeds = points.filter(({ role }) => role === "seed").length;
  const links = lines.filter(({ isCut }) => !isCut).length;
  const parts = [counted(peers, "peer"), ...(seeds > 0 ? [counted(seeds, "seed")] : [])];
  const whole = pieces.value < 2 ? "all connected" : `in ${pieces.value} partitions`;
  const isPartitioned = network.value?.isPartitioned === true ? ", partitioned" : "";
  return peers === 0
    ? `${parts.join(", ")}.`
    : `${parts.join(", ")}, ${counted(links, "link")}, ${whole}${isPartitioned}.`;
}

/** The caption for a single peer. It knows only its own links, and not whether the network is connected. */
function captionOfPeer(): string {
  const { points, lines } = picture.value;
  const others = points.length - 1 - lines.length;
  const known = counted(others, "other peer");
  if (lines.length === 0) return `This peer has no links${others === 0 ? "" : `, and knows ${known}`}.`;
  const links = counted(lines.length, "link");
  return others === 0 ? `This peer and its ${links}.` : `This peer, its ${links}, and ${known} that it knows.`;
}
