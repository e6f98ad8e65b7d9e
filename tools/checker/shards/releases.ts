/** Puts hosts of the last release into a test network. */

import type { openKeys } from "../../../src/durable/keys/index.ts";
import type { openShards } from "../../../src/durable/shards/index.ts";
import type { AnswerError, Peer, TestNetwork, TestPeerOptions } from "../../../src/index.ts";
import type { peerConfig } from "../../../src/protocol/core/config.ts";
import type { virtualClassicSide } from "../../../src/sim/classic-side.ts";
import type { VirtualDirectory } from "../../../src/sim/data-directory/virtual-directory.ts";
import { type StartPeer, startKey, type VirtualPeer } from "../../../src/sim/virtual-peer.ts";
import { hooksOf } from "../directories/cluster.ts";
import type { MachineLibrary } from "../machines/library.ts";

/** What hosts need of a bundle of `bundleRelease`. */
export interface ShardRelease {
  readonly VirtualPeer: typeof VirtualPeer;
  readonly peerConfig: typeof peerConfig;
  readonly virtualClassicSide: typeof virtualClassicSide;
  readonly openShards: typeof openShards;
  readonly openKeys: typeof openKeys;
  readonly AnswerError: typeof AnswerError;
  readonly DirectoryStorage: MachineLibrary["DirectoryStorage"];
}

/**
 * Like `TestNetwork.addPeer`, with the release's own core, tunables and storage.
 *
 * @param clocks - replace those of the network
 */
export function addPeerOf(
  release: ShardRelease,
  network: TestNetwork,
  options: TestPeerOptions = {},
  clocks: Pick<Parameters<StartPeer>[1], "clockMs" | "clockAheadMs"> = {},
): Peer {
  const start: StartPeer = (virtual, given) =>
    new release.VirtualPeer(virtual, {
      ...given,
      ...clocks,
      config: release.peerConfig(),
      makeClassic: release.virtualClassicSide,
    });
  const peer = network.addPeer({ ...options, [startKey]: start } as TestPeerOptions);
  // The network starts the working tree's storage a moment later, unless the peer already has one.
  const hooks = hooksOf(peer);
  const directory = hooks.dataDirectory as VirtualDirectory | undefined;
  if (directory !== undefined) release.DirectoryStorage.start(peer, hooks, Reflect.get(directory, "folder"));
  return peer;
}
