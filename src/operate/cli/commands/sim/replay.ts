/** `hearsay sim replay`: prints a trace, or shows it step by step. */

import { createLogUpdate } from "log-update";
import {
  isWanted,
  lineText,
  type MessageName,
  type TraceFilter,
  TraceNames,
} from "../../../../sim/trace/trace-filter.ts";
import { exitFine } from "../../exit-codes.ts";
import { durationValue } from "../../options/values.ts";
import { type Colors, createColors } from "../../terminal/colors.ts";
import { type OutputOptions, wantsColor } from "../../terminal/output.ts";
import { type ShutdownSignal, takeTerminal } from "../../terminal/shutdown-signal.ts";
import { cut, Keyboard } from "../../terminal/terminal.ts";
import { Stepper } from "./stepper.ts";
import { readTrace } from "./trace-file.ts";

/** The options of `hearsay sim replay`. Times are virtual milliseconds. */
export interface ReplayOptions extends OutputOptions {
  readonly peer?: readonly number[];
  readonly from?: number;
  readonly to?: number;
  readonly kind?: readonly string[];
  readonly message?: MessageName;
  /** False after `--no-keys`. */
  readonly keys?: boolean;
}

/** Lines between two checks for a request to stop. */
const yieldEveryLines = 1_000;
/** Rows that are reserved below the trace, for the position and the keys. */
const footRows = 3;
const timeValue = durationValue(0, 365 * 86_400_000);

/** Prints a trace, or shows it step by step in a terminal. Resolves with the exit code. */
export async function runReplay(path: string, options: ReplayOptions): Promise<number> {
  const { output, shutdown } = takeTerminal(options);
  const { peer: peers, from: fromMs, to: toMs, kind: kinds, message } = options;
  const wanted: TraceFilter = { peers, fromMs, toMs, kinds, message };
  const isShown = process.stdout.isTTY && process.stdin.isTTY && !output.json && options.keys !== false;
  if (isShown) return new TraceViewer(path, wanted, options, shutdown).run();
  const names = new TraceNames();
  let read = 0;
  for (const { line } of readTrace(path)) {
    names.note(line);
    if (++read % yieldEveryLines === 0) {
      await output.waitForDrain();
      await new Promise((resolve) => setImmediate(resolve));
    }
    if (shutdown.isRequested || line.at > (toMs ?? Number.POSITIVE_INFINITY)) break;
    if (!isWanted(line, wanted, names)) continue;
    output.line(lineText(line, names));
    output.jsonLine(line);
  }
  return exitFine;
}

/** Shows a trace in a terminal. The current line is at the bottom, earlier lines are above it. */
class TraceViewer {
  readonly #stepper: Stepper;
  readonly #shutdown: ShutdownSignal;
  readonly #screen = createLogUpdate(process.stdout);
  readonly #keyboard = new Keyboard((key) => this.#key(key));
  readonly #colors: Colors;
  /** What the user has typed so far after `g`. Undefined while the viewer does not ask for a time. */
  #typed: string | undefined;
  #notice = "";
  #failure: unknown;

  constructor(path: string, wanted: TraceFilter, options: ReplayOptions, shutdown: ShutdownSignal) {
    this.#stepper = new Stepper(path, wanted);
    this.#shutdown = shutdown;
    this.#colors = createColors(wantsColor(process.stdout, options));
    shutdown.onForcedExit = () => this.#keyboard.close();
  }

  async run(): Promise<number> {
    this.#stepper.forward();
    this.#keyboard.open();
    const redraw = () => this.#draw();
    process.stdout.on("resize", redraw);
    try {
      this.#draw();
      await this.#shutdown.requested;
    } finally {
      process.stdout.off("resize", redraw);
      this.#keyboard.close();
      this.#screen.done();
    }
    if (this.#failure !== undefined) throw this.#failure;
    return exitFine;
  }

  #key(key: string): void {
    try {
      this.#do(key);
    } catch (error) {
      // The stepper throws when it reaches an invalid line of the file.
      this.#failure = error;
      this.#shutdown.request();
    }
  }

  #do(key: string): void {
    this.#notice = "";
    if (key === "ctrl-c" || (key === "q" && this.#typed === undefined)) {
      this.#shutdown.request();
      return;
    }
    if (this.#typed !== undefined) this.#type(key);
    else if (key === "n" || key === "\r" || key === "\n" || key === "j") this.#stepper.forward();
    else if (key === "p" || key === "k") this.#stepper.back();
    else if (key === " ") this.#stepper.forward(this.#rows());
    else if (key === "b") this.#stepper.back(this.#rows());
    else if (key === "g") this.#typed = "";
    this.#draw();
  }

  #type(key: string): void {
    const typed = this.#typed!;
    if (key === "\u007f" || key === "\b") this.#typed = typed.slice(0, -1);
    else if (key !== "\r" && key !== "\n")
      this.#typed = /^[\d.a-z]$/.test(key) && typed.length < 12 ? typed + key : typed;
    else {
      this.#typed = undefined;
      try {
        // A bare number means seconds, like the times of the lines.
        if (typed !== "") this.#stepper.toTime(timeValue(/^[\d.]+$/.test(typed) ? `${typed}s` : typed));
      } catch {
        this.#notice = `not a time: ${typed}`;
      }
    }
  }

  #rows(): number {
    return Math.max(1, (process.stdout.rows || 24) - footRows - 1);
  }

  #draw(): void {
    const columns = (process.stdout.columns || 80) - 1;
    const { names } = this.#stepper;
    const lines = this.#stepper.view(this.#rows()).map((line) => cut(lineText(line, names), columns));
    const last = lines.length - 1;
    if (last >= 0) lines[last] = this.#colors.inverse(lines[last]!);
    else lines.push("no line matches the options");
    const place = `line ${this.#stepper.number}${this.#stepper.isAtEnd ? ", the last" : ""}`;
    const keys = "n next  p back  space, b a page  g a time  q end";
    const asked = this.#typed === undefined ? keys : `to which second? ${this.#typed}▏`;
    this.#screen([...lines, "", cut(this.#notice || `${place}   ${asked}`, columns)].join("\n"));
  }
}
