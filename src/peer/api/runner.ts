/** What the public API needs from the program that runs a core: the real driver, or a virtual process. */

import type { Core } from "../../protocol/core/effects.ts";
import type { Address } from "../../protocol/core/model/address.ts";
import type { Entry } from "../../protocol/core/model/message.ts";
import type { PeerCore } from "../../protocol/core/peer-core.ts";
import type { StorageReport } from "./events/storage-event.ts";

/** The core's methods that the API may call. Startup, socket and timer inputs are reserved for the driver. */
export type PeerRequests = Omit<PeerCore, keyof Core<never> | "start" | "connect" | "work">;

/** The access to a shared map that a {@link Snapshot} needs to save and load it. Entries include tombstones. */
export interface SavedMap {
  readonly name: string;
  get(key: string): Entry | undefined;
  /** The map may change during the iteration. */
  all(): Iterable<Entry>;
  /** Adds entries of the file, unless the map has newer ones. */
  restore(entries: readonly Entry[]): void;
  /** Tells the application that the file can't be used, or can be used again. */
  readonly report: StorageReport;
}

/** A file that keeps the entries of a shared map while no peer runs. */
export interface Snapshot {
  /** The file's canonical location, which is equal for all paths that lead to it. */
  readonly place: string;
  /** Restores the file's entries, or reports why it can't. Never rejects. */
  open(): Promise<void>;
  /** Saves the entry of this key soon. */
  changed(key: string): void;
  /** After a {@link flush}: whether the file lacks the last change of this key. */
  isUnsaved(key: string): boolean;
  /** Resolves when all changes so far are on disk. @throws HearsayError `storage` as a rejection */
  flush(): Promise<void>;
  /** Begins no further write. */
  stop(): void;
}

/** The API's handle on a running core, and on the clocks, event loop and files of its process. */
export interface PeerRunner {
  /** Reports a mistake in the use of the API. Default: a process warning. */
  readonly warn?: (message: string) => void;
  /** Address that other peers use to reach this one. */
  readonly address: Address;
  /**
   * Calls the core synchronously. Such a call is a *core input*, and must not be nested in another, as the core is not
   * reentrant. `clockMs` is the wall clock, which, unlike `now`, may jump backwards.
   */
  call<T>(input: (core: PeerRequests, now: number, clockMs: number) => T): T;
  /**
   * Calls back when the current code has returned or awaits. Under load it waits a little longer, so that batches grow.
   * `unacked` is the number of earlier batches that are not acknowledged yet.
   */
  soon(callback: () => void, unacked?: number): void;
  /** Like {@link call}, but its frames don't wait to be combined with later ones. Default: no frame ever waits. */
  callAndWrite?(input: (core: PeerRequests, now: number) => void): void;
  /**
   * Waits until the condition is true, for at most `limitMs`. Used to finish pending work during shutdown.
   *
   * @returns the milliseconds that it has waited
   */
  settle(isSettled: () => boolean, limitMs: number): Promise<number>;
  /** Runs a listener or responder outside of the `AsyncLocalStorage` context of whoever has called the peer. */
  readonly isolated: (code: () => void) => void;
  /** Yields to the event loop, and resolves in its next turn. */
  nextTurn(): Promise<void>;
  /**
   * Resolves when the input that piled up in the sockets has been read, after handlers have blocked the event loop for
   * `blockedMs`. Without this function, handlers pause for one turn of the event loop.
   */
  readonly readBreak?: (blockedMs: number) => Promise<void>;
  /** Keeps the simulator from advancing virtual time while handlers still have pending microtasks. */
  readonly markActive?: () => void;
  /** A monotonic clock that also moves while code computes. Virtual time has none. */
  readonly monotonicMs?: () => number;
  /** Warns of a bug that need not end the process. Undefined in a simulation, which must fail instead. */
  readonly brokenInvariant?: (invariant: string) => void;
  /** The CPU time of the process. Reading it takes a system call. */
  readonly cpuMs?: () => number;
  /** The file of a map. Nothing is read or written before its `open`. */
  snapshot(path: string, map: SavedMap): Snapshot;
  /** Set in a virtual network, where each peer stands for a process of its own. */
  readonly isVirtual?: boolean;
  /** Lets the process end while the core runs. */
  unref(): void;
  /** Ends the process of the core, after the core has left. Data that was already sent still goes out. */
  close(): Promise<void>;
}
