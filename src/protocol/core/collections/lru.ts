/** Sets an entry as the newest of a map. If the map then has more than `sizeMax` entries, the oldest one is dropped. */
export function lruSet<Key, Value>(map: Map<Key, Value>, key: Key, value: Value, sizeMax: number): void {
  map.delete(key);
  map.set(key, value);
  if (map.size > sizeMax) map.delete(map.keys().next().value!);
}
