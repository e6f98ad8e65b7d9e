/** Warns about the errors and results of handlers that would otherwise leave no trace. */
import type { Schedule } from "../scheduling/schedule.ts";
import type { HandlerErrorEvent } from "./call-events.ts";
import { WarningLimit } from "./warning-limit.ts";

/** What the warnings need from their peer. */
export interface WarningSources {
  readonly schedule: Schedule;
  readonly events: { has(type: "handler-error"): boolean };
  warn(message: string): void;
}

/** The warnings about the handlers of one peer. */
export class HandlerWarnings {
  readonly #sources: WarningSources;
  readonly #errors = new WarningLimit();
  readonly #results = new WarningLimit();
  readonly #reported = new WeakSet<object>();

  constructor(sources: WarningSources) {
    this.#sources = sources;
  }

  /** Prints an event that has no listener. A logger listens too. */
  unheard({ kind, topic, message }: HandlerErrorEvent): void {
    if (this.#sources.events.has("handler-error")) return;
    const remedy = 'To see every failure, give createPeer a logger, or listen with peer.on("handler-error")';
    this.#admit(this.#errors, `${kind} ${topic}`, `${message}. ${remedy}`);
  }

  /**
   * Warns that a successful job has lost all or part of its result. Arrow functions often return something by accident,
   * and then do so for every job. So this is no `handler-error`, which applications treat as a failure, and it appears
   * once for each handler.
   *
   * @param handler - any object that lives as long as the handler
   * @param describe - returns undefined if nothing is lost. It is no longer called once the handler has been reported
   */
  droppedResult(handler: object, topic: string, describe: () => string | undefined): void {
    const message = this.#reported.has(handler) ? undefined : describe();
    if (message !== undefined && this.#admit(this.#results, topic, message)) this.#reported.add(handler);
  }

  /** Writes to the peer's logger, or else emits a process warning. */
  print(message: string): void {
    this.#sources.warn(message);
  }

  #admit(limit: WarningLimit, subject: string, message: string): boolean {
    const text = limit.admit(subject, this.#sources.schedule.now, () => message);
    if (text !== undefined) this.print(text);
    return text !== undefined;
  }
}
