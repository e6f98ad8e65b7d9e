import type { PeerEventOf } from "../peer-events.ts";

/** Why a peer or seed is refused, as a sentence that begins with its address. */
export function mismatchText({ address, theirs, ours, directory }: PeerEventOf<"mismatched">): string {
  if (directory === undefined) return `${address} belongs to the network "${theirs}", and this peer to "${ours}"`;
  const own = directory === "full" ? "neighbors" : "full";
  return `${address} has directory: "${directory}", and this peer "${own}". All peers need the same, which a command takes as --directory`;
}
