/** The shapes of `markers.ts` as SVG icons, for legends and tables. */
import type { JSX } from "preact";
import type { Marker } from "./markers.ts";

/** The name of each status on the page. */
export const statusLabels: Readonly<Record<Marker, string>> = {
  joining: "joining",
  alive: "alive",
  suspect: "suspected",
  unreachable: "unreachable",
  frozen: "frozen",
  killed: "killed, unnoticed",
  dead: "dead",
  left: "left",
  slow: "slow",
  seed: "seed",
};

const drawings: Readonly<Record<Marker, JSX.Element>> = {
  alive: <circle cx="8" cy="8" r="6.5" />,
  suspect: (
    <>
      <circle cx="8" cy="8" r="5.7" class="outline" />
      <circle cx="8" cy="8" r="2.4" />
    </>
  ),
  unreachable: (
    <>
      <circle cx="8" cy="8" r="6" class="outline" />
      <path d="M12 4l-8 8" class="outline" />
    </>
  ),
  frozen: <path d="M2.800 2H7v12H2.800ZM9 2h4.200v12H9Z" />,
  killed: (
    <>
      <circle cx="8" cy="8" r="6.2" class="outline thin" />
      <path d="M5 5l6 6M11 5l-6 6" class="outline" />
    </>
  ),
  dead: <path d="M3 3l10 10M13 3L3 13" class="outline thick" />,
  left: <circle cx="8" cy="8" r="5.7" class="outline" />,
  joining: <path d="M8 13.500L1.500 3.500h13Z" />,
  slow: <path d="M8 .8L15.200 8L8 15.200L.8 8Z" />,
  seed: <path d="M2 2h12v12H2Z" />,
};

/** The icon of a status. Put its name beside it: screen readers skip the icon. */
export function StatusIcon({ status }: { readonly status: Marker }) {
  return (
    <svg class={`icon status-${status}`} viewBox="0 0 16 16" width="14" height="14" aria-hidden="true">
      {drawings[status]}
    </svg>
  );
}
