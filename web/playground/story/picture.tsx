import type { Status } from "../frames.ts";
import type { Building, Point } from "./buildings.ts";
import type { Geometry } from "./geometry.ts";
import { arrowheadOf, pathOf, pointAlong, pointOf, routeOf } from "./lines.ts";
import { type Copy, isDead, type Playback, type Spread } from "./playback.ts";

/** What the picture shows. */
export interface PictureProps {
  readonly label: string;
  readonly playback: Playback;
  readonly geometry: Geometry;
  /** Only messages published from this time on are shown. */
  readonly fromMs: number;
  /** How many of the latest messages are shown. */
  readonly recentMax: number;
  /** For each peer, the one that it gets messages from. Undefined if no tree is shown. */
  readonly tree: ReadonlyMap<number, number> | undefined;
  readonly showsWaste: boolean;
  readonly showsVerdicts: boolean;
  /** Whether one-way links are arrows. */
  readonly showsDirections: boolean;
  /** Whether the peers that such links leave without news are marked. */
  readonly showsUnreachable: boolean;
  /** When the reader last did something. */
  readonly actMs: number;
  /** The peer that the text names. */
  readonly marked: number | undefined;
  /** The two ends of the line that the text names. */
  readonly line: readonly [number, number] | undefined;
  canClick(number: number): boolean;
  onClick(number: number): void;
}

/** A network at one moment: an SVG drawing of lines and messages, with peers as buttons above it. */
export function Picture(props: PictureProps) {
  const { playback, geometry, fromMs, recentMax, tree, showsWaste, showsVerdicts, marked } = props;
  const { at } = playback;
  const recent = playback.messages
    .filter(({ publishedAt }) => publishedAt >= fromMs && publishedAt <= at)
    .slice(-recentMax);
  const copies = playback.copies.filter(({ sentAt }) => sentAt >= fromMs && sentAt <= at);
  const place = (number: number) => pointOf(geometry, number);
  const lineOf = (from: number, to: number) => pathOf(routeOf(geometry, from, to));
  const peers = playback.peers();
  const oneWay = props.showsDirections ? playback.oneWayLinks() : [];
  const unreachable = props.showsUnreachable ? playback.unreachable() : [];
  // Links across a cut are hidden at once, although their two ends have not noticed the cut yet.
  const links = playback.links().filter(([a, b]) => peers[a - 1]!.side === peers[b - 1]!.side);
  const branches = tree && [...tree].filter(([child]) => !isDead(peers[child - 1]!.status));
  return (
    <section class="network" aria-label={props.label}>
      <svg width={geometry.width} height={geometry.height} aria-hidden="true">
        {geometry.buildings === undefined ? null : (
          <Buildings buildings={geometry.buildings} isCut={peers.some(({ side }) => side !== 0)} />
        )}
        <path class="spare" d={links.map(([a, b]) => lineOf(a, b)).join("")} />
        {branches === undefined ? null : (
          <path class="branch" d={branches.map(([child, teller]) => lineOf(teller, child)).join("")} />
        )}
        {props.line === undefined ? null : <path class="cut" d={lineOf(...props.line)} />}
        {recent.map((spread, index) => (
          <path key={spread.publishedAt} class={`carried news-${index + 1}`} d={carriedBy(spread, at, lineOf)} />
        ))}
        {oneWay.map(([from, to]) => (
          <path
            key={`${from} ${to}`}
            class={unreachable.includes(from) ? "one-way strong" : "one-way"}
            d={lineOf(from, to) + arrowheadOf(geometry, from, to)}
          />
        ))}
        {copies
          .filter(({ arrivesAt }) => arrivesAt > at)
          .map((copy) => (
            <InFlight key={`${copy.from} ${copy.to} ${copy.sentAt}`} copy={copy} at={at} geometry={geometry} />
          ))}
      </svg>
      {peers.map(({ number, status }) => {
        const [x, y] = place(number);
        const knows = recent.map(({ hadAt }) => (hadAt.get(number) ?? Number.POSITIVE_INFINITY) <= at);
        const wasted = showsWaste
          ? copies.filter((copy) => copy.isWasted && copy.to === number && copy.arrivesAt <= at)
          : [];
        const isOpen = props.canClick(number);
        return (
          <button
            type="button"
            key={number}
            class={[
              "peer",
              status === "suspect" && !showsVerdicts ? "" : status,
              ...knows.map((knew, index) => (knew ? `knows-${index + 1}` : "")),
            ].join(" ")}
            aria-disabled={!isOpen}
            tabIndex={isOpen ? 0 : -1}
            data-marked={marked === number}
            data-unreachable={unreachable.includes(number)}
            style={{
              width: `${2 * geometry.radius}px`,
              height: `${2 * geometry.radius}px`,
              fontSize: `${Math.max(11, 0.8 * geometry.radius)}px`,
              transform: `translate(${x - geometry.radius}px, ${y - geometry.radius}px)`,
            }}
            onClick={() => isOpen && props.onClick(number)}
          >
            <span class="unseen">Peer </span>
            {number}
            <span class="unseen">
              {describePeer(status, knows)}
              {unreachable.includes(number) ? ", out of reach" : ""}
            </span>
            {wasted.length === 0 ? null : (
              <span class="waste">
                +{wasted.length}
                <span class="unseen"> wasted copies</span>
              </span>
            )}
          </button>
        );
      })}
      {peers.map(({ number, status }) => {
        const text = showsVerdicts && marked !== number ? verdictOn(playback, number, status, props.actMs) : undefined;
        if (text === undefined && marked !== number) return null;
        return (
          <Note
            key={number}
            geometry={geometry}
            at={place(number)}
            isOutward={tree !== undefined}
            text={text ?? "Click"}
            isCall={text === undefined}
          />
        );
      })}
    </section>
  );
}

/** The two buildings, and the cable between them. A cut cable has a gap. */
function Buildings({ buildings, isCut }: { readonly buildings: readonly Building[]; readonly isCut: boolean }) {
  const cable = buildings.map(({ socket }) => socket);
  const piece = (from: number, to: number) => pathOf([pointAlong(cable, from), pointAlong(cable, to)]);
  return (
    <>
      {buildings.map(({ x, y, width, height, peers }) => (
        <rect key={peers[0]} class="building" x={x} y={y} width={width} height={height} rx="10" />
      ))}
      <path class={isCut ? "cable broken" : "cable"} d={isCut ? piece(0, 0.3) + piece(0.7, 1) : piece(0, 1)} />
    </>
  );
}

function InFlight({ copy, at, geometry }: { readonly copy: Copy; readonly at: number; readonly geometry: Geometry }) {
  const part = (at - copy.sentAt) / (copy.arrivesAt - copy.sentAt);
  const [x, y] = pointAlong(routeOf(geometry, copy.from, copy.to), part);
  return (
    <circle class={copy.isWasted ? "copy wasted" : "copy"} cx={x} cy={y} r={Math.max(4, 0.34 * geometry.radius)} />
  );
}

/** A few words beside a peer. */
function Note(props: {
  readonly geometry: Geometry;
  readonly at: Point;
  /** Whether the note is on the outer side. A tree has its lines inside; a ring has more space there. */
  readonly isOutward: boolean;
  readonly text: string;
  readonly isCall: boolean;
}) {
  const { geometry, at, isOutward, text, isCall } = props;
  const isAbove = at[1] > geometry.height / 2 !== isOutward;
  const halfWidth = 4 + 3.9 * text.length;
  const x = Math.max(halfWidth + 4, Math.min(geometry.width - halfWidth - 4, at[0]));
  const y = at[1] + (isAbove ? -1 : 1) * (geometry.radius + 7);
  const shift = isAbove ? "translate(-50%, -100%)" : "translate(-50%, 0)";
  return (
    <p
      class={isCall ? "note call" : "note"}
      aria-hidden="true"
      style={{ transform: `translate(${x}px, ${y}px) ${shift}` }}
    >
      {text}
    </p>
  );
}

function carriedBy({ tellers, hadAt }: Spread, at: number, lineOf: (from: number, to: number) => string): string {
  return [...tellers]
    .filter(([peer]) => hadAt.get(peer)! <= at)
    .map(([peer, teller]) => lineOf(teller, peer))
    .join("");
}

function describePeer(status: Status, knows: readonly boolean[]): string {
  if (isDead(status)) return ", dead";
  if (knows.length === 0) return "";
  const [first, second] = knows;
  if (second === undefined) return first ? ", has the news" : ", has not heard yet";
  return first && second
    ? ", has both pieces of news"
    : first || second
      ? ", has one piece of news"
      : ", has not heard yet";
}

/** What other peers have said about this one since the last act. */
function verdictOn(playback: Playback, number: number, status: Status, sinceMs: number): string | undefined {
  const [doubted, cleared, dead] = (["doubted", "cleared", "dead"] as const).map((is) =>
    playback.countVerdicts(number, is, sinceMs),
  ) as [number, number, number];
  const others = playback.peers().filter((peer) => peer.number !== number && !isDead(peer.status)).length;
  if (dead > 0) return `${dead} of ${others} say: dead`;
  if (doubted > 0) return `${doubted} of ${others} say: maybe dead`;
  if (status === "killed") return "killed";
  return cleared > 0 ? "“I am alive”" : undefined;
}
