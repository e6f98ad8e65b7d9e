/**
 * What a peer was told to join through, and whether it has a data directory.
 *
 * An empty data directory may found a deployment only if the machines that it names have none. That a peer has announced
 * no directory proves nothing, because it may only be starting. So every peer answers when it is asked, even one that
 * has not loaded the queues.
 */
import { type Address, isIPv4, isLoopback, splitAddress } from "../../protocol/core/model/address.ts";
import { type DataDirectory, mayHoldQueues } from "./data-directory.ts";
import type { InternalCalls } from "./short-path/internal-calls.ts";

/** The topic of the internal call that a peer answers with a {@link PeerSetup} in JSON. */
export const setupTopic = "\u0001hearsay/setup";

/** The seeds and peers in a peer's options. */
export interface Contacts {
  /** The addresses in `peers` that always stand for the same machine. */
  readonly fixed: readonly Address[];
  /** Whether it has seeds, host names or a `peers` function, which lead only to the machines that are running. */
  readonly discovers: boolean;
}

/** What a peer answers on {@link setupTopic}. */
export interface PeerSetup {
  readonly contacts: Contacts;
  /** Set if the peer has a data directory that has queues, or may get some. */
  readonly directory?: { readonly holder?: string | undefined } | undefined;
}

/** @param discovers - whether the peer has seeds or a `peers` function */
export function contactsOf(peers: readonly Address[], discovers: boolean): Contacts {
  const fixed = peers.filter((address) => {
    const { ip } = splitAddress(address);
    return isIPv4(ip) || ip.includes(":") || isLoopback(ip);
  });
  return { fixed, discovers: discovers || fixed.length < peers.length };
}

/** Makes a peer answer on {@link setupTopic}. If the directory can't be read, the caller gets no answer. */
export function answerWithSetup(
  peer: object,
  calls: InternalCalls,
  contacts: Contacts,
  directory: DataDirectory | undefined,
): void {
  calls.answer(setupTopic, () => {
    const holder = directory?.readLock().holder;
    // A directory votes only through a holder, so a first start would wait forever for an empty one that gets none.
    const isAwaited =
      directory !== undefined && (holder !== undefined || mayHoldQueues(peer) || directory.hasQueueFiles());
    const setup: PeerSetup = { contacts, directory: isAwaited ? { holder } : undefined };
    return new TextEncoder().encode(JSON.stringify(setup));
  });
}
