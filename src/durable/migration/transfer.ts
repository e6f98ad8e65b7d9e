/**
 * Carries an old copy from its directory to the leader that imports it, one page at a time.
 *
 * A copy's times are on its queue's own clock, which was that machine's clock and a stored difference. So the leader first
 * asks what that clock shows, and has all times shifted to the deployment's.
 */
import type { Contents } from "./contents.ts";
import { type Message, type Parts, readFile, repeatMs } from "./inventories.ts";
import { pagesOf } from "./pages.ts";

/** Clocks that differ by less count as one, so that an upgrade changes no time that an application has seen. */
const toleranceMs = 1_000;
/** A sender frees its copy after this long without a request, so that another deployment can have its turn. */
const idleMs = 10_000;

interface Sending {
  readonly peer: string;
  readonly transfer: string;
  contents?: Contents;
  /** The queue's clock minus the monotonic one. */
  offsetMs?: number;
  pages?: Iterator<Uint8Array, void>;
  /** The page that was sent last, and the one after it. */
  last?: { readonly number: number; readonly page: Uint8Array; readonly next: Uint8Array | undefined };
  cancelIdle?: () => void;
}

/** Answers for the copies of one directory. It has one of them in memory at a time. */
export class Sender {
  readonly #parts: Parts;
  #sending: Sending | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  askClock(peer: string, { name, transfer }: Extract<Message, { type: "askClock" }>): void {
    const { send, inSteps, runtime } = this.#parts;
    const before = this.#sending;
    if (before?.transfer !== transfer) {
      // Another leader repeats its request until this one has had its last page.
      const isBusy =
        before !== undefined && before.peer !== peer && (before.last === undefined || before.last.next !== undefined);
      if (isBusy) return;
      before?.cancelIdle?.();
      this.#sending = { peer, transfer };
      inSteps(this.#load(this.#sending, name));
    }
    const sending = this.#keep();
    if (sending.offsetMs !== undefined)
      send(peer, { type: "clock", transfer, now: runtime.monotonicMs() + sending.offsetMs });
  }

  askPage(peer: string, { transfer, number, options, name }: Extract<Message, { type: "askPage" }>): void {
    const { send } = this.#parts;
    if (this.#sending?.transfer !== transfer) return void send(peer, { type: "lost", transfer });
    const sending = this.#keep();
    try {
      if (number === (sending.last?.number ?? -1) + 1) {
        sending.pages ??= pagesOf(name, sending.contents!, options);
        const page = sending.last?.next ?? sending.pages.next().value!;
        sending.last = { number, page, next: sending.pages.next().value ?? undefined };
        delete sending.contents;
      }
    } catch (error) {
      return void this.#fail(sending, name, error);
    }
    const { last } = sending;
    if (last?.number === number)
      send(peer, { type: "page", transfer, number, isLast: last.next === undefined }, last.page);
  }

  #keep(): Sending {
    const sending = this.#sending!;
    sending.cancelIdle?.();
    sending.cancelIdle = this.#parts.runtime.after(idleMs, () => {
      if (this.#sending === sending) this.#sending = undefined;
    });
    return sending;
  }

  *#load(sending: Sending, name: string): Generator<void, void, void> {
    const { folder, runtime } = this.#parts;
    if (this.#sending !== sending) return;
    try {
      const [contents] = yield* readFile(folder, name);
      sending.contents = contents;
      sending.offsetMs = Math.max(runtime.wallMs() + contents.skewMs, contents.earliestNow) - runtime.monotonicMs();
    } catch (error) {
      return this.#fail(sending, name, error);
    }
    if (this.#sending === sending) this.askClock(sending.peer, { type: "askClock", name, transfer: sending.transfer });
  }

  #fail(sending: Sending, name: string, cause: unknown): void {
    const { folder, send } = this.#parts;
    const error = `cannot read ${folder.pathOf(name)}: ${(cause as Error).message}`;
    if (this.#sending === sending) this.#sending = undefined;
    send(sending.peer, { type: "lost", transfer: sending.transfer, error });
  }
}

/** What a {@link Receiver} needs of the import. */
export interface Destination {
  /** See `PageOptions.isWhole`. */
  readonly isWhole: boolean;
  /** The deployment's clock. */
  now(): number;
  /** Stages a page, and then calls `done`. */
  stage(number: number, page: Uint8Array, done: () => void): void;
  /** All pages are staged. */
  finish(pages: number): void;
  fail(error: string | undefined): void;
}

/** One transfer, at the leader. */
export class Receiver {
  readonly name: string;
  readonly peer: string;
  readonly #parts: Parts;
  readonly #transfer: string;
  readonly #destination: Destination;
  /** The request that has no answer yet. */
  #request: Message | undefined;
  #cancelRepeat: (() => void) | undefined;
  #isEnded = false;

  constructor(parts: Parts, names: { name: string; peer: string; transfer: string }, destination: Destination) {
    this.name = names.name;
    this.peer = names.peer;
    this.#parts = parts;
    this.#transfer = names.transfer;
    this.#destination = destination;
    this.#ask({ type: "askClock", name: this.name, transfer: this.#transfer });
  }

  take(message: Extract<Message, { type: "clock" | "page" | "lost" }>, page: Uint8Array): void {
    const [request, destination] = [this.#request, this.#destination];
    const { transfer } = message;
    if (transfer !== this.#transfer) return;
    if (message.type === "lost") destination.fail(message.error);
    else if (message.type === "clock" && request?.type === "askClock") {
      // The answer has taken some time, which can only make a job later.
      const shiftMs = Math.ceil(destination.now() - message.now);
      this.#ask({
        type: "askPage",
        name: this.name,
        transfer,
        number: 0,
        options: {
          now: Math.floor(message.now),
          shiftMs: Math.abs(shiftMs) < toleranceMs ? 0 : shiftMs,
          isWhole: destination.isWhole,
        },
      });
    } else if (message.type === "page" && request?.type === "askPage" && request.number === message.number) {
      const number = request.number + 1;
      this.#ask(undefined);
      destination.stage(request.number, page, () => {
        if (this.#isEnded) return;
        if (message.isLast) destination.finish(number);
        else this.#ask({ ...request, number });
      });
    }
  }

  end(): void {
    this.#isEnded = true;
    this.#ask(undefined);
  }

  #ask(request: Message | undefined): void {
    this.#cancelRepeat?.();
    this.#request = request;
    if (request === undefined) return;
    this.#cancelRepeat = this.#parts.runtime.after(repeatMs, () => this.#ask(request));
    this.#parts.send(this.peer, request);
  }
}
