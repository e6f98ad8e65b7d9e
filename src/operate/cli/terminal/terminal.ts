/** Formats text for the columns of a terminal, and reads single keys. */

import { emitKeypressEvents, type Key } from "node:readline";
import stringWidth from "string-width";
import type { LivenessAnswer } from "../../http/schemas.ts";

const graphemes = new Intl.Segmenter("en", { granularity: "grapheme" });
/**
 * Characters that move the cursor, break a line or change its direction. The zero-width joiner and non-joiner are
 * exempt, because Persian and emoji need them.
 */
const controls = /(?![\u200c\u200d])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

/** The size of a terminal, in character cells. */
export interface Size {
  readonly columns: number;
  readonly rows: number;
}

/**
 * Cuts a string to at most `columns`, with an ellipsis. Replaces control characters. `cli-truncate` measures some
 * scripts, such as Devanagari, differently from our `string-width`, and then exceeds the limit.
 */
export function cut(text: string, columns: number): string {
  const clean = text.replace(controls, "\ufffd");
  if (stringWidth(clean) <= columns) return clean;
  if (columns <= 0) return "";
  let result = "";
  let width = 0;
  for (const { segment } of graphemes.segment(clean)) {
    width += stringWidth(segment);
    if (width > columns - 1) break;
    result += segment;
  }
  return `${result}…`;
}

/** Cuts or pads a string to exactly `columns`. */
export function column(text: string, columns: number, align: "left" | "right" = "left"): string {
  const fitting = cut(text, columns);
  const space = " ".repeat(Math.max(0, columns - stringWidth(fitting)));
  return align === "left" ? fitting + space : space + fitting;
}

/** A part of a line, with or without a color. */
export type Piece = string | readonly [text: string, style: (text: string) => string];

/** Joins pieces to one line, and cuts it to `columns`. Colors are added after the cut, because they need no columns. */
export function line(pieces: readonly Piece[], columns: number): string {
  let left = columns;
  let result = "";
  for (const [index, piece] of pieces.entries()) {
    const [text, style] = typeof piece === "string" ? [piece, (same: string) => same] : piece;
    const rest = pieces.slice(index + 1).some((later) => later[0] !== "");
    // Shows the ellipsis also if the line is cut between two pieces.
    const fitting = rest && stringWidth(text) === left ? cut(`${text}…`, left) : cut(text, left);
    if (fitting !== "") result += style(fitting);
    left -= stringWidth(fitting);
    if (left <= 0) break;
  }
  return result;
}

/** A duration such as `5s`, `1m05s` or `2h07m`. `secondsUnit` is the suffix for durations below a minute. */
export function durationText(ms: number, secondsUnit = "s"): string {
  // The time may come from another process, and a duration throws for one that it can't hold.
  const whole = Temporal.Duration.from({
    milliseconds: ms > 0 ? Math.min(Math.floor(ms), Number.MAX_SAFE_INTEGER) : 0,
  });
  const { hours, minutes, seconds } = whole.round({ largestUnit: "hours" });
  const padded = (count: number): string => String(count).padStart(2, "0");
  if (hours > 0) return `${hours}h${padded(minutes)}m`;
  return minutes > 0 ? `${minutes}m${padded(seconds)}s` : `${seconds}${secondsUnit}`;
}

/** The column LIVENESS of a peer in a local network. */
export function livenessText(liveness: LivenessAnswer): string {
  switch (liveness.type) {
    case "ok":
      return `ok ${liveness.roundTripMs} ms`;
    case "silent":
      return `silent ${liveness.silences}/3`;
    case "dead":
      return liveness.of === null ? "dead" : `dead ${liveness.by}/${liveness.of}`;
    default:
      return liveness.type === "untested" ? "-" : liveness.type;
  }
}

/** The name of a pressed key, as {@link Keyboard} passes it on. Undefined for all special keys but the arrows. */
export function keyName(text: string | undefined, { name = "", ctrl, meta }: Key): string | undefined {
  if (ctrl && (name === "c" || name === "d")) return "ctrl-c";
  if (ctrl || meta) return undefined;
  return ["up", "down", "left", "right"].includes(name) ? name : text?.toLowerCase();
}

/** Reads single keys while open. Does nothing if standard input is not a terminal. */
export class Keyboard {
  readonly #onKey: (key: string) => void;
  readonly #listener = (text: string | undefined, key: Key) => {
    const name = keyName(text, key);
    if (name !== undefined) this.#onKey(name);
  };
  /** Restores raw mode after Ctrl-Z and `fg`, because the shell has reset the terminal to line mode. */
  readonly #resumed = () => process.stdin.setRawMode(true);
  #open = false;

  /**
   * @param onKey - gets one character in lower case; `up`, `down`, `left` or `right` for an arrow; or `ctrl-c` for
   *   Ctrl-C and Ctrl-D, which send no signal in raw mode
   */
  constructor(onKey: (key: string) => void) {
    this.#onKey = onKey;
  }

  /** Starts to read keys. Returns false if standard input is not a terminal. */
  open(): boolean {
    if (!process.stdin.isTTY) return false;
    this.#open = true;
    process.stdin.setRawMode(true);
    emitKeypressEvents(process.stdin);
    process.stdin.on("keypress", this.#listener);
    process.stdin.on("error", () => {
      // The terminal was closed. SIGHUP ends the command.
    });
    process.stdin.resume();
    process.on("SIGCONT", this.#resumed);
    return true;
  }

  /** Resets the terminal to line mode. May be called more than once. */
  close(): void {
    if (!this.#open) return;
    this.#open = false;
    process.stdin.off("keypress", this.#listener);
    process.off("SIGCONT", this.#resumed);
    process.stdin.setRawMode(false);
    process.stdin.pause();
  }
}
