/**
 * Typed events, delivered in the order in which they happened.
 *
 * The core is not reentrant, so listeners run only after it has returned, and may safely call the peer. An error in a
 * listener becomes an unhandled rejection, which Node.js reports, and the other listeners still run.
 */

import { Queue } from "../../../protocol/core/collections/queue.ts";
import { closedError } from "../errors.ts";
import { HandlerQueue, type QueuedCall, resumeMicrotasks } from "../scheduling/handler-queue.ts";
import { HandlerSlices } from "../scheduling/handler-slices.ts";
import type { ListenerTasks } from "../scheduling/listener-tasks.ts";
import { abortable, onAbort } from "../scheduling/waiting.ts";
import { type GapOptions, handlesOwnGaps } from "./gap-event.ts";

/** Options for listening to events. */
export interface ListenOptions {
  /** Stops listening when it fires. */
  readonly signal?: AbortSignal | undefined;
}

/** Gets each event of one kind. */
export type Listener<Event> = (event: Event) => void;

interface Registration {
  readonly listener: Listener<never>;
  readonly off: () => void;
  /** Whether it has the option {@link handlesOwnGaps}, and so says nothing about what the application hears. */
  readonly isOfAdapter: boolean;
}

interface Queued {
  readonly type: PropertyKey;
  readonly event: unknown;
}

/** Maximum number of events buffered during `hold`. Beyond it, the oldest is dropped. */
const heldMax = 10_000;

/**
 * An emitter is delivering, held (it buffers events) or ended (it ignores new events, but delivers earlier ones).
 *
 * @typeParam Events - the name of each kind, and the type of its events
 */
export class Emitter<Events extends object> {
  /** Runs each listener: see `PeerRunner.isolated`. */
  isolated = (code: () => void): void => code();
  /** Makes a drain wait for async listeners. */
  tasks: Pick<ListenerTasks, "run"> = { run: (_name, listener) => listener() };
  /** Receives a copy of each event, even while this emitter is held. Used for logs and the admin endpoint. */
  mirror: Emitter<Events> | undefined;
  /** Called by {@link release} before it queues the held events, to queue what must precede them. */
  beforeRelease: () => void = () => {};
  /** Called by {@link release}, when the application has had the chance to add its listeners. */
  onRelease: () => void = () => {};
  /** Called at the delivery of an event for which the application has no listener. */
  onUnheard: (event: Events[keyof Events]) => void = () => {};
  readonly #registrations = new Map<PropertyKey, Set<Registration>>();
  /** Each function rejects a promise of `once`. They are called when no more events will come. */
  readonly #waiting = new Set<() => void>();
  readonly #calls: Pick<HandlerQueue, "push">;
  readonly #events = new Queue<Queued>();
  /** The number of deliveries in the handler queue that have not started. Each will deliver the oldest event. */
  #scheduled = 0;
  #isHeld = false;
  #isEnded = false;
  readonly #muted = new Set<PropertyKey>();
  #unfinishedType: keyof Events | undefined;

  /** @param calls - the queue that runs the listeners. Default: a private queue without time slicing */
  constructor(calls: Pick<HandlerQueue, "push"> = new HandlerQueue(new HandlerSlices({ runner: undefined }))) {
    this.#calls = calls;
  }

  /** Whether events are kept for later listeners: see {@link hold}. */
  get isHeld(): boolean {
    return this.#isHeld;
  }

  /** @returns a function that removes the listener */
  on<Type extends keyof Events>(type: Type, listener: Listener<Events[Type]>, options?: ListenOptions): () => void {
    const signal = options?.signal;
    if (this.#isEnded || signal?.aborted) return () => {};
    const registrations = this.#registrations.getOrInsertComputed(type, () => new Set());
    const off = () => {
      stopListening();
      registrations.delete(registration);
    };
    const isOfAdapter = (options as GapOptions | undefined)?.[handlesOwnGaps] === true;
    const registration: Registration = { listener, off, isOfAdapter };
    const stopListening = onAbort(signal, off);
    registrations.add(registration);
    return off;
  }

  /** Removes a listener, however often it was added. */
  off<Type extends keyof Events>(type: Type, listener: Listener<Events[Type]>): void {
    for (const registration of this.#registrations.get(type) ?? []) {
      if (registration.listener === listener) registration.off();
    }
  }

  /** @throws HearsayError as a rejection: `aborted`; `closed` if the events end first */
  once<Type extends keyof Events>(type: Type, options?: ListenOptions): Promise<Events[Type]> {
    return abortable(options?.signal, ({ resolve, reject }) => {
      if (this.#isEnded) throw closedError();
      const close = () => reject(closedError());
      this.#waiting.add(close);
      return [this.on(type, resolve), () => this.#waiting.delete(close)];
    });
  }

  /** Whether an event has a listener. */
  has(type: keyof Events): boolean {
    return (this.#registrations.get(type)?.size ?? 0) > 0;
  }

  /** @param sender - see `QueuedCall.sender` */
  emit<Type extends keyof Events>(type: Type, event: Events[Type], sender?: string): void {
    if (this.#isEnded) return;
    if (this.mirror?.has(type)) this.mirror.emit(type, event);
    if (this.#isHeld && this.#events.size >= heldMax) this.#events.shift();
    this.#events.push({ type, event });
    this.#schedule(sender);
  }

  /** Keeps events for later listeners until {@link release}. */
  hold(): void {
    this.#isHeld = !this.#isEnded;
  }

  /** Delivers the held events. */
  release(): void {
    this.beforeRelease();
    this.#isHeld = false;
    this.#schedule();
    this.onRelease();
  }

  /** Like {@link release}, but only if a listener waits for one of these kinds of event. */
  releaseFor(types: ReadonlySet<keyof Events>): void {
    if (this.#isHeld && [...types].some((type) => this.has(type))) this.release();
  }

  /** Whether an event of one of these kinds has reached some of its listeners, but not all. */
  isDelivering(types: ReadonlySet<keyof Events>): boolean {
    return this.#unfinishedType !== undefined && types.has(this.#unfinishedType);
  }

  /** Calls no more listeners of these kinds, not even for events that are queued. The mirror still gets them. */
  mute(types: Iterable<keyof Events>): void {
    for (const type of types) this.#muted.add(type);
  }

  /** Ignores all further events. Those already emitted are still delivered. */
  end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.mirror?.end();
    this.release();
    this.#calls.push({ bytes: 0, run: () => this.#finish() });
  }

  #schedule(sender?: string): void {
    for (; !this.#isHeld && this.#scheduled < this.#events.size; this.#scheduled++)
      this.#calls.push(this.#delivery(sender));
  }

  /** Gives the oldest event to its listeners, one at a time. */
  #delivery(sender: string | undefined): QueuedCall {
    let queued: Queued | undefined;
    let left: Registration[] | undefined;
    const call = {
      sender,
      bytes: 0,
      hasMore: false,
      run: (): number => {
        if (left === undefined) {
          this.#scheduled--;
          queued = this.#isHeld ? undefined : this.#events.shift();
          if (queued === undefined) return 0;
          left = [...(this.#registrations.get(queued.type) ?? [])].reverse();
          if (left.every(({ isOfAdapter }) => isOfAdapter)) this.onUnheard(queued.event as Events[keyof Events]);
        }
        const registration = left.pop();
        call.hasMore = left.length > 0;
        this.#unfinishedType = call.hasMore ? (queued!.type as keyof Events) : undefined;
        const waiting = this.#waiting.size;
        const isAsync = registration !== undefined && this.#call(registration, queued!);
        // If the listener resolved a promise of `once`, the code that awaits it must run before the next call.
        return this.#waiting.size < waiting ? resumeMicrotasks : Number(isAsync);
      },
    };
    return call;
  }

  /** @returns whether the listener has returned a promise */
  #call(registration: Registration, { type, event }: Queued): boolean {
    // An earlier listener of the same event may have removed this one.
    if (this.#muted.has(type) || !this.#registrations.get(type)!.has(registration)) return false;
    let result: unknown;
    try {
      this.isolated(() => {
        const listener = registration.listener as Listener<unknown>;
        result = this.tasks.run(`a listener of the event ${String(type)}`, () => listener(event));
      });
    } catch (error) {
      void Promise.reject(error);
    }
    return result instanceof Promise;
  }

  #finish(): undefined {
    for (const reject of [...this.#waiting]) reject();
    for (const registrations of this.#registrations.values()) for (const { off } of registrations) off();
  }
}
