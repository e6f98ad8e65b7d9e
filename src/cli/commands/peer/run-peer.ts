/** `hearsay peer`: runs a peer of either dialect. */

import { checkDialect, type PeerCommandOptions } from "./peer-options.js";
import { runClassicPeer } from "./run-classic-peer.js";
import { runNativePeer } from "./run-native-peer.js";

/** Runs a peer until it is stopped. Resolves with the exit code. */
export async function runPeer(options: PeerCommandOptions): Promise<number> {
  checkDialect(options);
  return options.dialect === "native" ? runNativePeer(options) : runClassicPeer(options);
}
