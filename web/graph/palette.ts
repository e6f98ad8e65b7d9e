/**
 * Colours of the drawings. The statuses have those of Okabe and Ito (https://jfly.uni-koeln.de/color/), which
 * colour-blind people can tell apart.
 */
import type { Line, PointStatus } from "./picture.ts";

/** The statuses of peers that have a colour. Only the simulator knows `slow`. */
export type MarkerStatus = PointStatus | "slow";

/** The theme of the page. */
export type Theme = "dark" | "light";

/** The colours of a theme. */
export interface Palette {
  readonly ground: string;
  readonly ink: string;
  readonly faintInk: string;
  readonly status: Readonly<Record<MarkerStatus, string>>;
  readonly seed: string;
  readonly line: Readonly<Record<Line["kind"] | "cut", string>>;
  readonly pulse: string;
  /** Messages on their way in the simulator, by the index of their kind. */
  readonly flight: readonly string[];
}

/** The colours of both themes. */
export const palettes: Readonly<Record<Theme, Palette>> = {
  dark: {
    ground: "#10151c",
    ink: "#e8edf3",
    faintInk: "#9aa7b6",
    status: {
      joining: "#cc79a7",
      alive: "#2fb98f",
      suspect: "#f0b429",
      frozen: "#56b4e9",
      unreachable: "#f0743e",
      killed: "#f0743e",
      dead: "#f0743e",
      left: "#8a97a6",
      slow: "#56b4e9",
    },
    seed: "#e8edf3",
    line: { eager: "#7fa7c9", lazy: "#3a495a", classic: "#8d7aa8", registered: "#3f4f61", cut: "#f0743e" },
    pulse: "#f0e442",
    flight: ["#f0e442", "#cc79a7", "#56b4e9", "#8a97a6"],
  },
  light: {
    ground: "#f7f9fb",
    ink: "#17202b",
    faintInk: "#566373",
    status: {
      joining: "#b3568a",
      alive: "#009e73",
      suspect: "#c77f00",
      frozen: "#2b8fc9",
      unreachable: "#d55e00",
      killed: "#d55e00",
      dead: "#d55e00",
      left: "#7a8796",
      slow: "#2b8fc9",
    },
    seed: "#17202b",
    line: { eager: "#5d8fb8", lazy: "#c9d3dd", classic: "#9a83b8", registered: "#c3ced9", cut: "#d55e00" },
    pulse: "#0072b2",
    flight: ["#0072b2", "#b3568a", "#2b8fc9", "#7a8796"],
  },
};
