/**
 * Makes credits for a worker of release 0.3, which gives none. The dispatcher assumes that all slots are its own. When
 * the worker says `full`, it asks for `room`.
 */
import type { CallSources } from "../../api/calls/call.js";
import { contentOf, readControl } from "../../api/calls/control.js";
import type { Provider } from "../../api/calls/providers.js";

/** The pause after a question for room has failed. */
const againMs = 100;
/** A question for room is asked again after this time. A worker forgets it if it takes this peer for dead. */
const ticketMs = 5_000;

/** What the credits need of their queue. */
export interface PushTarget {
  readonly topic: string;
  readonly worker: Provider;
  /** Its jobs there, and the number that it wants to send. */
  readonly state: { readonly open: number; readonly demand: number };
  /** Uses a credit. */
  credit(count: number): void;
}

/** What one queue knows of such a worker's slots. */
export class PushedJobs {
  /** To be called when the demand has changed. */
  readonly advanceSoon: () => void;
  readonly #target: PushTarget;
  readonly #sources: CallSources;
  /** How many more jobs it may send now. */
  #room: number;
  #hasTicket = false;

  constructor(target: PushTarget, sources: CallSources) {
    this.#target = target;
    this.#sources = sources;
    this.#room = this.#roomMax;
    this.advanceSoon = sources.schedule.once(() => this.#advance());
  }

  get #roomMax(): number {
    const { worker, topic, state } = this.#target;
    return worker.concurrency(topic) - state.open;
  }

  /** A job is no longer there. `kept`: its slot is still this peer's. */
  released(slot: "kept" | "lost" | "refused"): void {
    if (slot === "refused") this.#room = 0;
    this.#addRoom(slot === "kept" ? 1 : 0);
  }

  #addRoom(more: number): void {
    this.#room = Math.max(0, Math.min(this.#room + more, this.#roomMax));
    this.advanceSoon();
  }

  #advance(): void {
    const { state } = this.#target;
    if (state.demand === 0) return;
    const count = Math.min(this.#room, state.demand);
    this.#room -= count;
    this.#target.credit(count);
    if (this.#room > 0) this.advanceSoon();
    else if (state.demand > 0 && this.#roomMax > 0 && !this.#hasTicket) this.#askForRoom();
  }

  #askForRoom(): void {
    const { unicast, schedule } = this.#sources;
    const { worker, topic } = this.#target;
    this.#hasTicket = true;
    const ended = (room: number): void => {
      this.#hasTicket = false;
      this.#addRoom(room);
    };
    unicast.question(worker.peer.id, "none", contentOf({ type: "room", topic }), ticketMs, {
      answered: (payload) => ended(Number(readControl(payload)) || 0),
      // Some failures come at once, and would repeat without end.
      missing: () => schedule.soon(() => schedule.after(againMs, () => ended(0))),
    });
  }
}
