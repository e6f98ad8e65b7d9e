/**
 * Recognizes another live process with this peer's id.
 *
 * Only a hello is proof. A record or a registration with this id may be left over from before a restart, so it merely
 * leads to a dial of its address.
 */

import { lruSet } from "../collections/lru.ts";
import type { HelloSelf } from "../links/hello.ts";
import { isWildcard, splitAddress } from "../model/address.ts";
import type { Hello } from "../model/message.ts";
import type { PeerEventOf } from "../peer-events.ts";

const reportedMax = 64;

/** Decides which hellos come from a duplicate, and reports each such process once. */
export class DuplicateIdentity {
  readonly #self: HelloSelf;
  readonly #reported = new Map<string, true>();

  constructor(self: HelloSelf) {
    this.#self = self;
  }

  /**
   * Whether a hello proves a duplicate. It does not if this peer has dialed itself, or if it belongs to a member list
   * query, whose hello has a wildcard address.
   */
  isProvenBy(hello: Hello): boolean {
    const { contact, epoch, network } = this.#self;
    if (hello.self.id !== contact.id || hello.network !== network || isWildcard(hello.self.address)) return false;
    // Cluster workers may have the same start time, so compare ports too. Ignore the IP: ours may just have changed.
    return hello.epoch !== epoch || splitAddress(hello.self.address).port !== splitAddress(contact.address).port;
  }

  /** The event for a duplicate's hello; undefined if that process was reported before. */
  report({ self: { id, address }, epoch }: Hello): PeerEventOf<"duplicate-identity"> | undefined {
    const key = `${address} ${epoch}`;
    if (this.#reported.has(key)) return undefined;
    lruSet(this.#reported, key, true, reportedMax);
    const message =
      `the process at ${address} has the same identity as this peer (id ${id}), so both lose messages and requests. ` +
      "Give each process its own identity file: delete the copy, and restart that process";
    return { type: "duplicate-identity", id, address, epoch, message };
  }
}
