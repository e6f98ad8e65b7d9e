/** The content of a picture: figures and axes, without colors and positions. */

/** Charts that belong together. */
export interface Picture {
  readonly title: string;
  /** One line about the measurement. */
  readonly subtitle: string;
  /** The publication of the compared figures. */
  readonly source: string | null;
  readonly panels: readonly Panel[];
}

/** A chart. */
export interface Panel {
  readonly title: string;
  readonly x: Axis;
  readonly y: NumberAxis;
  readonly series: readonly Series[];
  /** Limits, drawn as lines across the chart. */
  readonly limits?: readonly Limit[];
}

/** An axis with numbers or names. */
export type Axis = NumberAxis | NameAxis;

/** An axis with numbers. */
export interface NumberAxis {
  /** The title of the axis, with the unit. */
  readonly label: string;
  readonly kind: "linear" | "log";
  /** The smallest value shown. Default: 0, or the smallest value on a logarithmic axis. */
  readonly min?: number;
  /** The largest value shown. Default: the largest value. */
  readonly max?: number;
  /** Whether the values are shares, which are shown as per cent. */
  readonly isShare?: boolean;
}

/** An axis with names, in the order of their first use. */
export interface NameAxis {
  readonly label: string;
  readonly kind: "names";
}

/** Values of one kind. */
export interface Series {
  readonly label: string;
  /** `ours`: measured here. `published`: published by others. `theirs`: another protocol, measured here. */
  readonly whose: "ours" | "published" | "theirs";
  readonly mark: "line" | "bar";
  /** Names or numbers for the x axis, with their values. */
  readonly points: readonly (readonly [x: string | number, y: number])[];
}

/** A value that must not be exceeded. */
export interface Limit {
  readonly label: string;
  readonly at: number;
}
