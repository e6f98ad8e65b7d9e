/** Checks the option `zone`, and spreads the owners of a key over zones. */
import type { PeerState } from "../../../protocol/core/model/record.ts";
import { HearsayError } from "../errors.ts";

/** What {@link isZone} accepts, for error messages. */
export const zoneRule = "a name of 1 to 63 letters, digits, dots, hyphens and underscores, such as eu-west-1a";

/**
 * Whether a value is a valid zone. That includes every nonempty label value of Kubernetes. Other characters usually come
 * from a template that was not filled in, and would silently put all peers into one zone.
 */
export function isZone(name: unknown): name is string {
  return typeof name === "string" && /^[\w.-]{1,63}$/.test(name);
}

/** @throws HearsayError `bad-option` for an invalid zone */
export function checkZone(name: string): void {
  if (!isZone(name)) throw new HearsayError("bad-option", `zone must be ${zoneRule}`);
}

/**
 * Reorders ranked peers: the best peer of each zone comes first, then the second best of each, and so on. Peers without
 * a zone count as one zone.
 */
export function spreadOverZones<Peer extends Pick<PeerState, "zone">>(ranked: readonly Peer[]): Peer[] {
  const counts = new Map<string | undefined, number>();
  const rounds: Peer[][] = [];
  for (const peer of ranked) {
    const round = counts.get(peer.zone) ?? 0;
    counts.set(peer.zone, round + 1);
    rounds[round] ??= [];
    rounds[round].push(peer);
  }
  return rounds.flat();
}
