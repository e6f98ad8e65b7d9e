import { computed, effect } from "@preact/signals";
import { useLayoutEffect, useRef } from "preact/hooks";
import { OverlayGraph } from "../graph/overlay-graph.js";
import { componentCountOf, isEnded, type PointStatus } from "../graph/picture.js";
import { StatusIcon, statusLabels } from "../graph/status-icon.js";
import { theme } from "../graph/theme.js";
import { counted } from "./format.js";
import { onHop } from "./hops.js";
import { messages, network, picture, selected, self, sendsStraight, traced } from "./state.js";

const legend: readonly (PointStatus | "seed")[] = [
  "seed",
  "alive",
  "suspect",
  "killed",
  "dead",
  "frozen",
  "joining",
  "left",
];

const pieces = computed(() => componentCountOf(picture.value));

/** The live overlay, with its legend and zoom buttons. */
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
        const message = messages.value.find(({ id }) => id === traced.value);
        drawn.trace((message?.hops ?? []).map(({ from, peer: to }) => ({ message: message!.id, from, to })));
        container.dataset.tracedHops = String(message?.hops.length ?? 0);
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
        </div>
      </div>
      <Legend />
    </section>
  );
}

/** The meaning of all shapes and lines that are in the picture now. */
function Legend() {
  const { points, lines } = picture.value;
  const there = new Set(points.map(({ role, status }) => (role === "seed" ? "seed" : status)));
  const kinds = new Set(lines.map(({ kind, isCut }) => (isCut ? "cut" : kind)));
  const words = {
    eager: "eager link",
    lazy: sendsStraight.value ? "neighbors" : "lazy link",
    classic: "classic link",
    registered: "registered",
    cut: "cut",
  };
  return (
    <ul class="legend" aria-label="Legend">
      {legend
        .filter((status) => there.has(status))
        .map((status) => (
          <li key={status}>
            <StatusIcon status={status} /> {statusLabels[status]}
          </li>
        ))}
      {(["eager", "lazy", "classic", "registered", "cut"] as const)
        .filter((kind) => kinds.has(kind))
        .map((kind) => (
          <li key={kind}>
            <svg class={`line line-${kind}`} viewBox="0 0 22 8" width="22" height="8" aria-hidden="true">
              <path d="M0 4H22" />
            </svg>{" "}
            {words[kind]}
          </li>
        ))}
      {network.value === undefined ? null : (
        <li>
          <svg class="line line-message" viewBox="0 0 22 8" width="22" height="8" aria-hidden="true">
            <path d="M0 4H22" />
          </svg>{" "}
          path of a message
        </li>
      )}
      {sendsStraight.value ? <li>direct fan-out to subscribers</li> : null}
    </ul>
  );
}

function caption(): string {
  const { points, lines, center } = picture.value;
  if (self.value?.kind === "peer" && center !== undefined) return captionOfPeer();
  const peers = points.filter(({ role, status }) => role === "peer" && !isEnded(status)).length;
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
