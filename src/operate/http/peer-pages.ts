/** A running native peer, for the admin endpoint. */

import { HearsayError } from "../../peer/api/errors.ts";
import type { Peer } from "../../peer/api/peer.ts";
import { now } from "../../peer/net/platform/clock.ts";
import { shownStatusOf } from "../../peer/observe/observers.ts";
import type { PeerWatch } from "../../peer/observe/peer-watch.ts";
import { linkSecurityOf } from "../../peer/observe/peer-watch.ts";
import type { EpochState, TreeState } from "../../protocol/core/inspection.ts";
import type { Address } from "../../protocol/core/model/address.ts";
import type { Contact, PeerId } from "../../protocol/core/model/identity.ts";
import type { PeerState } from "../../protocol/core/model/record.ts";
import type { NeighborState } from "../../protocol/core/peer-events.ts";
import { mapPagesOf } from "./map-pages.ts";
import type {
  DirectoryEntryAnswer,
  NeighborAnswer,
  PeerRef,
  StatusCounts,
  TreeAnswer,
  WatermarkAnswer,
} from "./schemas.ts";
import type { PeerPages } from "./subject.ts";

/** The name for an address; null if peers have no names. */
export type NameOf = (address: Address) => string | null;

/** Only peers of a network in one process have names. */
export const nameless: NameOf = () => null;

/** Creates the admin endpoint's view of a running peer. */
export function pagesOf(peer: Peer, watch: PeerWatch, nameOf = nameless): PeerPages {
  const who = peerRefOf({ id: peer.id, address: peer.address }, nameOf);
  /** Finds a peer by its id. Trees and the history contain only ids, and the member list has the addresses. */
  const finder = () => {
    const addresses = new Map(peer.peers().map(({ id, address }) => [id, address]));
    return (id: PeerId): PeerRef => {
      const address = addresses.get(id);
      return address === undefined ? { id, name: null, address: "" } : peerRefOf({ id, address }, nameOf);
    };
  };
  return {
    who,
    peer,
    get connections() {
      return watch.connections;
    },
    directory: () =>
      peer
        .peers()
        .map((state) => {
          const tasks = state.id === undefined ? [] : watch.inspection.tasksOf(state.id);
          return { ...entryOf(state, nameOf), ...(tasks.length > 0 && { tasks }) };
        })
        .sort(byId),
    neighbors() {
      const trees = watch.inspection.trees(now()).filter(({ isInUse }) => isInUse);
      const roots = (list: "eager" | "lazy", id: PeerId | undefined) =>
        trees.filter((tree) => tree[list].some((contact) => contact.id === id)).map(({ root }) => root);
      return peer.neighbors().map((neighbor) => ({
        ...peerRefOf(neighbor, nameOf),
        dialect: neighbor.dialect,
        ...securityOf(neighbor, watch),
        since: neighbor.since,
        rttMs: neighbor.rttMs ?? null,
        isCongested: neighbor.isCongested,
        queuedBytes: (neighbor.id === undefined ? undefined : watch.queuedBytes(neighbor.id)) ?? null,
        eager: roots("eager", neighbor.id),
        lazy: roots("lazy", neighbor.id),
      }));
    },
    trees() {
      const find = finder();
      const trees = watch.inspection.trees(now()).map((tree) => treeOf(tree, peer.id, find, nameOf));
      return trees.sort((a, b) => (b.activeAt ?? 0) - (a.activeAt ?? 0));
    },
    sendsStraight: () => watch.inspection.sendsStraight,
    kept: () => watch.inspection.kept,
    marks() {
      const find = finder();
      return watch.inspection
        .inventory()
        .map((watermark) => watermarkOf(watermark, find))
        .sort(byOrigin);
    },
    maps: mapPagesOf(peer, watch, finder),
    topics: () => peer.ownTopics(),
    askTopics: (options) => peer.topics(options).catch(noneIfClosed),
    counters: () => peer.counters(),
    refusals: () => watch.refusals,
    config: () => ({ ...watch.inspection.config }),
  };
}

/** A peer with its id, name and address. */
export function peerRefOf(
  one: Pick<PeerState | NeighborState | Contact, "id" | "address">,
  nameOf = nameless,
): PeerRef {
  return { id: one.id ?? null, name: nameOf(one.address), address: one.address };
}

function noneIfClosed(error: unknown): [] {
  if (error instanceof HearsayError && error.code === "closed") return [];
  throw error;
}

function securityOf({ id, dialect }: NeighborState, watch: PeerWatch): Pick<NeighborAnswer, "security" | "secret"> {
  if (id === undefined || dialect === "classic") return { security: "classic", secret: null };
  const proof = watch.proofOf(id);
  const security = linkSecurityOf(proof);
  return { security, secret: security === "secret" ? proof!.fingerprints[0]! : null };
}

/** One entry of a member list. */
export function entryOf(state: PeerState, nameOf = nameless): DirectoryEntryAnswer {
  const { dialect, epoch, incarnation, tags, since, seenAt, rttMs, isSelf, isObserver } = state;
  const status = shownStatusOf(state);
  const known = { seenAt: seenAt ?? null, rttMs: rttMs ?? null };
  return {
    ...peerRefOf(state, nameOf),
    dialect,
    status,
    epoch,
    incarnation,
    tags,
    since,
    ...known,
    isSelf,
    isObserver,
    ...(state.zone !== undefined && { zone: state.zone }),
    ...(state.stableName !== undefined && { stableName: state.stableName }),
  };
}

/** Number of peers with each status. */
export function countsOf(entries: readonly Pick<DirectoryEntryAnswer, "status">[]): StatusCounts {
  const counts = { alive: 0, suspect: 0, dead: 0, left: 0 };
  for (const { status } of entries) counts[status]++;
  return counts;
}

/** The key by which peers are sorted. Peers without an id come last. */
export function keyOf({ id, address }: Pick<PeerRef, "id" | "address">): string {
  return id ?? `~${address}`;
}

function treeOf(tree: TreeState, self: PeerId, find: (id: PeerId) => PeerRef, nameOf: NameOf): TreeAnswer {
  return {
    root: find(tree.root),
    isOwn: tree.root === self,
    isInUse: tree.isInUse,
    distance: tree.distance ?? null,
    parent: tree.parent === undefined ? null : peerRefOf(tree.parent, nameOf),
    eager: tree.eager.map((contact) => peerRefOf(contact, nameOf)),
    lazy: tree.lazy.map((contact) => peerRefOf(contact, nameOf)),
    activeAt: tree.activeAt ?? null,
  };
}

function watermarkOf({ origin, ...watermark }: EpochState, find: (id: PeerId) => PeerRef): WatermarkAnswer {
  return { origin: find(origin), ...watermark };
}

function byId(a: DirectoryEntryAnswer, b: DirectoryEntryAnswer): number {
  return keyOf(a) < keyOf(b) ? -1 : 1;
}

function byOrigin(a: WatermarkAnswer, b: WatermarkAnswer): number {
  if (a.origin.id !== b.origin.id) return a.origin.id! < b.origin.id! ? -1 : 1;
  return a.epoch - b.epoch;
}
