/** The shape of a network, from what each peer believes. */

/** The neighbors that each peer names. */
export type Graph<Key> = ReadonlyMap<Key, readonly Key[]>;

/** Only the links that both sides name. */
export function twoWay<Key>(graph: Graph<Key>): Graph<Key> {
  return new Map([...graph].map(([one, others]) => [one, others.filter((other) => graph.get(other)?.includes(one))]));
}

/** The links that only one of two peers in the graph names. */
export function oneWayLinks<Key>(graph: Graph<Key>): string[] {
  return [...graph].flatMap(([one, others]) =>
    others.filter((other) => graph.get(other)?.includes(one) === false).map((other) => `${one} → ${other}`),
  );
}

/** The sizes of the parts that two-way links connect, the largest first. */
export function componentsOf<Key>(graph: Graph<Key>): number[] {
  const links = twoWay(graph);
  const unseen = new Set(graph.keys());
  const sizes: number[] = [];
  for (const first of unseen) {
    const part = new Set([first]);
    for (const one of part) {
      unseen.delete(one);
      for (const other of links.get(one)!) part.add(other);
    }
    sizes.push(part.size);
  }
  return sizes.sort((a, b) => b - a);
}
