/**
 * Makes `Peer.drain` wait for the handlers of a library.
 *
 * Each running handler has a *hold*, which the drain waits for. The handler may be halfway through work that nothing
 * would repeat, so its hold lasts until it has finished, even if its caller is gone. But a handler may itself be
 * awaiting the drain. If that can be detected, its hold ends. Any other unfinished hold delays the drain, but never
 * makes it fail.
 *
 * A wait for the drain goes unnoticed if the handler awaits a shutdown that other code has started.
 */
import type { DrainTask, Peer } from "../../index.ts";
import { HandlerContext } from "./handler-context.ts";

/** Options of a hold. */
export interface HoldOptions {
  /**
   * Marks work that is not a running handler, and often never ends. A drain waits only while such holds keep getting
   * fewer.
   */
  readonly isBacklog?: boolean;
}

/**
 * One piece of work that a drain waits for, whether the drain has begun or not. The hold ends by itself when code in
 * its context awaits the drain.
 */
export class DrainHold extends HandlerContext implements DrainTask {
  /** What the log calls this work. */
  readonly name: string;
  /** Resolves when the hold has ended, for whatever reason. */
  readonly released: Promise<void>;
  readonly #open: Set<DrainHold>;
  #resolve!: () => void;

  constructor(peer: Peer, name: string, { isBacklog = false }: HoldOptions = {}) {
    super();
    this.name = name;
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
}

/** Calls a handler, and holds the drain until its result has settled. */
export async function whileHolding<Result>(peer: Peer, name: string, handler: () => Result): Promise<Awaited<Result>> {
  const hold = new DrainHold(peer, name);
  try {
    return await hold.run(handler);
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
  peer.onDrain({
    tasks: () => holds.tasks,
    backlog: () => holds.backlog.size,
    // Release only the holds on the peer that is being drained. If a handler awaits the drain of another peer, its own
    // peer can safely keep waiting for it.
    onAwait: () => {
      for (const hold of HandlerContext.current([...holds.tasks])) hold.release();
    },
  });
  return holds;
}
