/** Network faults on request: cut paths and partitions. Peers and seeds are known by name. */
import { Wires } from "../../peer/net/faults/wires.ts";
import type { NetworkEvent } from "./events.ts";

/** A cut path between two peers or seeds. */
export interface Cut {
  readonly a: string;
  readonly b: string;
}

/** The faults of one network. */
export class Faults {
  /** The connection filter that all peers and seeds share. It drops the connections of cut paths. */
  readonly wires = new Wires();
  readonly #names = new Map<number, string>();
  readonly #ended = new Set<string>();
  readonly #cuts = new Map<string, Cut>();
  readonly #emit: (event: NetworkEvent) => void;
  #groups: readonly (readonly string[])[] = [];
  #groupOf = new Map<string, number>();

  /** @param emit - called after each change */
  constructor(emit: (event: NetworkEvent) => void) {
    this.#emit = emit;
  }

  /** Registers the port that a peer or seed listens on. */
  add(name: string, port: number): void {
    this.#names.set(port, name);
  }

  /** Records that a peer has ended. Its port stays behind any cut, but a new partition does not list it. */
  end(name: string): void {
    this.#ended.add(name);
  }

  /** Paths that were cut by {@link cut}. */
  get cuts(): Cut[] {
    return [...this.#cuts.values()];
  }

  /** Whether there is a partition. */
  get isPartitioned(): boolean {
    return this.#groups.length > 0;
  }

  /** The group of a peer or seed in the partition, counted from 0. Undefined without a partition. */
  groupOf(name: string): number | undefined {
    return this.isPartitioned ? (this.#groupOf.get(name) ?? this.#groups.length) : undefined;
  }

  /** Whether the path between two peers or seeds is cut, by {@link cut} or by a partition. */
  isCut(a: string, b: string): boolean {
    return this.#cuts.has(keyOf(a, b)) || this.groupOf(a) !== this.groupOf(b);
  }

  /** Cuts one path. Returns false if it was cut already, or if both names are the same. */
  cut(a: string, b: string): boolean {
    if (a === b || this.#cuts.has(keyOf(a, b))) return false;
    this.#cuts.set(keyOf(a, b), { a, b });
    this.#changed();
    this.#emit({ type: "cut", a, b });
    return true;
  }

  /**
   * Cuts all paths between these groups. Replaces an earlier partition. All unlisted peers and seeds form one more
   * group.
   */
  partition(groups: readonly (readonly string[])[]): void {
    this.#groups = groups;
    this.#groupOf = new Map(groups.flatMap((names, group) => names.map((name) => [name, group] as const)));
    this.#changed();
    const rest = [...this.#names.values()].filter((name) => !this.#groupOf.has(name));
    const running = [...groups, rest].map((names) => names.filter((name) => !this.#ended.has(name)));
    this.#emit({ type: "partitioned", groups: running.filter((names) => names.length > 0) });
  }

  /** Restores all paths. Returns false if none was cut. */
  heal(): boolean {
    if (this.#cuts.size === 0 && !this.isPartitioned) return false;
    this.#cuts.clear();
    this.#groups = [];
    this.#groupOf.clear();
    this.#changed();
    this.#emit({ type: "healed" });
    return true;
  }

  #changed(): void {
    if (this.#cuts.size === 0 && !this.isPartitioned) this.wires.change(undefined);
    else this.wires.change((a, b) => this.#isPortCut(a, b));
  }

  #isPortCut(a: number, b: number): boolean {
    const [one, other] = [this.#names.get(a), this.#names.get(b)];
    return one !== undefined && other !== undefined && one !== other && this.isCut(one, other);
  }
}

/** The key of a path, which is the same from both ends. */
export function keyOf(a: string, b: string): string {
  return a < b ? `${a} ${b}` : `${b} ${a}`;
}
