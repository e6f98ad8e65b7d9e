/**
 * The paths between programs that run in one process. Each path can be cut and repaired, to simulate network failures.
 *
 * Nothing gets through a cut path, in either direction, and neither side is notified, as with a pulled cable: sent
 * bytes wait, dials get no answer, and ends and resets are not seen. When the path is repaired, all of this continues.
 *
 * A program is identified by the port that it listens on. Dialers report which port a connection comes from.
 */
import type { Wiretap } from "./wiretap.ts";

/** Paths that can be cut. Drivers with the same object are on the same network. */
export class Wires {
  /** Observes the classic texts on these paths. */
  tap: Wiretap | undefined;
  readonly #listeners = new Map<number, () => void>();
  /** Listening port of the dialer, by the ports of its connection. Connections to different programs can share a port. */
  readonly #dialers = new Map<number, number>();
  #isCut: ((a: number, b: number) => boolean) | undefined;

  /** Sets which paths are cut from now on; undefined for none. The order of the two ports must not matter. */
  change(isCut: ((a: number, b: number) => boolean) | undefined): void {
    this.#isCut = isCut;
    for (const onChange of this.#listeners.values()) onChange();
  }

  isCut(a: number, b: number | undefined): boolean {
    return b !== undefined && this.#isCut?.(a, b) === true;
  }

  /** Adds a program that listens on `port`. `onChange` is called when paths have changed. */
  attach(port: number, onChange: () => void): void {
    this.#listeners.set(port, onChange);
  }

  detach(port: number): void {
    this.#listeners.delete(port);
  }

  /** The program that listens on `port` has dialed the one on `to`. Its connection comes from the port `from`. */
  dialed(from: number, port: number, to: number): void {
    if (this.#listeners.has(to)) this.#dialers.set(keyOf(from, to), port);
    if (this.#isCut === undefined) return;
    for (const end of [port, to]) this.#listeners.get(end)?.();
  }

  /** The program on `to` has closed the connection that came from the port `from`. */
  hungUp(from: number, to: number): void {
    this.#dialers.delete(keyOf(from, to));
  }

  /** Listening port of the program whose connection comes from the port `from`; undefined if it is not attached. */
  dialerAt(from: number, to: number): number | undefined {
    return this.#dialers.get(keyOf(from, to));
  }
}

function keyOf(from: number, to: number): number {
  return from * 65_536 + to;
}
