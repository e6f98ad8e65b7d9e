/** Members that a peer always sets are read without a check. */
import type { Peer, StorageCode } from "hearsay";

declare const peer: Peer;

const { dials, checks, repairs } = peer.counters();
export const texts: string[] = [(dials + checks).toFixed(), repairs.toFixed()];
export const reasons: string[] = (await peer.topics()).missing.map(({ reason }) => reason);
peer.on("storage", ({ code }): StorageCode => code);
// @ts-expect-error
export const text: string = dials;
