/**
 * The event loop of a process with simulated CPU time.
 *
 * It works in turns. As in `net/driver/driver.ts`, a turn runs the timer if that is due, and then reads all that one
 * socket has. The core handles these inputs at the beginning of the turn. Its output leaves at the end, when the
 * machine has given the process the CPU time for the whole turn. Later inputs wait.
 */
import type { LinkId } from "../../protocol/core/effects.ts";
import { never } from "../../protocol/core/timing/timers.ts";
import type { LinkEnd, SimEvent } from "../link-ends.ts";
import type { Tcp } from "../tcp.ts";
import { type HandshakeOwner, Handshakes } from "./handshakes.ts";
import type { Machine, Task } from "./machine.ts";
import type { WorkCosts } from "./model.ts";
import type { Work } from "./work.ts";

/** The process of an event loop. */
export interface LoopOwner<Message> extends HandshakeOwner<Message> {
  readonly alive: boolean;
  readonly frozen: boolean;
  /** Called when an input has left the kernel's buffer. */
  wasRead(event: SimEvent<Message>): void;
}

/** What all event loops of a network share. */
export interface LoopRules<Message> {
  readonly tcp: Tcp<Message>;
  readonly costs: WorkCosts;
  /** Size of a message in bytes. */
  readonly measure: (message: Message) => number;
  /** Whether a frame carries application data. */
  readonly isPayload: (message: Message) => boolean;
}

/** libuv reads a socket into a buffer of this size. */
const readMaxBytes = 65_536;

/** The inputs, the outputs and the CPU time of one process. Times use the event queue's clock. */
export class EventLoop<Message> implements Task, Work {
  endsAtMs = 0;
  order = 0;
  place = 0;
  busyMs = 0;
  upkeepMs = 0;
  signatures = 0;
  /** Additional CPU time of each input, in milliseconds. */
  extraMs = 0;
  readonly machine: Machine;
  readonly tls: Handshakes<Message>;
  readonly #owner: LoopOwner<Message>;
  readonly #rules: LoopRules<Message>;
  #timer: SimEvent<Message> | undefined;
  /** The unread inputs of each socket, in the order in which the sockets became readable. */
  readonly #readable: SimEvent<Message>[][] = [];
  /** `paused`: frozen in the middle of a turn. `handling`: the core gets the inputs of a turn. */
  #state: "idle" | "handling" | "running" | "paused" = "idle";
  #pausedMs = 0;
  #idleSince = -1;
  /** The output of the running turn, and the arrival time of that turn's oldest input. */
  #leaving: (() => void)[] = [];
  #leavingSince = never;
  /**
   * The number of the next turn, followed by its output and cost so far. Application calls can add to both at any time.
   */
  #turn = 1;
  #output: (() => void)[] = [];
  #since = never;
  #costMs = 0;
  /** The part of the cost that counts as protocol overhead, even if the turn also handles application data. */
  #upkeepFramesMs = 0;
  #hasPayload = false;
  /** The cost of the wake-up that precedes the next turn. */
  #wokenMs = 0;
  #lagMs = 0;

  constructor(owner: LoopOwner<Message>, machine: Machine, rules: LoopRules<Message>) {
    this.#owner = owner;
    this.machine = machine;
    this.#rules = rules;
    this.tls = new Handshakes<Message>(owner, this, rules.tcp, rules.costs.handshakeMs);
  }

  get handshakes(): number {
    return this.tls.begun;
  }

  /** Since when the timer has been due. Infinity if it is not due. */
  get timerDueAt(): number {
    return this.#timer?.at ?? never;
  }

  get #now(): number {
    return this.#rules.tcp.queue.now;
  }

  takeLagMs(): number {
    const oldest = Math.min(this.#leavingSince, this.#since, this.timerDueAt, this.#readable[0]?.[0]?.at ?? never);
    const lagMs = Math.max(this.#lagMs, this.#now - oldest);
    this.#lagMs = 0;
    return lagMs;
  }

  chargeSignature(cost: "signMs" | "verifyMs"): void {
    this.signatures++;
    this.charge(this.#rules.costs[cost]);
  }

  /** Adds work to the next turn. */
  charge(costMs: number): void {
    this.#costMs += costMs;
    this.#since = Math.min(this.#since, this.#now);
    if (this.#state === "idle") this.resume();
  }

  /** Takes an input, which waits for its turn. */
  take(event: SimEvent<Message>): void {
    const { end } = event;
    event.at = this.#now;
    if (event.kind === "wake") this.#timer = event;
    else if (end?.unread !== undefined) end.unread.push(event);
    else {
      const events = [event];
      if (end !== undefined) end.unread = events;
      this.#readable.push(events);
    }
    if (this.#state === "idle") this.resume();
  }

  /** Sends a message at the end of the turn. */
  send(link: LinkId, message: Message): void {
    const { tcp, costs, measure } = this.#rules;
    const end = tcp.links.get(link);
    const bytes = measure(message);
    const isFirst = end !== undefined && end.writtenInTurn !== this.#turn;
    if (isFirst) end.writtenInTurn = this.#turn;
    this.#chargeFrame(message, bytes, isFirst ? costs.socketCallMs : 0);
    this.#output.push(() => tcp.send(this.#owner, link, message, bytes));
  }

  /** Defers a system call other than a send to the end of the turn. */
  socketCall(call: () => void): void {
    this.#output.push(call);
    this.charge(this.#rules.costs.socketCallMs);
  }

  /** Closes a link at the end of the turn. The core gets no more events for it from now on. */
  close(link: LinkId): void {
    const { tcp } = this.#rules;
    const end = tcp.links.get(link);
    if (end?.owner === this.#owner) {
      if (this.tls.abandon(end)) return;
      end.seen = "gone";
    }
    this.socketCall(() => tcp.close(this.#owner, link));
  }

  /** Releases the CPU, because the process is frozen or has ended. */
  pause(): void {
    if (this.#state !== "running") return;
    this.#state = "paused";
    this.#pausedMs = this.machine.stop(this.#now, this);
  }

  /** Continues, if the process can run and has work. */
  resume(): void {
    if (!this.#owner.alive || this.#owner.frozen) return;
    if (this.#state === "paused") this.#run(this.#pausedMs);
    else if (this.#state === "idle" && this.#hasWork) {
      const wakeMs = this.#idleSince < this.#now ? this.#rules.costs.wakeMs : 0;
      this.#wokenMs += wakeMs;
      this.busyMs += wakeMs;
      this.#run(wakeMs);
    }
  }

  /** Ends the loop. @param isOrderly - whether the process finishes its output first */
  end(isOrderly: boolean): void {
    this.pause();
    const output = [...this.#leaving.splice(0), ...this.#output.splice(0)];
    this.#readable.length = 0;
    if (isOrderly) for (const send of output) send();
  }

  done(): void {
    const owner = this.#owner;
    this.#state = "handling";
    this.#lagMs = Math.max(this.#lagMs, this.#now - this.#leavingSince);
    this.#leavingSince = never;
    for (const send of this.#leaving) {
      if (owner.blocked) owner.postpone(send);
      else send();
    }
    this.#leaving.length = 0;
    if (!this.#hasWork) {
      this.#state = "idle";
      this.#idleSince = this.#now;
      return;
    }
    try {
      this.#handleInputs();
    } finally {
      this.#beginTurn();
    }
  }

  get #hasWork(): boolean {
    return this.#since !== never || this.#timer !== undefined || (this.#readable.length > 0 && !this.#owner.blocked);
  }

  #handleInputs(): void {
    const owner = this.#owner;
    const timer = this.#timer;
    if (timer !== undefined) {
      this.#timer = undefined;
      this.#since = Math.min(this.#since, timer.at);
      this.#costMs += this.#rules.costs.frameMs + this.extraMs;
      this.tls.timerFired(this.#now - timer.at);
      owner.feed(timer);
    }
    const events = owner.blocked ? undefined : this.#readable.shift();
    if (events !== undefined) this.#read(events, events[0]!.end);
  }

  #read(events: SimEvent<Message>[], end: LinkEnd<Message> | undefined): void {
    const owner = this.#owner;
    this.#since = Math.min(this.#since, events[0]!.at);
    this.#costMs += this.#rules.costs.socketCallMs;
    let count = 0;
    for (let bytes = 0; count < events.length && bytes < readMaxBytes && owner.alive && !owner.frozen; count++) {
      const event = events[count]!;
      owner.wasRead(event);
      if (end?.seen === "gone") continue;
      bytes += event.frameBytes;
      this.#costMs += this.extraMs;
      if (event.message !== undefined) this.#chargeFrame(event.message, event.frameBytes, 0);
      if (end === undefined || end.seen === "up") owner.feed(event);
      else this.tls.input(event, end);
    }
    if (count < events.length) {
      events.splice(0, count);
      this.#readable.push(events);
    } else if (end !== undefined) end.unread = undefined;
  }

  #chargeFrame(message: Message, bytes: number, writeMs: number): void {
    const { costs, isPayload } = this.#rules;
    const costMs = costs.frameMs + (costs.megabyteMs * bytes) / 1e6 + writeMs;
    if (isPayload(message)) this.#hasPayload = true;
    else this.#upkeepFramesMs += costMs;
    this.charge(costMs);
  }

  /** Requests CPU time from the machine for all the work collected for this turn. */
  #beginTurn(): void {
    const costMs = this.#costMs;
    this.busyMs += costMs;
    this.upkeepMs += this.#hasPayload ? this.#upkeepFramesMs : costMs + this.#wokenMs;
    const emptied = this.#leaving;
    this.#leaving = this.#output;
    this.#leavingSince = this.#since;
    this.#turn++;
    this.#output = emptied;
    this.#since = never;
    this.#costMs = 0;
    this.#upkeepFramesMs = 0;
    this.#hasPayload = false;
    this.#wokenMs = 0;
    this.#state = "paused";
    this.#pausedMs = costMs;
    this.resume();
  }

  #run(costMs: number): void {
    this.#state = "running";
    this.machine.start(this.#now, this, costMs);
  }
}
