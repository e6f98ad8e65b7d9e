/** The benchmark `broadcast`: the throughput of full batches, and the latency of single messages to the last peer. */
import type { Command } from "commander";
import { integer, integers, someOf } from "../flags.js";
import type { Comparison } from "../harness/harness.js";
import { rolesOf } from "../harness/loads.js";
import { catalog, type Systems, select } from "../systems/catalog.js";
import { type HarnessFlags, harnessCommand, measure } from "./command.js";

interface Flags extends HarnessFlags {
  readonly peers: readonly number[];
  readonly bytes: readonly number[];
  readonly systems: readonly string[];
  readonly throughputSeconds: number;
  readonly latencySeconds: number;
  readonly window?: number;
  readonly allPublish?: boolean;
  readonly processes?: boolean;
  readonly onePerTurn?: boolean;
  readonly secret?: boolean;
  readonly quick?: boolean;
}

const systems: Systems = {
  hearsay: catalog.plain,
  "hearsay-secret": catalog.hearsay,
  "bare-tree": { adapter: "bare-tree", isPlain: true },
  mesh: catalog.mesh,
  jetstream: { ...catalog.jetstream, isPlain: true },
  "jetstream-tls": catalog.jetstream,
  nats: { ...catalog.nats, isPlain: true },
  "nats-tls": catalog.nats,
  redis: { ...catalog.redis, isPlain: true },
  gossipsub: { adapter: "gossipsub" },
  "gossipsub-fast": { adapter: "gossipsub", isPlain: true },
};

/** More payload bytes in flight would only wait in queues. */
const inFlightMaxBytes = 8_388_608;
const latencyMessagesPerS = 10;
/** Until a history holds this much, a measurement mostly reflects how fast the kernel allocates memory. */
const fullHistory = { messages: 100_000, bytes: 67_108_864 };
const quick = { rounds: 1, throughputSeconds: 1, latencySeconds: 2 };

/** The command. */
export const broadcastCommand: Command = harnessCommand("broadcast", 3)
  .description("throughput and latency to all peers, compared with brokers, gossipsub and bare sockets (Linux)")
  .option("--peers <list>", "sizes of the network", integers(2, 1_000), [8, 32, 64])
  .option("--bytes <list>", "sizes of a payload", integers(4, 1_048_576), [256, 1_024])
  .option("--throughput-seconds <n>", "seconds of each turn at full speed", integer(1, 60), 3)
  .option("--latency-seconds <n>", "seconds of each turn at ten messages a second", integer(1, 60), 5)
  .option(
    "--window <n>",
    "most messages of each publisher in flight (default: 256; with --processes 4096)",
    integer(1, 65_536),
  )
  .option("--all-publish", "let all peers publish, not only one")
  .option("--processes", "give each peer a process of its own")
  .option("--one-per-turn", "let a peer publish one message in each turn of the event loop")
  .option("--secret", "compare only Hearsay with and without a secret")
  .option("--systems <list>", "what to measure", someOf("Systems", Object.keys(systems)), Object.keys(systems))
  .option("--quick", "measure one short round only, for a first impression")
  .action((given: Flags) => {
    const flags = { ...given, ...(given.quick && quick) };
    const comparisons = flags.peers.flatMap((peers) => flags.bytes.map((bytes) => comparisonOf(peers, bytes, flags)));
    return measure(comparisons, flags, ["deliveriesPerS", "lastP50Ms", "lastP99Ms"]);
  });

function comparisonOf(peers: number, bytes: number, flags: Flags): Comparison {
  const publishers = flags.allPublish ? peers : 1;
  const windowMax = Math.ceil(inFlightMaxBytes / bytes / publishers);
  const window = Math.min(flags.window ?? (flags.processes ? 4_096 : 256), windowMax);
  const variation = { bytes, window, ...(flags.onePerTurn && { burstMax: 1 }) };
  const roles = rolesOf(flags.allPublish ? "full-all" : "full-one", peers, variation);
  return {
    systems: select(systems, (name, { adapter }) =>
      flags.secret ? adapter === "hearsay" : flags.systems.includes(name),
    ),
    isOneProcess: !flags.processes,
    loads: [
      {
        name: "throughput",
        roles,
        turnMs: 1_000 * flags.throughputSeconds,
        warmUpMs: flags.quick ? 2_000 : 30_000,
        warmUpMessagesMax: Math.min(fullHistory.messages, fullHistory.bytes / bytes),
      },
      {
        name: "latency",
        roles: roles.map((role) => (role.pace ? { ...role, pace: latencyMessagesPerS / publishers } : role)),
        turnMs: 1_000 * flags.latencySeconds,
        warmUpMs: 0,
      },
    ],
  };
}
