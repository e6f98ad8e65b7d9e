/** A live view that has the terminal to itself. */

import { createLogUpdate } from "log-update";
import { type Colors, createColors } from "./colors.ts";
import { type OutputOptions, wantsColor } from "./output.ts";
import type { ShutdownSignal } from "./shutdown-signal.ts";
import type { Size } from "./terminal.ts";
import { Keyboard } from "./terminal.ts";

/** Makes the lines of a view, for a terminal of this size. */
export type Render = (size: Size, colors: Colors) => string[];

/**
 * Joins the lines of a view. `log-update` rewrites only the lines that have changed, and leaves the cursor one row too
 * high if the last of them is empty. So an empty line gets a space.
 */
export function frameOf(lines: readonly string[]): string {
  return lines.map((line) => line || " ").join("\n");
}

/** Controls the terminal until it is closed, or the process ends. `q` and Ctrl-C ask the command to end. */
export class Screen {
  /** False if standard input is not a terminal. */
  readonly hasKeys: boolean;
  readonly #draw = createLogUpdate(process.stdout, { showCursor: true });
  readonly #keyboard: Keyboard;
  readonly #colors: Colors;
  readonly #render: Render;
  readonly #restore = () => this.close();
  readonly #resized = () => this.#startOver();
  #isOpen = true;

  /** @param onKey - gets all other keys: see {@link Keyboard} */
  constructor(
    options: OutputOptions,
    shutdown: ShutdownSignal,
    render: Render,
    onKey: (key: string) => void = () => {},
  ) {
    this.#colors = createColors(wantsColor(process.stdout, options));
    this.#render = render;
    this.#keyboard = new Keyboard((key) => (key === "q" || key === "ctrl-c" ? shutdown.request() : onKey(key)));
    process.on("exit", this.#restore);
    shutdown.onForcedExit = this.#restore;
    process.stdout.write("\u001b[?25l");
    process.stdout.on("resize", this.#resized);
    this.hasKeys = this.#keyboard.open();
  }

  redraw(): void {
    if (!this.#isOpen) return;
    const { columns, rows } = process.stdout;
    this.#draw(frameOf(this.#render({ columns: columns || 80, rows: rows || 24 }, this.#colors)));
  }

  /** Gives the terminal back. The last view stays. */
  close(): void {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    process.off("exit", this.#restore);
    process.stdout.off("resize", this.#resized);
    this.#keyboard.close();
    this.#draw.done();
    process.stdout.write("\u001b[?25h");
  }

  /**
   * Clears the whole screen after a resize. The terminal has rewrapped the old lines, so they can't be erased by count.
   */
  #startOver(): void {
    this.#draw.clear();
    process.stdout.write("\u001b[2J\u001b[H");
    this.redraw();
  }
}
