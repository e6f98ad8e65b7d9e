/**
 * Compares the gossip with Serf and js-libp2p's gossipsub: its cost, its failure detection, and its deliveries under
 * packet loss and after a partition. The figures are for docs/performance.md.
 *
 * Each process has a network namespace, on one bridge. `--round-trip-ms` puts a relay in its place, which
 * delays each packet, and has no Ethernet headers to count. All systems are encrypted, and otherwise
 * have their default options. The processes take turns to publish four messages per second, and each message makes a
 * *delivery* at every other process. A message has 200 bytes of random text, because Serf compresses its packets.
 * `gossip/parts.ts` has the scenes, and `gossip/faults.ts` the bad networks. The systems take turns, and each figure is
 * the median of the rounds, with their range.
 *
 * - Bytes and packets are those that a host's device sends, with all headers from Ethernet up, TCP's acknowledgements
 *   and ARP. The cost of a delivery includes the upkeep of all processes. CPU and memory come from `/proc`.
 * - The hosts belong to three zones in turn. Only the system `zones` is told so.
 * - `messages` measures processes that have run for 10 s, and `warm` the same after another minute.
 * - Only Hearsay publishes without retention, and makes requests, 25 per second. Each goes to a random other process, which echoes its 200 bytes.
 * - The parts of a turn share their processes, so only its first fault with loss finds them unprepared.
 * - With `--peers 64`, each process publishes so rarely that Hearsay uses its broadcast trees.
 * - In the system `working`, each process blocks its event loop for 7 ms in every 20, without using a core.
 * - Losses are random, and nftables takes no random seed. So the slowest delivery varies by a factor of two or more.
 * - Serf broadcasts user events without coalescing. Its times include starting `serf event`, but its CPU does not.
 * - gossipsub has no member list, and keeps messages for only a few seconds: see `rivals/gossipsub-member.mjs`.
 */
import { buildRelease, lastRelease } from "../tools/build/release.ts";
import { Cluster } from "./gossip/cluster.ts";
import { Hosts } from "./gossip/hosts.ts";
import { type GossipPart, play, type Script } from "./gossip/parts.ts";
import type { GossipRow } from "./gossip/rows.ts";
import { type GossipSystem, lackOf, type Programs, prepareSystem } from "./gossip/systems.ts";
import { type Stage, takeTurns } from "./gossip/turns.ts";
import { BenchError, inWorkspace } from "./harness/workspace.ts";

/** Options of the benchmark. */
export interface GossipOptions extends Programs {
  readonly peers: number;
  readonly systems: readonly GossipSystem[];
  readonly parts: readonly GossipPart[];
  readonly script: Script;
  readonly rounds: number;
  /** The delay that is added to each round trip. */
  readonly roundTripMs: number;
  /** Whether the systems run at the same time, instead of in turns. */
  readonly together?: boolean | undefined;
  /** The limit for the whole run. */
  readonly minutes: number;
  readonly progress: (line: string) => void;
}

/**
 * Measures the systems in turns. It reports and leaves out a system whose programs are missing.
 *
 * @throws BenchError if no system can run, or this machine can't provide the hosts
 */
export function benchGossip(options: GossipOptions): Promise<GossipRow[]> {
  const { peers, parts, script, rounds, together, minutes, progress } = options;
  return inWorkspace(async (folder, signal) => {
    const systems = options.systems.filter((system) => {
      const lack = lackOf(system, options);
      if (lack !== undefined) progress(`${system} is left out: ${lack}`);
      return lack === undefined;
    });
    if (systems.length === 0) throw new BenchError("none of the systems can run");
    // A machine without namespaces gets one error, instead of one for each system and part.
    (await Hosts.create(1)).close();
    if (systems.includes("release")) await buildRelease(lastRelease, folder);

    async function open(system: GossipSystem, stop: AbortSignal): Promise<Stage> {
      const startMember = await prepareSystem(system, { ...options, release: folder }, progress);
      // New hosts have none of the earlier stage's sockets, which the kernel would keep retransmitting from.
      const hosts = await Hosts.create(peers, options.roundTripMs);
      const cluster = new Cluster(hosts, startMember, stop, progress);
      return {
        async play(part) {
          await cluster.restore();
          return play[part](cluster, script);
        },
        async close() {
          await cluster.end();
          hosts.close();
        },
      };
    }

    return takeTurns({ systems, parts, rounds, together, limitMs: 60_000 * minutes, open, signal, progress });
  });
}
