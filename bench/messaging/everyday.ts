/** The benchmark `everyday`: a process for each peer, encrypted links, and any load at any size. */
import type { Command } from "commander";
import { integer, integers, someOf } from "../flags.ts";
import type { Comparison } from "../harness/harness.ts";
import { atRate, type LoadName, loadNames, rolesOf, type Variation } from "../harness/loads.ts";
import { catalog, select } from "../systems/catalog.ts";
import { durationsOf, measure, type TimedFlags, timedCommand } from "./command.ts";

interface Flags extends TimedFlags, Variation {
  readonly loads: readonly LoadName[];
  readonly systems: readonly string[];
  readonly peers: readonly number[];
  readonly ratePercent: number;
}

/** The command. */
export const everydayCommand: Command = timedCommand("everyday", { rounds: 12, seconds: 1, warmUpSeconds: 15 })
  .description("many kinds of traffic with a secret, compared with JetStream, NATS, Redis and a bare TLS mesh (Linux)")
  .option("--loads <list>", "kinds of traffic", someOf("Loads", loadNames), loadNames)
  .option(
    "--systems <list>",
    "what to measure; also Hearsay as unretained (retain: false), trees or straight (at any size), plain (no secret), and its last release",
    someOf("Systems", Object.keys(catalog)),
    ["hearsay", "jetstream", "nats", "redis", "mesh"],
  )
  .option("--peers <list>", "numbers of processes", integers(3, 256), [8])
  .option("--bytes <n>", "size of a payload (default: 256, except in bystander and large)", integer(4, 1_048_576))
  .option("--rate-percent <n>", "scales the rates of the loads", integer(1, 100_000), 100)
  .option("--window <n>", "most messages of each publisher in flight at full speed", integer(1, 65_536), 4_096)
  .action((flags: Flags) => {
    const comparisons = flags.peers.flatMap((peers) => flags.loads.map((name) => comparisonOf(name, peers, flags)));
    return measure(comparisons, flags, ["messagesPerS", "cpuPercent", "peerMiB"]);
  });

function comparisonOf(name: LoadName, peers: number, flags: Flags): Comparison {
  return {
    systems: select(catalog, (system) => flags.systems.includes(system)),
    load: { name, roles: atRate(rolesOf(name, peers, flags), flags.ratePercent / 100), ...durationsOf(flags) },
  };
}
