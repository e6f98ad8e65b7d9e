import type { ComponentContext } from "../component.ts";
import type { DownReason, LinkId } from "../effects.ts";
import type { Address } from "../model/address.ts";
import type { Message } from "../model/message.ts";
import { never, type Timer, type TimerName } from "../timing/timers.ts";
import { type HelloSelf, helloOf } from "./hello.ts";

/** The progress of one exchange. */
export interface Exchange {
  /** Normally one link. Parallel dials add more, and the first to connect is kept. */
  links: readonly LinkId[];
  /** `parting`: waiting for the other side to close. If we closed first, a TCP reset could discard our last message. */
  state: "dialing" | "greeting" | "greeted" | "asked" | "parting";
  /** When the current step began, and its configured timeout. */
  progressAt: number;
  timeoutMs: number;
  /** When to check whether the step has timed out. */
  deadline: number;
}

/**
 * The base class for components that run short exchanges on a link: a dial, two hellos, a request and a reply.
 *
 * An exchange moves through `dialing`, `greeting` and `greeted`, and optionally `asked` and `parting`. The dialing side
 * sends its hello first. Every step has a deadline, and an exchange is removed before {@link failed} is called.
 *
 * `Reason` lists the failures of a subclass that are not failures of the link.
 *
 * Specification: docs/internals/protocol/connections.md#handshake
 */
export abstract class PendingExchanges<One extends Exchange, Event = never, Reason = never> {
  readonly #all: One[] = [];
  /** The open exchanges, oldest first. */
  readonly all: readonly One[] = this.#all;
  protected readonly self: HelloSelf;
  protected readonly io: ComponentContext<Event>;
  protected readonly timer: Timer;
  /** When a subclass's periodic work is due. Set it with {@link setDue}. */
  protected dueAt = never;
  readonly #timeoutMs: number;

  /** @param timeoutMs - limit for a dial and its hello together, and then for each answer */
  constructor(timer: TimerName, timeoutMs: number, self: HelloSelf, io: ComponentContext<Event>) {
    this.self = self;
    this.io = io;
    this.timer = io.timers.add(timer, (now) => this.timeout(now));
    this.#timeoutMs = timeoutMs;
  }

  on(link: LinkId): One | undefined {
    return this.all.find(({ links }) => links.includes(link));
  }

  /** Says hello on a link that was dialed. */
  linkUp(_now: number, link: LinkId, _remote?: Address): void {
    const one = this.on(link);
    if (one === undefined) return;
    for (const other of one.links) if (other !== link) this.io.close(other);
    one.links = [link];
    one.state = "greeting";
    this.io.send(link, helloOf(this.self));
  }

  linkDown(now: number, link: LinkId, reason: DownReason): void {
    const one = this.on(link);
    if (one === undefined) return;
    one.links = one.links.filter((other) => other !== link);
    // Other dials to the same peer may still succeed.
    if (one.links.length > 0 && reason !== "refused") return;
    this.fail(now, one, reason);
  }

  /** Fails the exchanges that have timed out. */
  timeout(now: number): void {
    for (const one of [...this.all]) {
      // The failure of one exchange may have ended others.
      if (one.deadline > now || !this.all.includes(one)) continue;
      // An extended deadline shrinks again when the load ends, so recheck after at most one normal timeout.
      one.deadline = Math.min(this.deadlineOf(one), now + one.timeoutMs);
      if (one.deadline <= now) this.fail(now, one, "timeout");
    }
    this.setTimer();
  }

  /** Starts the timeout for the next step. The caller must set the timer. */
  protected wait(now: number, one: One, timeoutMs: number = this.#timeoutMs): void {
    one.progressAt = now;
    one.timeoutMs = timeoutMs;
    one.deadline = now + timeoutMs;
  }

  /**
   * Moves an exchange to a new state, and sends the message if one is given. The other side must answer before the
   * timeout, or close the link if the state is `parting`.
   */
  say(now: number, one: One, state: One["state"], message?: Message): void {
    one.state = state;
    this.wait(now, one);
    this.setTimer();
    if (message !== undefined) this.io.send(one.links[0]!, message);
  }

  close(one: One): void {
    this.remove(one);
    for (const link of one.links) this.io.close(link);
  }

  closeAll(): void {
    for (const one of [...this.all]) this.close(one);
  }

  /** Closes an exchange, and reports it to {@link failed}. */
  fail(now: number, one: One, reason: Reason | DownReason): void {
    this.close(one);
    this.failed(now, one, reason);
  }

  /** Removes an exchange without closing its link, which is already gone or has a new user. */
  remove(one: One): void {
    const index = this.all.indexOf(one);
    if (index >= 0) this.#all.splice(index, 1);
    this.setTimer();
  }

  /** Adds an exchange, by default in the state `dialing` and with the standard timeout. */
  protected begin(now: number, link: LinkId, fields: Omit<One, keyof Exchange> & Partial<Exchange>): One {
    const one = { links: [link], state: "dialing", ...fields } as Exchange as One;
    this.wait(now, one, fields.timeoutMs);
    this.#all.push(one);
    this.setTimer();
    return one;
  }

  protected setDue(at: number): void {
    this.dueAt = at;
    this.setTimer();
  }

  protected setTimer(): void {
    this.timer.set(this.nextAt);
  }

  /** When the current step times out. A link that is only idle gets no extra time under load. */
  protected deadlineOf({ state, progressAt, timeoutMs }: One): number {
    const { load } = this.io;
    return load.after(progressAt, state === "parting" || state === "greeted" ? timeoutMs : load.scale(timeoutMs));
  }

  /** Whether TCP has connected. Any further delay then points to a busy process rather than an unreachable host. */
  protected isConnected({ links }: One): boolean {
    return links.some((link) => this.io.isConnecting?.(link) !== true);
  }

  /** When {@link timeout} must run next. */
  protected get nextAt(): number {
    return this.all.reduce((next, { deadline }) => Math.min(next, deadline), this.dueAt);
  }

  /** An exchange has ended without a reply. Its link is already closed. */
  protected abstract failed(now: number, one: One, reason: Reason | DownReason): void;
}
