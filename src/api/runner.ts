/** What the public API needs from the program that runs a core: the real driver, or a virtual process. */
import type { Address } from "../core/address.js";
import type { Entry } from "../core/message.js";
import type { PeerCore } from "../core/peer.js";

/** The part of a core that the API uses. */
export type PeerRequests = Pick<
  PeerCore,
  | "counters"
  | "entries"
  | "forget"
  | "isAlone"
  | "isCaughtUp"
  | "isDirectoryKnown"
  | "isStateKnown"
  | "leave"
  | "neighbors"
  | "peer"
  | "peers"
  | "publish"
  | "restore"
  | "retained"
  | "send"
  | "set"
  | "setTags"
>;

/** A file that keeps the entries of a shared map while no peer runs. */
export interface Snapshot {
  /** The entries in the file. Empty if there is no file, or if it can't be used. An event then says why. */
  read(): Promise<readonly Entry[]>;
  /** Saves the entries soon. `entries` is called when the file is written. */
  save(entries: () => Iterable<Entry>): void;
}

/** A running core. */
export interface PeerRunner {
  /** Address that other peers use to reach this one. */
  readonly address: Address;
  /** Runs an input on the core, now. `clockMs`: time of the machine's clock, which may be set back. */
  call<T>(input: (core: PeerRequests, now: number, clockMs: number) => T): T;
  /**
   * Calls back at the end of the current turn of the event loop. If the last call was a moment ago, it waits a little
   * longer: a program that publishes one message after the other then gets larger batches.
   */
  soon(callback: () => void): void;
  /**
   * Waits until the condition is true, for `limitMs` at most: a peer that leaves wants to finish its work.
   *
   * @returns the milliseconds that it has waited
   */
  settle(isSettled: () => boolean, limitMs: number): Promise<number>;
  /** Runs a listener or responder outside of the `AsyncLocalStorage` context of whoever has called the peer. */
  readonly isolated: (code: () => void) => void;
  snapshot(path: string): Snapshot;
  /** Lets the process end while the core runs. */
  unref(): void;
  /** Ends the process of the core, after the core has left. Data that was already sent still goes out. */
  close(): Promise<void>;
}
