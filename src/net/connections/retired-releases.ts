/**
 * Recognizes peers of releases 0.2 and 0.3, whose wire protocol is no longer spoken. Their hellos name the same
 * protocol version as today's, so only the capability bits tell them apart.
 *
 * Specification: docs/internals/protocol/connections.md#retired-releases
 */

import { type HelloSelf, helloOf } from "../../core/links/hello.js";
import { type Address, joinAddress } from "../../core/model/address.js";
import type { PeerId } from "../../core/model/identity.js";
import {
  type Hello,
  relayCapability,
  seedCapability,
  sessionCapability,
  straightCapability,
} from "../../core/model/message.js";

/** The address in the hello of a diagnostic tool. It is a dummy, because such a tool is never dialed. */
export const toolAddress: Address = joinAddress("0.0.0.0", 1)!;

/** The capability bits of a diagnostic tool that asks a peer to dial an address, which its hello must then name. */
export const dialTestCapabilities: number = straightCapability | relayCapability;

/** What to do about a peer of a retired release. */
export const upgradePath = "stop all processes, and start the new release on the same files";

/**
 * What the answer to a retired peer needs from a core. Both fields are optional, because a seed has no members and a
 * classic peer sends no hello.
 */
export interface Greeter {
  readonly self?: HelloSelf;
  isMember?(id: PeerId): boolean;
}

/** Whether a hello is that of a retired peer. Seeds and diagnostic tools of those releases still work. */
export function isRetiredPeer({ capabilities, self }: Hello): boolean {
  if ((capabilities & (sessionCapability | seedCapability)) !== 0) return false;
  return self.address !== toolAddress && capabilities !== dialTestCapabilities;
}

/**
 * The answer to a retired peer. If its connection were only closed, it would redial forever without saying why. Those
 * releases have no frame for a reason, but they give up on a hello of another network, and report that network's name.
 *
 * @param isMember - whether the retired peer has joined through a peer of 0.4 to 0.6. Its health checks then get this
 *   peer's real hello, because a hello of another network would make it accuse this peer again and again
 */
export function answerToRetired(self: HelloSelf, isMember: boolean): Hello {
  if (isMember) return helloOf(self);
  return helloOf({ ...self, network: `a later Hearsay, which refuses releases 0.2 and 0.3: ${upgradePath}` });
}
