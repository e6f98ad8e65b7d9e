/** Maps keys to shards, and shards to hosts. Processes of all releases must compute the same results. */

/** The finalizer of MurmurHash3. */
function mix(value: number): number {
  const first = Math.imul(value ^ (value >>> 16), 0x85eb_ca6b);
  const second = Math.imul(first ^ (first >>> 13), 0xc2b2_ae35);
  return (second ^ (second >>> 16)) >>> 0;
}

/** FNV-1a over UTF-16 code units. It is mixed, because its low bits depend only on the low bits of the text. */
function hashOf(text: string): number {
  let hash = 0x811c_9dc5;
  for (let index = 0; index < text.length; index++) hash = Math.imul(hash ^ text.charCodeAt(index), 0x0100_0193);
  return mix(hash);
}

/** The shard of a key. */
export function shardOfKey(key: string, count: number): number {
  return hashOf(key) % count;
}

/**
 * The owner of each shard, as an index into `hosts`. The numbers of shards of any two hosts differ by at most one.
 *
 * Each pair of a shard and a host has a pseudo-random distance. Pairs are matched from the nearest on, unless the shard
 * has a host or the host is full. Most shards so get their nearest host, as in rendezvous hashing, and stay there when
 * other hosts come and go. Assigning shards in their own order instead would move all later ones at each change.
 *
 * @param hosts - distinct names, sorted
 */
export function assign(name: string, count: number, hosts: readonly string[]): number[] {
  if (hosts.length === 0) return [];
  const seeds = hosts.map((host) => hashOf(`${name}/${host}`));
  const owners = new Array<number>(count).fill(-1);
  const loads = hosts.map(() => 0);
  const share = Math.floor(count / hosts.length);
  let extras = count % hosts.length;
  const hasRoom = (host: number): boolean => loads[host]! < share + Math.sign(extras);
  // Sorting all pairs would block the event loop. Each pass sorts only those within a distance, which then doubles.
  for (let reach = 2 ** 32 / hosts.length; owners.includes(-1); reach *= 2) {
    const free = [...hosts.keys()].filter(hasRoom);
    const pairs: { distance: number; shard: number; host: number }[] = [];
    for (let shard = 0; shard < count; shard++) {
      if (owners[shard] !== -1) continue;
      const point = mix(shard + 1);
      for (const host of free) {
        const distance = mix(point ^ seeds[host]!);
        if (distance < reach) pairs.push({ distance, shard, host });
      }
    }
    for (const { shard, host } of pairs.sort((one, other) => one.distance - other.distance)) {
      if (owners[shard] !== -1 || !hasRoom(host)) continue;
      owners[shard] = host;
      if (++loads[host]! > share) extras--;
    }
  }
  return owners;
}
