/** The steps of a peer's first contact with its network and with the other processes of its data directory. */

import { queueStorage } from "../../peer/api/data-directory.ts";
import type { Peer } from "../../peer/api/peer.ts";
import type { PeerServices } from "../../peer/api/peer-services.ts";
import { inNextTurn } from "../../peer/net/platform/next-turn.ts";
import type { DirectoryPeers } from "../directory-peers.ts";
import { hasContacts } from "../peer-options.ts";
import type { Placeholder } from "../placeholder.ts";
import type { PeerNetwork } from "./peer-network.ts";
import type { PeerSetup } from "./peer-setup.ts";

/** The parts of a peer that listens, but has not contacted any other. */
export interface JoiningPeer {
  readonly peer: Peer;
  readonly setup: PeerSetup;
  readonly network: PeerNetwork;
  readonly services: PeerServices;
  readonly directoryPeers: DirectoryPeers | undefined;
  readonly placeholder: Placeholder | undefined;
  /** Whether the process was starved of CPU while it constructed the peer. */
  readonly isOverloaded: boolean;
}

/** Waits until the peer has joined, or knows that it is alone. Closes the peer if that fails. */
export async function joinNetwork(parts: JoiningPeer): Promise<void> {
  const { peer, services, directoryPeers, placeholder, isOverloaded } = parts;
  const { options, holdsQueues } = parts.setup;
  const { seeds, peers, joinTimeoutMs, signal } = parts.setup.settings;
  const { driver, joining, discovery } = parts.network;
  const begunAt = performance.now();
  const resumeUnclaimed = services.unclaimed.pause();
  try {
    // With the stored maps read first, no default is ever shown in place of a stored value, and no neighbor is offered less.
    if (directoryPeers !== undefined) await services.maps.load();
    if (directoryPeers !== undefined) await directoryPeers.directory.listen();
    const contacts = directoryPeers && { contacts: directoryPeers.enter(placeholder !== undefined) };
    const outcome = joining.wait(joinTimeoutMs, signal);
    driver.core.topics.hold();
    const awaitsDiscovery = discovery !== undefined;
    driver.call((core, at) =>
      core.start(at, { seeds, peers, isOverloaded, awaitsDiscovery, joinTimeoutMs, ...contacts }),
    );
    discovery?.start();
    await (directoryPeers === undefined ? outcome : Promise.all([outcome, directoryPeers.refuseOtherMachines()]));
    if (directoryPeers !== undefined) await directoryPeers.refuseDistrustingElders();
    const hasBusyElders =
      directoryPeers !== undefined && !hasContacts(options) && (await directoryPeers.hasBusyElders());
    if (hasBusyElders && options.joinTimeoutMs === undefined) {
      // Start the queue storage first, so that the following wait counts toward the timeout after which a stalled
      // holder of the directory's lock is replaced.
      if (holdsQueues) queueStorage.start?.(peer);
      await directoryPeers.awaitBusyElders();
    }
    if (directoryPeers !== undefined) await directoryPeers.awaitPlaceholders(begunAt);
    driver.callLater((core, at) => {
      core.topics.release(at);
      // An unretained message goes only to known subscribers, so the placeholder stays until they are known.
      if (placeholder !== undefined) core.fanout.propagateInterest(at, () => inNextTurn(placeholder.withdraw));
    });
    if (holdsQueues) queueStorage.start?.(peer);
  } catch (error) {
    await peer.close();
    throw error;
  } finally {
    resumeUnclaimed();
  }
}
