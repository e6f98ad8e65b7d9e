/** What the user has chosen to watch in the live view of a classic network, and the keys that change it. */

import type { Flood, ProtocolFeed } from "./protocol-feed.ts";
import type { ProtocolState } from "./protocol-view.ts";
import type { ViewState } from "./view.ts";

/** A message stays on the screen at least this long, so that it can be read. Those in between are skipped. */
const floodHoldMs = 2_000;

/** The view at the moment of a pause, and the place that the user has browsed to. */
interface Pause {
  readonly state: ViewState;
  readonly snapshot: ReturnType<ProtocolFeed["snapshot"]>;
  /** The number of latest lines that are scrolled out of view. */
  scrolled: number;
}

/** Selects the part of a feed that is shown. A pause stops only the view: the network keeps running. */
export class ProtocolWatch {
  /** The peer whose texts are shown. Undefined for all. */
  following: string | undefined;
  readonly #feed: ProtocolFeed;
  readonly #liveState: () => ViewState;
  #showsRoutine = false;
  #pause: Pause | undefined;
  #flood: Flood | undefined;
  #heldUntilMs = 0;

  constructor(feed: ProtocolFeed, liveState: () => ViewState) {
    this.#feed = feed;
    this.#liveState = liveState;
  }

  /** Handles a key of the view, and ignores all others. */
  key(key: string): void {
    if (key === "t") this.#showsRoutine = !this.#showsRoutine;
    else if (key === "f") this.#followNext();
    else if (key === " ") this.#pause = this.#pause === undefined ? this.#paused() : undefined;
    else if (key === "up" || key === "down") this.#scroll(key === "up" ? 1 : -1);
    else if (key === "left" || key === "right") this.#turnFlood(key === "left" ? -1 : 1);
    if (this.#pause !== undefined && (key === "t" || key === "f")) this.#pause.scrolled = 0;
  }

  /** Ends a pause, and shows the next message at once, because the user has just changed the network. */
  resume(): void {
    this.#pause = undefined;
    this.#heldUntilMs = 0;
  }

  /** What to draw now. */
  state(): ViewState & ProtocolState {
    const { state, snapshot, scrolled } = this.#pause ?? this.#paused();
    const latest = snapshot.floods.at(-1);
    if (this.#pause === undefined && latest !== this.#flood && state.upMs >= this.#heldUntilMs) {
      this.#flood = latest;
      this.#heldUntilMs = state.upMs + floodHoldMs;
    }
    const filter = { following: this.following, showsRoutine: this.#showsRoutine };
    const lines = snapshot.lines(filter);
    const isPaused = this.#pause !== undefined;
    return { ...state, ...filter, isPaused, flood: this.#flood, lines: lines.slice(0, lines.length - scrolled) };
  }

  #paused(): Pause {
    return this.#pause ?? { state: this.#liveState(), snapshot: this.#feed.snapshot(), scrolled: 0 };
  }

  /** After the last peer, all are shown again. */
  #followNext(): void {
    const names = this.#liveState().peers.flatMap(({ name, isOutside }) => (isOutside ? [] : [name]));
    this.following = names[this.following === undefined ? 0 : names.indexOf(this.following) + 1];
  }

  #scroll(by: number): void {
    const pause = this.#paused();
    this.#pause = pause;
    const { length } = pause.snapshot.lines({ following: this.following, showsRoutine: this.#showsRoutine });
    pause.scrolled = Math.max(0, Math.min(length - 1, pause.scrolled + by));
  }

  #turnFlood(by: number): void {
    this.#pause = this.#paused();
    const { floods } = this.#pause.snapshot;
    const index = this.#flood === undefined ? -1 : floods.indexOf(this.#flood);
    this.#flood = floods[index + by] ?? this.#flood;
  }
}
