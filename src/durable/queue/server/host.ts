/** What the parts of a queue's server share, and their calls to the queue's other processes. */
import type { ContextOf } from "../../deployment/service.ts";
import { repeatDelayMs } from "../group/condition.ts";
import type { ReplyLimits } from "../machine/batches.ts";
import type { Encoded, Head, JobOutcome } from "../machine/changes.ts";
import type { JobMachine } from "../machine/job-machine.ts";
import type { View } from "../machine/step.ts";
import { asBuffer } from "../protocol/codec.ts";
import {
  type Answer,
  type Body,
  decodeMessage,
  encodeMessage,
  type InSession,
  type Op,
  type Reply,
} from "../protocol/messages.ts";

/** What a queue's server can do. */
export type Context = ContextOf<JobMachine>;

/** How a change is proposed. */
export interface Proposing {
  readonly encoded?: Encoded | undefined;
  readonly isLazy?: boolean | undefined;
  /** The process whose later reads must see the change. Default: all reads must. */
  readonly sender?: string | undefined;
  /** It runs before the other parts of the server learn of the outcome. */
  readonly done?: ((outcome: JobOutcome | Error) => void) | undefined;
}

/** The server, as its parts see it. Its {@link View} is the applied state at the present time. */
export interface Host extends View {
  readonly context: Context;
  readonly limits: ReplyLimits;
  /** How far the deployment's clock is ahead of this machine's. */
  readonly skewMs: number;
  propose(head: Head, proposing?: Proposing): void;
  /** Lets all parts look soon at what they have to do. */
  review(): void;
  /** A name that no other session of the queue has. */
  newSession(): string;
}

/** The leader's calls to one client, one at a time. After any failure, a new session begins from the start. */
export abstract class Link {
  readonly name: string;
  protected readonly host: Host;
  protected session = "";
  /** Whether the client has asked to be called. */
  protected isGreeted = false;
  /** Whether the session has no call under way. */
  protected isFree = false;
  #failures = 0;
  #cancelPause: (() => void) | undefined;

  constructor(host: Host, name: string) {
    this.host = host;
    this.name = name;
  }

  /** Begins the first session. */
  open(): void {
    this.#begin();
  }

  greeted(): void {
    this.isGreeted = true;
    if (this.#cancelPause !== undefined) this.#begin();
  }

  close(): void {
    this.#cancelPause?.();
    this.#cancelPause = undefined;
    this.session = "";
    this.isFree = false;
  }

  /** Makes the first call of a session. */
  protected abstract begin(): void;

  /** Forgets the session that has ended. */
  protected abstract reset(): void;

  /** The session has been set up, so the next one need not wait long. */
  protected markEstablished(): void {
    this.#failures = 0;
  }

  /** Calls the client. `take` runs only if it answers, and the session still lasts. */
  protected call<Name extends Op>(
    op: Name,
    body: Omit<Body<Name>, keyof InSession>,
    take: (answer: Answer<Name>, bytes: Uint8Array) => void,
  ): void {
    const { session, host } = this;
    this.isFree = this.isGreeted = false;
    host.context.call(this.name, encodeMessage({ op, session, now: host.now, ...body }), (bytes) => {
      if (session !== this.session) return;
      const reply = bytes && decodeMessage<Reply<Name>>(asBuffer(bytes));
      if (!reply?.ok) return this.restart();
      this.isFree = true;
      take(reply as Answer<Name>, bytes!);
      host.review();
    });
  }

  /** Ends the session. The next one begins after a pause, or when the client asks for it. */
  protected restart(): void {
    this.close();
    this.reset();
    this.#cancelPause = this.host.context.after(this.isGreeted ? 0 : repeatDelayMs(this.#failures++), () =>
      this.#begin(),
    );
    this.host.review();
  }

  #begin(): void {
    this.close();
    this.session = this.host.newSession();
    this.begin();
  }
}
