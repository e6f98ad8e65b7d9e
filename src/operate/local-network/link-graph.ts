/** The links between the peers of a local network, as a graph of their names. */

/** Links that both sides know: each once, as a pair of names. */
export function twoWayLinks(neighbors: ReadonlyMap<string, ReadonlySet<string>>): [string, string][] {
  const pairs: [string, string][] = [];
  for (const [name, others] of neighbors) {
    for (const other of others) {
      if (name < other && neighbors.get(other)?.has(name)) pairs.push([name, other]);
    }
  }
  return pairs;
}

/** Number of peers that `first` reaches over these links, itself included. */
export function reachableFrom(first: string | undefined, links: readonly (readonly [string, string])[]): number {
  if (first === undefined) return 0;
  const adjacency = new Map<string, string[]>();
  for (const [a, b] of links) {
    adjacency.set(a, [...(adjacency.get(a) ?? []), b]);
    adjacency.set(b, [...(adjacency.get(b) ?? []), a]);
  }
  const found = new Set([first]);
  for (const name of found) for (const next of adjacency.get(name) ?? []) found.add(next);
  return found.size;
}
