/**
 * Makes `Peer.drain` wait for the handlers of a library.
 *
 * These handlers know nothing of the peer. One may be waiting for the drain itself, or serve a stream that nobody
 * reads. So a hold ends as soon as it is known that waiting is pointless, and one that remains never fails the drain.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import type { DrainTask, Peer, PeerState, ReceivedMessage } from "../index.js";

/** Options of a hold. */
export interface HoldOptions {
  /** The request that the work answers. The hold ends when the process that sent it dies or leaves. */
  readonly request?: Pick<ReceivedMessage, "origin" | "epoch"> | undefined;
  /** Marks work that often never ends. A drain waits for such holds only while their number falls. */
  readonly isBacklog?: boolean;
}

/** The hold of the handler that the current code belongs to. */
const current = new AsyncLocalStorage<DrainHold | undefined>();

/** One piece of work that a drain waits for, whether the drain has begun or not. */
export class DrainHold implements DrainTask {
  /** What the log calls this work. */
  readonly name: string;
  readonly request: HoldOptions["request"];
  /** Resolves when the hold has ended, for whatever reason. */
  readonly released: Promise<void>;
  readonly #open: Set<DrainHold>;
  #resolve!: () => void;

  constructor(peer: Peer, name: string, { request, isBacklog = false }: HoldOptions = {}) {
    this.name = name;
    // A timer that the handler starts keeps this hold in memory, but must not keep the request's payload.
    this.request = request && { origin: request.origin, epoch: request.epoch };
    this.released = new Promise((resolve) => {
      this.#resolve = resolve;
    });
    this.#open = holdsOf(peer)[isBacklog ? "backlog" : "tasks"];
    this.#open.add(this);
  }

  /** Ends the hold. Further calls do nothing. */
  readonly release = (): void => {
    this.#open.delete(this);
    this.#resolve();
  };

  /** Calls a handler. If it awaits the drain, at any depth and after any number of awaits, the hold ends. */
  run<Result>(handler: () => Result): Result {
    return current.run(this, handler);
  }

  /** Like {@link run}, for a handler that the library will call next. {@link prepareToEnter} must have been called. */
  enter(): void {
    current.enterWith(this);
  }
}

/** Before version 24, Node.js tracks promises only from a storage's first use on, and `enter` needs the current one. */
export function prepareToEnter(): void {
  current.enterWith(undefined);
}

/** Calls a handler, and holds the drain until its result has settled. */
export async function whileHolding<Result>(
  peer: Peer,
  name: string,
  handler: () => Result,
  options?: HoldOptions,
): Promise<Awaited<Result>> {
  const hold = new DrainHold(peer, name, options);
  try {
    // A returned promise must be awaited in the handler's context, because it may be the drain's.
    return await hold.run(async () => await handler());
  } finally {
    hold.release();
  }
}

/** The open holds of one peer. */
interface Holds {
  readonly tasks: Set<DrainHold>;
  readonly backlog: Set<DrainHold>;
}

const holdsByPeer = new WeakMap<Peer, Holds>();

function holdsOf(peer: Peer): Holds {
  const known = holdsByPeer.get(peer);
  if (known !== undefined) return known;
  const holds: Holds = { tasks: new Set(), backlog: new Set() };
  holdsByPeer.set(peer, holds);
  const onAwait = (): void => {
    const hold = current.getStore();
    // A handler may also drain another peer, and this peer's drain can then wait for it.
    if (hold !== undefined && (holds.tasks.has(hold) || holds.backlog.has(hold))) hold.release();
  };
  const callerEnded = ({ peer: { id, epoch } }: { readonly peer: PeerState }): void => {
    for (const { request, release } of holds.tasks) {
      if (request !== undefined && request.origin === id && request.epoch <= epoch) release();
    }
  };
  // A wrapper of a peer that was written for release 0.4 has no drain hooks.
  if (peer.onDrain === undefined) return holds;
  peer.onDrain({ tasks: () => holds.tasks, backlog: () => holds.backlog.size, onAwait });
  peer.on("dead", callerEnded);
  peer.on("leave", callerEnded);
  return holds;
}
