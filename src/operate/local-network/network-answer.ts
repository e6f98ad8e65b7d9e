/** The state of a whole local network, as the admin endpoint serves it. */

import { now } from "../../peer/net/platform/clock.ts";
import type { LivenessAnswer, NetworkAnswer, NetworkLink, NetworkPeer } from "../http/schemas.ts";
import { keyOf } from "./faults.ts";
import type { LocalNetwork, NetworkDialect, PeerState } from "./local-network.ts";

type Misses = NonNullable<NetworkAnswer["misses"]>;

/** Maximum number of ended peers to show. Older ones are left out. */
const endedMax = 1_000;

/** The whole network, with the latest messages. */
export function networkAnswer(network: LocalNetwork, dialect: NetworkDialect, messagesMax: number): NetworkAnswer {
  const { faults } = network;
  const peers = [...network.peers(), ...network.outsidePeers()];
  const ended = peers.filter(({ endedAt }) => endedAt !== null).length;
  let omitted = Math.max(0, ended - endedMax);
  const shown = peers.filter(({ endedAt }) => endedAt === null || omitted-- <= 0);
  const natives = network.running.peers.flatMap(({ peer }) => peer.native ?? []);
  const misses = missesOf(network);
  const seedLists = network.running.seeds.map(({ name, seed }) => {
    const inOrder = [...seed.registrations()].sort((a, b) => a.since - b.since);
    return { seed: name, peers: inOrder.map(({ address }) => network.nameOf(address)) };
  });
  const listed = new Set(seedLists.flatMap((list) => list.peers));
  return {
    at: now(),
    network: network.running.seeds[0]?.seed.network ?? "",
    dialect,
    seeds: network.seeds(),
    peers: shown.map(({ generated: _generated, ...peer }) => ({ ...peer, liveness: livenessOf(peer, misses, listed) })),
    links: linksOf(network, peers, misses),
    seedLists,
    misses,
    cuts: faults.cuts,
    isPartitioned: faults.isPartitioned,
    sendsStraight: natives.length > 0 && natives.every(({ watch }) => watch.inspection.sendsStraight),
    messages: network.latestMessages(messagesMax),
  };
}

/** The misses that classic peers are counting. A frozen peer tests nobody, so its counts are out of date. */
function missesOf(network: LocalNetwork): Misses {
  return network.running.peers.flatMap(({ name: observer, peer, isFrozen }) =>
    (isFrozen ? [] : (peer.classic?.neighbors() ?? []))
      .filter(({ misses }) => misses > 0)
      .map(({ address, misses }) => ({ peer: network.nameOf(address), observer, count: misses })),
  );
}

/** A classic peer's liveness is that of the latest test by any classic neighbor, with two corrections. */
function livenessOf(peer: NetworkPeer, misses: Misses, listed: ReadonlySet<string>): LivenessAnswer {
  const { name, dialect, status, liveness } = peer;
  if (dialect !== "classic" || liveness.type === "dead") return liveness;
  // If all its neighbors were native, only the seeds' lists show that its death was noticed.
  if (status === "killed" && !listed.has(name)) return { type: "dead", by: null, of: null };
  // Behind one cut link, the latest test would alternate between `ok` and `silent`.
  const silences = Math.max(0, ...misses.filter((miss) => miss.peer === name).map(({ count }) => count));
  return silences === 0 ? liveness : { type: "silent", silences };
}

/** Lists each link once, even if only one side knows it. */
function linksOf(network: LocalNetwork, peers: readonly PeerState[], misses: Misses): NetworkLink[] {
  const at = now();
  const dialects = new Map(peers.map(({ name, dialect }) => [name, dialect]));
  const names = new Map(peers.flatMap(({ id, name }) => (id === null ? [] : [[id, name] as const])));
  const links = new Map<string, { a: string; b: string; sides: number; roots: Set<string> }>();
  const linkOf = (one: string, other: string) => {
    const [a, b] = one < other ? [one, other] : [other, one];
    const link = links.get(`${a} ${b}`) ?? { a, b, sides: 0, roots: new Set() };
    links.set(`${a} ${b}`, link);
    return link;
  };
  for (const { name, neighbors } of peers) {
    for (const other of neighbors) if (dialects.has(other)) linkOf(name, other).sides++;
  }
  // A classic peer leaves a silent neighbor out of `neighbors`, but keeps the link until the third miss.
  for (const { observer, peer } of misses) if (dialects.has(peer)) linkOf(observer, peer).sides++;
  for (const { name, peer } of network.running.peers) {
    for (const tree of peer.native?.watch.inspection.trees(at) ?? []) {
      if (!tree.isInUse) continue;
      for (const { id } of tree.eager) {
        const other = names.get(id);
        const link = other === undefined ? undefined : links.get(keyOf(name, other));
        link?.roots.add(names.get(tree.root) ?? tree.root);
      }
    }
  }
  return [...links.values()].map(({ a, b, sides, roots }) => {
    const isNative = dialects.get(a) === "native" && dialects.get(b) === "native";
    const kind = !isNative ? "classic" : roots.size > 0 ? "eager" : "lazy";
    return { a, b, kind, roots: [...roots], isTwoWay: sides > 1, isCut: network.faults.isCut(a, b) };
  });
}
