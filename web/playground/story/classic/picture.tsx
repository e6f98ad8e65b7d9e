import type { Arrow, Frame } from "./frames.ts";

type Place = readonly [x: number, y: number];

const places: Readonly<Record<string, Place>> = {
  A: [70, 32],
  B: [200, 32],
  C: [330, 32],
  1: [50, 215],
  2: [130, 305],
  3: [270, 305],
  4: [350, 215],
  5: [200, 150],
};
const radius = 19;
/** Arrows run beside their link, so that those of the two directions don't cover each other. */
const arrowOffset = 6;

/** The seeds, the peers, their links, and the texts of one frame. */
export function Picture({ frame: { seeds, peers, arrows } }: { readonly frame: Frame }) {
  const label = arrows.map(({ from, to, outcome }) => `${from} to ${to}: ${outcome}`).join("; ");
  return (
    <svg viewBox="0 0 400 335" role="img" aria-label={`The seeds and the peers. ${label}`}>
      {peers.flatMap(({ name, neighbors }) =>
        neighbors.map((other) => (
          <path key={`${name} ${other.name}`} class="branch" d={`M${places[name]}L${places[other.name]}`} />
        )),
      )}
      {arrows.map((arrow) => (
        <Sent key={`${arrow.from} ${arrow.to}`} {...arrow} />
      ))}
      {seeds.map(({ name }) => (
        <g key={name} class="program" transform={`translate(${places[name]})`}>
          <rect x="-38" y="-17" width="76" height="34" rx="6" />
          <text>Seed {name}</text>
        </g>
      ))}
      {peers.map(({ name, isKilled, messageList }) => (
        <g
          key={name}
          class={isKilled ? "program killed" : messageList.length > 0 ? "program knows" : "program"}
          transform={`translate(${places[name]})`}
        >
          <circle r={radius} />
          <text>{name}</text>
        </g>
      ))}
    </svg>
  );
}

function Sent({ from, to, outcome }: Arrow) {
  const [[x, y], [toX, toY]] = [places[from]!, places[to]!];
  const [start, end] = [radius + 6, Math.hypot(toX - x, toY - y) - radius - 8];
  const degrees = (Math.atan2(toY - y, toX - x) * 180) / Math.PI;
  return (
    <g class={`sent ${outcome}`} transform={`translate(${x} ${y}) rotate(${degrees}) translate(0 ${arrowOffset})`}>
      <path d={`M${start} 0H${end - 8}`} />
      <polygon points={`${end},0 ${end - 11},-5 ${end - 11},5`} />
    </g>
  );
}
