// Calls, test doubles and tables that compiled with release 1.0, whose peers had no zone.
import {
  type ClassicPeerEvent,
  createPeer,
  createTestNetwork,
  type NativePeerState,
  type OwnerOptions,
  type Peer,
  type PeerCounters,
  type PeerState,
  type PeerStatus,
  type PeersWhere,
} from "hearsay";

const peer = await createPeer({ stableName: "cache-0", tags: { zone: "a", "hearsay.zone": "a" } });
(await createTestNetwork()).addPeer({ stableName: "cache-1", tags: { zone: "b" } });
const [own] = peer.owners("key", 3, { where: { tags: { zone: "a" }, isDraining: false } }) as [NativePeerState];
export const stableName: string | undefined = own.stableName;

// Types with their own zone.
type Zone = { region: string; letter: string };
interface Placed extends PeerState {
  readonly zone: Zone;
}
export interface Numbered extends NativePeerState {
  zone?: number;
}
export interface Nullable extends PeerState {
  zone: string | null;
}
export interface PlacedPeer extends Peer {
  zone: Zone;
}
const placed: Placed = { ...own, zone: { region: "eu-west-1", letter: "a" } };
export const states: PeerState[] = [placed, own as Numbered, own as Nullable];
export const weak: { address: string; zone?: number }[] = peer.peers();
export const rounded: string = (own as PeerState & { zone: number }).zone.toFixed();
export const letter: string = { ...own, zone: placed.zone }.zone.letter;
export const tagged: string[] = peer.peers().map((state) => ({ zone: state.tags.zone ?? "none", ...state }).zone);
export const where: PeersWhere = (state) => (state as Placed).zone.region === "eu-west-1";

// Test doubles.
const counters: PeerCounters = { published: 0, delivered: 0, duplicates: 0, gaps: 0 };
export const double: Pick<Peer, "owners" | "peers"> = {
  owners: (_key: string, count: number, options: OwnerOptions = {}) => peer.owners("key", count, options),
  peers: () => [placed],
};
export const totals: number[] = [counters.published, peer.counters().dials, peer.counters().repairs];
export const wrapped: Peer["owners"] = (...args) => peer.owners(...args);
export const events: ClassicPeerEvent[] = [{ type: "alone", retryInMs: 1_000 }];

// Tables of all cases.
export const ownerOptions: Required<OwnerOptions> = { where: { isSelf: false } };
export const signs: Record<PeerStatus, string> = { alive: "+", suspect: "?", dead: "x", left: "-" };
export const dialects: Record<PeerState["dialect"], number> = { native: 0, classic: 0 };
