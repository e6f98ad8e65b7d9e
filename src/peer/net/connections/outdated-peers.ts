/**
 * Refuses a peer that is too old to read all of today's frames. Every release names the same protocol version, so only
 * the capability bits tell them apart.
 *
 * Specification: docs/internals/protocol/connections.md#outdated-peers
 */

import { type HelloSelf, helloOf } from "../../../protocol/core/links/hello.ts";
import { type Address, joinAddress } from "../../../protocol/core/model/address.ts";
import {
  type Hello,
  relayCapability,
  release2Bit,
  release3Bit,
  seedCapability,
  straightCapability,
} from "../../../protocol/core/model/message.ts";

/** The address in the hello of a diagnostic tool. It is a dummy, because such a tool is never dialed. */
export const toolAddress: Address = joinAddress("0.0.0.0", 1)!;

/** The capability bits of a diagnostic tool that asks a peer to dial an address, which its hello must then name. */
export const dialTestCapabilities: number = straightCapability | relayCapability;

/** What to do about an outdated peer. */
export const upgradeStep = "stop every process that is older than 2.0, and start the new release on the same files";

/**
 * Whether a hello is that of a peer from before 2.0. Seeds and diagnostic tools exchange
 * only frames that never changed.
 */
export function isOutdatedPeer({ capabilities, self }: Hello): boolean {
  if ((capabilities & (release2Bit | release3Bit | seedCapability)) !== 0) return false;
  return self.address !== toolAddress && capabilities !== dialTestCapabilities;
}

/**
 * The answer to an outdated peer. If its connection were only closed, it would redial forever without saying why. It
 * knows no frame for a reason, but it gives up on a hello of another network, and reports that network's name.
 */
export function answerToOutdated(self: HelloSelf): Hello {
  return helloOf({ ...self, network: `a later Hearsay: ${upgradeStep}` });
}
