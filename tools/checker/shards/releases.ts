/** Puts hosts of the last release into a test network. */

import type { openShards } from "../../../src/durable/shards/index.ts";
import type { Peer, TestNetwork, TestPeerOptions } from "../../../src/index.ts";
import type { peerConfig } from "../../../src/protocol/core/config.ts";
import type { virtualClassicSide } from "../../../src/sim/classic-side.ts";
import { type StartPeer, startKey, type VirtualPeer } from "../../../src/sim/virtual-peer.ts";

/** What hosts need of a bundle of `bundleRelease`. */
export interface ShardRelease {
  readonly VirtualPeer: typeof VirtualPeer;
  readonly peerConfig: typeof peerConfig;
  readonly virtualClassicSide: typeof virtualClassicSide;
  readonly openShards: typeof openShards;
}

/** Like `TestNetwork.addPeer`, with the release's own core and tunables. */
export function addPeerOf(release: ShardRelease, network: TestNetwork, options: TestPeerOptions = {}): Peer {
  const start: StartPeer = (virtual, given) =>
    new release.VirtualPeer(virtual, {
      ...given,
      config: release.peerConfig(),
      makeClassic: release.virtualClassicSide,
    });
  return network.addPeer({ ...options, [startKey]: start } as TestPeerOptions);
}
