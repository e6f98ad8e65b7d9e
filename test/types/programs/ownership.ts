// Key ownership and elections, and the members that programs have given to peers and their states before those existed.
import { createPeer, type NativePeerState, type Peer, type PeerState } from "hearsay";

const peer = await createPeer({ stableName: process.env.POD_NAME });
export const owners: NativePeerState[] = peer.owners("key", 2, { where: { tags: { role: "cache" } } });
export const draining: boolean[] = peer.peers({ where: { isDraining: true } }).map(({ isDraining }) => isDraining);
export const names: (string | undefined)[] = owners.map(({ stableName }) => stableName);
export const withdraw: () => void = peer.elect("report", async (signal) => signal.aborted, { onError: console.error });
peer.on("ownership", ({ type }) => type);
peer.on("duplicate-name", ({ stableName, address }) => stableName + address);
// @ts-expect-error
peer.owners("key");

export interface NamedPeer extends Peer {
  name: number;
}
export interface Member extends PeerState {
  name: number;
}
