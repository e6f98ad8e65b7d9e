/**
 * A network of real peers, in separate processes or together in one. Records what each peer reports about the others.
 */

import { setTimeout as pause } from "node:timers/promises";
import { machineMs } from "../clock.js";
import { Place, type Told } from "./place.js";

/** Whether each peer has its own process, or all share one. */
export type Layout = "separate" | "together";

/** A peer of the network. */
export interface Seat {
  readonly id: string;
  readonly address: string;
  readonly place: Place;
}

/** What a peer has reported about the others. */
interface Opinion {
  alive: number;
  /** Time of the report, for each peer that it considers dead. */
  readonly deadAt: Map<string, number>;
  /** Time of the last report that a peer is alive. */
  readonly aliveAt: Map<string, number>;
}

/** Most processes that start at the same time. More would slow each other down. */
const startsMax = 4;
const formLimitMs = 120_000;

/** A running network. */
export class Crowd {
  readonly seats: Seat[] = [];
  /** Reported deaths of running peers, as `observer subject`. */
  readonly falseDeaths: string[] = [];
  suspicions = 0;
  readonly #layout: Layout;
  readonly #opinions = new Map<string, Opinion>();
  /** Killed or stopped peers, which may be declared dead. */
  readonly #silenced = new Set<string>();
  #shared: Place | undefined;

  private constructor(layout: Layout) {
    this.#layout = layout;
  }

  /** Starts this number of peers, and waits until all know each other. Throws after two minutes. */
  static async start(count: number, layout: Layout): Promise<Crowd> {
    const crowd = new Crowd(layout);
    await crowd.add();
    while (crowd.seats.length < count) {
      const starting = Math.min(startsMax, count - crowd.seats.length);
      await Promise.all(Array.from({ length: starting }, () => crowd.add()));
    }
    if (!(await crowd.isComplete(formLimitMs))) throw new Error(`after two minutes: ${crowd.disagreement()}`);
    return crowd;
  }

  /** Starts another peer, which joins through two running ones. */
  async add(): Promise<Seat> {
    const contacts = [this.any(), this.any()].flatMap((seat) => (seat === undefined ? [] : [seat.address]));
    const place = this.#place();
    const { id, address } = await place.start(contacts);
    const seat = { id, address, place };
    this.seats.push(seat);
    return seat;
  }

  /** A random running peer. */
  any(): Seat | undefined {
    return this.seats[Math.floor(Math.random() * this.seats.length)];
  }

  /** Kills a peer: its process, or only the peer if all share one. Returns the time. */
  async kill(seat: Seat): Promise<number> {
    this.#silenced.add(seat.id);
    this.seats.splice(this.seats.indexOf(seat), 1);
    return this.#layout === "separate" ? seat.place.signal("SIGKILL") : await seat.place.crash(seat.id);
  }

  /** Stops a process. Returns the time. */
  stop(seat: Seat): number {
    this.#silenced.add(seat.id);
    return seat.place.signal("SIGSTOP");
  }

  /** Continues a stopped process. Returns the time. */
  resume(seat: Seat): number {
    const at = seat.place.signal("SIGCONT");
    for (const { aliveAt } of this.#opinions.values()) aliveAt.delete(seat.id);
    return at;
  }

  /** Marks a peer as running again, so that further reports of its death are errors. */
  isBack(seat: Seat): void {
    this.#silenced.delete(seat.id);
  }

  /** Time when the last of the other peers reported its death. Undefined while a report is missing. */
  deadEverywhereAt({ id }: Seat): number | undefined {
    return this.#last(id, ({ deadAt }) => deadAt);
  }

  /** Time when the last of the other peers reported that it is alive again. Undefined while a report is missing. */
  aliveEverywhereAt({ id }: Seat): number | undefined {
    return this.#last(id, ({ aliveAt }) => aliveAt);
  }

  /** Waits until all peers consider exactly the running peers alive. Resolves with false after the limit. */
  isComplete(limitMs: number): Promise<boolean> {
    const count = () => this.seats.length;
    return until(() => this.seats.every(({ id }) => this.#opinions.get(id)?.alive === count()), limitMs);
  }

  /** The number of alive peers that each peer counts, as text. */
  disagreement(): string {
    const counts = this.seats.map(({ id }) => this.#opinions.get(id)?.alive ?? 1);
    return `${this.seats.length} are there, and they count ${counts.join(" ")}`;
  }

  end(): void {
    for (const { place } of this.seats.splice(0)) place.signal("SIGKILL");
  }

  #place(): Place {
    if (this.#layout === "separate") return new Place((told) => this.#told(told));
    this.#shared ??= new Place((told) => this.#told(told));
    return this.#shared;
  }

  #told({ at, observer, type, subject, alive }: Told): void {
    const opinion = this.#opinionOf(observer);
    opinion.alive = alive;
    if (type === "suspect") this.suspicions++;
    if (type === "dead") {
      opinion.deadAt.set(subject, at);
      if (!this.#silenced.has(subject)) this.falseDeaths.push(`${observer.slice(0, 8)} ${subject.slice(0, 8)}`);
    } else if (type === "alive" || type === "join") {
      opinion.deadAt.delete(subject);
      opinion.aliveAt.set(subject, at);
    }
  }

  #opinionOf(observer: string): Opinion {
    const known = this.#opinions.get(observer) ?? { alive: 1, deadAt: new Map(), aliveAt: new Map() };
    this.#opinions.set(observer, known);
    return known;
  }

  #last(subject: string, times: (opinion: Opinion) => ReadonlyMap<string, number>): number | undefined {
    let last = 0;
    for (const { id } of this.seats) {
      if (id === subject) continue;
      const at = times(this.#opinionOf(id)).get(subject);
      if (at === undefined) return undefined;
      last = Math.max(last, at);
    }
    return last;
  }
}

/** Waits until the condition is true. Resolves with false after the limit. */
export async function until(condition: () => boolean, limitMs: number): Promise<boolean> {
  const limit = machineMs() + limitMs;
  while (!condition()) {
    if (machineMs() > limit) return false;
    await pause(20);
  }
  return true;
}
