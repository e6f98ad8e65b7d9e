/** `INFO`: the fields that clients, `redis-cli --stat` and redis_exporter read, and the state of the peer. */
import type { Binary } from "../resp/binary.ts";
import { verbatim } from "../resp/replies.ts";
import { type Host, isSubscribed, keywordOf, redisVersion, type Session } from "./session.ts";

type Fields = Record<string, string | number>;

const sections: Readonly<Record<string, (host: Host) => Fields>> = {
  Server(host) {
    const uptimeS = Math.floor((performance.now() - host.startedAt) / 1000);
    return {
      redis_version: redisVersion,
      server_name: "hearsay",
      redis_mode: "standalone",
      process_id: process.pid,
      tcp_port: host.port,
      uptime_in_seconds: uptimeS,
      uptime_in_days: Math.floor(uptimeS / 86_400),
    };
  },
  Clients: (host) => ({
    connected_clients: host.clients.size,
    maxclients: host.maxClients,
    blocked_clients: 0,
    pubsub_clients: [...host.clients].filter(isSubscribed).length,
  }),
  Memory() {
    const rss = residentBytes();
    return {
      used_memory: rss,
      used_memory_human: `${(rss / 2 ** 20).toFixed(2)}M`,
      used_memory_rss: rss,
      maxmemory: 0,
      maxmemory_policy: "noeviction",
    };
  },
  Persistence: () => ({ loading: 0, rdb_bgsave_in_progress: 0, aof_enabled: 0, aof_rewrite_in_progress: 0 }),
  Stats: ({ statistics, hub: { subscriptions } }) => ({
    pubsub_channels: subscriptions.size("channel"),
    pubsub_patterns: subscriptions.size("pattern"),
    pubsubshard_channels: subscriptions.size("shard"),
    total_connections_received: statistics.connections,
    total_commands_processed: [...statistics.commands.values()].reduce((sum, { calls }) => sum + calls, 0),
    total_net_input_bytes: statistics.inputBytes,
    total_net_output_bytes: statistics.outputBytes,
    total_error_replies: statistics.errorReplies,
    rejected_connections: statistics.rejectedConnections,
    expired_keys: 0,
    evicted_keys: 0,
    keyspace_hits: 0,
    keyspace_misses: 0,
  }),
  Replication: () => ({ role: "master", connected_slaves: 0 }),
  CPU() {
    const { system, user } = process.cpuUsage();
    return { used_cpu_sys: (system / 1e6).toFixed(6), used_cpu_user: (user / 1e6).toFixed(6) };
  },
  Commandstats: ({ statistics }) =>
    Object.fromEntries(
      Array.from(statistics.commands, ([name, { calls, ms, rejected, failed }]) => {
        const time = `usec=${Math.round(ms * 1000)},usec_per_call=${((ms * 1000) / (calls || 1)).toFixed(2)}`;
        return [`cmdstat_${name}`, `calls=${calls},${time},rejected_calls=${rejected},failed_calls=${failed}`];
      }),
    ),
  Cluster: () => ({ cluster_enabled: 0 }),
  Hearsay({ hub }) {
    const { neighbors, others } = hub.reach;
    return {
      hearsay_status: !hub.isReady ? "joining" : neighbors === 0 ? "alone" : "connected",
      hearsay_neighbors: neighbors,
      hearsay_other_peers: others,
      hearsay_refused_commands: hub.refusals.count,
      hearsay_dropped_clients: hub.dropped,
    };
  },
  Keyspace: () => ({}),
};

/**
 * The resident memory of this process, or 0 if unknown. On Linux it is read from /proc, which fails when the process
 * has too many open files.
 */
function residentBytes(): number {
  try {
    return process.memoryUsage.rss();
  } catch {
    return 0;
  }
}

/** Runs `INFO`. As in Redis, the default sections are all but `Commandstats`. */
export function info({ host, protocol }: Session, words: readonly Binary[]): Binary {
  const wanted = new Set(words.length > 1 ? words.slice(1).map(keywordOf) : ["default"]);
  const isWanted = (title: string): boolean =>
    ["all", "everything", title.toLowerCase()].some((word) => wanted.has(word)) ||
    (wanted.has("default") && title !== "Commandstats");
  const texts = Object.entries(sections)
    .filter(([title]) => isWanted(title))
    .map(([title, fieldsOf]) => {
      const lines = Object.entries(fieldsOf(host)).map(([name, value]) => `${name}:${value}\r\n`);
      return `# ${title}\r\n${lines.join("")}`;
    });
  return verbatim(protocol, texts.join("\r\n"));
}
