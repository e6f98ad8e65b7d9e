/** The leader's calls to one member, one at a time. After any failure, a new session reconciles from the start. */

import type { Writable } from "../../../protocol/core/writable.ts";
import { repeatDelayMs } from "../group/condition.ts";
import type { Member } from "../group/members.ts";
import type { Answer, Body, InSession, LeaderOp, Op, Refusal, Request } from "../protocol/messages.ts";
import type { Term } from "./term.ts";

/** How long the queue waits for a member that is alive, but makes no progress in reconciling. */
const reconcileTimeoutMs = 10_000;

/** Thrown to end a session, after which the link begins a new one. */
export class SessionEnded extends Error {
  /** Undefined unless the member has refused a request. */
  readonly refusal: Refusal | undefined;

  constructor(refusal?: Refusal) {
    super();
    this.refusal = refusal;
  }
}

/** Runs sessions with one member until it is closed, with a backoff between them. */
export abstract class Link<Remote extends Member = Member> {
  readonly #writable: Writable<Link<Remote>> = this;
  member: Remote;
  readonly session: string = "";
  /** Whether the leader knows all that the member knows. */
  readonly isReconciled: boolean = false;
  /**
   * Whether the queue still waits until the leader has learned what this member knows, such as that a job has run. The
   * queue waits only in the first session: a later one usually follows a timeout, and a member with a blocked event
   * loop must not stall the others.
   */
  readonly isAwaited: boolean = true;
  protected readonly term: Term;
  /** Whether the member has asked to be called. */
  protected isGreeted = false;
  #isClosed = false;
  #cancelTimeout: (() => void) | undefined;

  constructor(term: Term, member: Remote) {
    this.term = term;
    this.member = member;
    term.group.schedule.soon(() => void this.#run());
  }

  protected get isClosed(): boolean {
    return this.#isClosed;
  }

  greeted(): void {
    this.isGreeted = true;
  }

  /** Keeps the queue from waiting for this member at all. Call it before the first session. */
  exempt(): void {
    this.#writable.isAwaited = false;
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelTimeout?.();
  }

  /** Runs one session. @throws SessionEnded */
  protected abstract serve(): Promise<never>;

  /** Clears the state of the last session. */
  protected abstract reset(): void;

  /**
   * Calls the member.
   *
   * @param take - gets the reply synchronously, before the session can end
   * @throws SessionEnded
   */
  protected async call<Name extends Exclude<Op, LeaderOp>>(
    op: Name,
    body: Omit<Body<Name>, keyof InSession>,
    take?: (reply: Answer<Name>) => void,
  ): Promise<Answer<Name>> {
    const { group, copy } = this.term;
    if (this.#isClosed) throw new SessionEnded();
    this.isGreeted = false;
    if (this.isAwaited) this.#cancelTimeout ??= group.schedule.after(reconcileTimeoutMs, () => this.stopAwaiting());
    const request = { op, session: this.session, now: copy.now, ...body } as unknown as Request<Name> & { op: Name };
    const reply = await group.call<Name>(this.member, request);
    if (this.#isClosed || reply === undefined) throw new SessionEnded();
    if (!reply.ok) throw new SessionEnded(reply as Refusal);
    // Any reply except a vote counts as progress, and restarts the timeout. Otherwise the queue would wait for ever for
    // a replica that votes in each session, and then refuses the next request.
    if (op !== "vote") {
      this.#cancelTimeout?.();
      this.#cancelTimeout = undefined;
    }
    take?.(reply);
    if (op === "append" || op === "events") this.term.progressed();
    else this.term.changed();
    return reply;
  }

  /** Waits until a condition holds. @throws SessionEnded */
  protected async until(isMet: () => boolean): Promise<void> {
    await this.term.changes.until(() => this.#isClosed || isMet());
    if (this.#isClosed) throw new SessionEnded();
  }

  protected markReconciled(): void {
    this.#writable.isReconciled = true;
    this.stopAwaiting();
  }

  protected stopAwaiting(): void {
    if (this.#isClosed) return;
    this.#writable.isAwaited = false;
    this.term.merged();
  }

  async #run(): Promise<void> {
    for (let failures = 0; !this.#isClosed; failures++) {
      this.#writable.session = this.term.group.newSession();
      await this.serve().catch((error) => {
        if (!(error instanceof SessionEnded)) throw error;
      });
      if (this.isReconciled) failures = 0;
      this.#writable.isReconciled = false;
      this.reset();
      this.term.changed();
      await this.term.changes.until(() => this.#isClosed || this.isGreeted, repeatDelayMs(failures));
    }
  }
}
