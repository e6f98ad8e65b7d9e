import { type Flight, type Moment, peerCount } from "./live-network.ts";

type Place = readonly [x: number, y: number];

const [width, height] = [440, 372];

/** The seeds stand in a row, and the peers in a ring below them. */
function placeOf(name: string): Place {
  if (/[A-C]/.test(name)) return [width / 2 + 146 * ("ABC".indexOf(name) - 1), 26];
  const angle = (2 * Math.PI * (Number(name) - 1.5)) / peerCount;
  return [width / 2 + 196 * Math.sin(angle), 222 - 130 * Math.cos(angle)];
}

/** What the picture shows. */
export interface PictureProps {
  readonly moment: Moment;
  /** Whether texts are drawn on their way. Otherwise nothing moves, and only colors change. */
  readonly showsFlights: boolean;
  onSelect(name: string): void;
}

/** The seeds with their lists, the links, the latest message's path, and the peers as buttons. */
export function Picture({ moment: { seeds, peers, flights, tellers }, showsFlights, onSelect }: PictureProps) {
  const isKilled = (name: string) => peers.some((peer) => peer.name === name && peer.isKilled);
  const links = peers.flatMap(({ name, neighbors }) => neighbors.map((other) => [name, other.name] as const));
  const linesOf = (pairs: readonly (readonly [string, string])[]) =>
    pairs.map(([from, to]) => `M${placeOf(from)}L${placeOf(to)}`).join("");
  const lists = seeds.map(({ name, list }) => `Seed ${name} lists ${list.toSorted().join(", ") || "no peer"}.`);
  return (
    <div class="picture">
      <svg viewBox={`0 0 ${width} ${height}`} role="img" aria-label={lists.join(" ")}>
        <path class="link" d={linesOf(links.filter(([, to]) => !isKilled(to)))} />
        <path class="link silent" d={linesOf(links.filter(([, to]) => isKilled(to)))} />
        <path class="carried" d={linesOf([...tellers].filter(([, teller]) => !isKilled(teller)))} />
        {showsFlights ? flights.map((flight) => <Text {...flight} />) : null}
        {seeds.map(({ name, list }) => (
          <g key={name} class="seed" transform={`translate(${placeOf(name)})`}>
            <rect x="-62" y="-24" width="124" height="48" rx="10" />
            <text y="-4">Seed {name}</text>
            <text y="14" class="list">
              {list.toSorted().map((peer) => (
                <tspan key={peer} class={isKilled(peer) ? "stale" : ""}>{` ${peer}`}</tspan>
              ))}
            </text>
          </g>
        ))}
      </svg>
      {peers.map(({ name, isKilled }) => {
        const [x, y] = placeOf(name);
        const label = `${isKilled ? "Restart" : "Kill"} peer ${name}`;
        return (
          <button
            type="button"
            key={name}
            class={isKilled ? "peer killed" : tellers.has(name) ? "peer knows" : "peer"}
            style={{ left: `${(100 * x) / width}%`, top: `${(100 * y) / height}%` }}
            title={label}
            aria-label={label}
            onClick={() => onSelect(name)}
          >
            {name}
          </button>
        );
      })}
    </div>
  );
}

/** A text on its way. The first copy of a message draws its path behind it. */
function Text({ from, to, kind, progress }: Flight) {
  const [[fromX, fromY], [toX, toY]] = [placeOf(from), placeOf(to)];
  const [x, y] = [fromX + progress * (toX - fromX), fromY + progress * (toY - fromY)];
  return (
    <>
      {kind === "gossip" ? <path class="carried" d={`M${fromX} ${fromY}L${x} ${y}`} /> : null}
      <circle class={`flight ${kind}`} cx={x} cy={y} r={kind === "duplicate" ? 3 : 6} />
    </>
  );
}
