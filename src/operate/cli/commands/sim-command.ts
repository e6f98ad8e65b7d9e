/** The flags and the help of `hearsay sim`. */

import { Command, Option } from "commander";
import { randomSeedMax } from "../../../sim/scenario/checks.ts";
import { lazyAction } from "../action.ts";
import { usageFailure } from "../failure.ts";
import { day, everyOption, messagesMax } from "../options/flags.ts";
import { countValue, durationValue, latencyValue, messageValue, windowValue } from "../options/values.ts";
import { replayCommand } from "./replay-command.ts";
import { bandwidthValue, faultValues, rateValue, withoutValue } from "./sim/fault-options.ts";
import { coresValue, costValue } from "./sim/processor-options.ts";

/** Defines `hearsay sim` and its subcommands, and refuses flags that would have no effect. */
export function simCommand(): Command {
  return new Command("sim")
    .summary("simulate a network with faults")
    .description(
      "Simulates a network with the faults that you choose. The peers run the real protocol code, in virtual time. The command " +
        "checks the guarantees of the protocol, such as that no message is lost. If one is violated, the exit code is 1. The same " +
        "--random-seed gives the same run.\n\n" +
        "A <fault> has a number of peers and a time: 3@10s means 3 peers after 10 seconds, 50%@10s means half of all peers. Some " +
        "faults have a duration: 2@10s+5s lasts 5 seconds. Options with a <fault> can be repeated. If two of the same kind overlap, the later one wins.",
    )
    .option("--peers <count>", "number of peers at the start", countValue(1, 1_000_000), 100)
    .option("--seeds <count>", "number of seeds; with 0, each peer joins through another", countValue(0, 50), 3)
    .addOption(
      new Option("--for <time>", "virtual time with messages and faults")
        .argParser(durationValue(1_000, 30 * day))
        .default(60_000, "60s"),
    )
    .addOption(
      new Option("--calm <time>", "virtual time without faults, between --for and the final checks")
        .argParser(durationValue(0, day))
        .default(20_000, "20s"),
    )
    .addOption(
      new Option("--latency <range>", "one-way latency of a packet: a time such as 20ms, or a range")
        .argParser(latencyValue)
        .default([10, 50], "10ms..50ms"),
    )
    .addOption(
      new Option("--loss <share>", "packet loss rate, such as 5%; TCP retransmits lost packets")
        .argParser(rateValue)
        .default(0, "0%"),
    )
    .addOption(everyOption("interval between messages in the whole network (default: 1s)"))
    .option(
      "--messages <count>",
      "number of messages; without --every, they are spread over --for (default: as many as fit)",
      countValue(0, messagesMax),
    )
    .option("--bytes <count>", "payload bytes of each message", countValue(0, 1_048_576), 64)
    .option(
      "--bandwidth <rate>",
      "upload bandwidth per peer, such as 1MB/s or 10Mbit/s (default: no limit)",
      bandwidthValue,
    )
    .option("--link-bandwidth <rate>", "bandwidth per link, in each direction (default: no limit)", bandwidthValue)
    .option(
      "--cores <count>",
      "simulate CPU time on this many shared cores; the value each means one core per peer (default: unlimited CPU)",
      coresValue,
    )
    .option(
      "--cost <name=ms>",
      "with --cores: override a CPU cost, such as handshakeMs=8.8; can be repeated",
      costValue,
    )
    .addOption(
      new Option(
        "--directory <kind>",
        "peers that each peer knows: all (full), or only its neighbors (default: full)",
      ).choices(["full", "neighbors"]),
    )
    .option("--kill <fault>", "crash peers, as with SIGKILL", faultValues.kill)
    .option("--freeze <fault>", "pause peers, as with SIGSTOP (default duration: 5s)", faultValues.freeze)
    .option(
      "--restart <fault>",
      "restart stopped peers, with the same identity and address, but no message history",
      faultValues.restart,
    )
    .option("--join <fault>", "start new peers", faultValues.join)
    .option("--leave <fault>", "shut peers down gracefully", faultValues.leave)
    .option(
      "--partition <fault>",
      "partition peers from the others (default duration: until the end of --for)",
      faultValues.partition,
    )
    .option("--deafen <fault>", "drop all packets to these peers (default duration: 20s)", faultValues.deafen)
    .option(
      "--suspend <fault>",
      "suspend the machines of these peers; afterwards the peers continue with their old state (default duration: 20s)",
      faultValues.suspend,
    )
    .option(
      "--clog <fault>",
      "delay all packets from and to these peers until the end of the fault, for up to 120s (default duration: 5s)",
      faultValues.clog,
    )
    .option(
      "--slow <fault>",
      "slow peers down: with 20ms:2@10s, 2 peers need 20 ms more for each input (default duration: 10s)",
      faultValues.slow,
    )
    .option(
      "--overload <fault>",
      "with --cores: with 64:2@10s, 64 other programs compete for CPU on the machines of 2 peers (default duration: 10s)",
      faultValues.overload,
    )
    .option("--redial <fault>", "let peers open a second link to each of their neighbors", faultValues.redial)
    .option("--reset <fault>", "reset all connections of these peers", faultValues.reset)
    .option(
      "--corrupt <fault>",
      "make peers malicious, for example flooder:1@5s; kinds: silent-relay, false-accuser, garbage, flooder, forger, impostor, replayer, number-grabber",
      faultValues.corrupt,
    )
    .option("--scenario <file>", "read the whole scenario from a JSON file (default: the other options describe it)")
    .option(
      "--swarm <count>",
      "run this number of random scenarios, with consecutive random seeds (default: the one that the options describe)",
      countValue(1, 10_000_000),
    )
    .option(
      "--swarm-time <time>",
      "with --swarm: start no further scenario after this much real time (default: no limit)",
      durationValue(1_000, day),
    )
    .option(
      "--without <name>",
      "with --swarm: leave out a kind of fault, such as restart or false-accuser; can be repeated",
      withoutValue,
    )
    .option(
      "--random-seed <number>",
      "seed of the random generator; the same value reproduces the run (default: 1, or the number in --scenario)",
      countValue(0, randomSeedMax),
    )
    .option(
      "--trace <file>",
      "write all events to this file, one JSON object per line, for sim replay (default: no file)",
    )
    .option(
      "--spacetime <file>",
      "write an SVG diagram of the messages between peers to this file, for up to 30 peers and 4,000 arrows (default: no file)",
    )
    .option(
      "--window <range>",
      "with --spacetime: time range to draw, such as 9.5s..11s (default: one second around the highlighted message)",
      windowValue,
    )
    .option(
      "--highlight <name>",
      "with --spacetime: message to highlight, such as 3#12, which is message 12 of peer 3 (default: the first in the window, or after all peers have joined)",
      messageValue,
    )
    .option("--shrink", "if a guarantee is violated, search for a smaller scenario that reproduces it")
    .addCommand(replayCommand())
    .addHelpText("after", simHelp)
    .hook("preAction", (sim, called) => (called === sim ? checkSimOptions(sim) : refuseStray(sim, called)))
    .action(lazyAction(async () => (await import("./sim/run-sim.ts")).runSim));
}

/** Refuses options of an outer command before the name of an inner one, where they would have no effect. */
function refuseStray(outer: Command, called: Command): void {
  const isGiven = (one: Option) => outer.getOptionValueSource(one.attributeName()) === "cli";
  const stray = outer.options.find((one) => isGiven(one) && !ofEveryCommand.includes(one.attributeName()));
  if (stray === undefined) return;
  const [before, after] = [outer.name(), called.name()];
  throw usageFailure(
    `${stray.long} is an option of ${before}, not of ${after}: write the options of ${after} after its name`,
  );
}

/** Options that may also appear before the name of any command. */
const ofEveryCommand = ["json", "color"];

/** Options that work with `--scenario` or `--swarm`. All others describe the scenario. */
const allowedWithScenario = new Set(
  "scenario swarm swarmTime without randomSeed trace spacetime window highlight shrink json color".split(" "),
);

/** Throws a usage failure for options that `--scenario` or `--swarm` would override. */
function checkSimOptions(called: Command): void {
  const { scenario, swarm } = called.opts();
  const source = swarm !== undefined ? "--swarm" : scenario !== undefined ? "--scenario" : undefined;
  if (source === undefined) return;
  for (const option of called.options) {
    const name = option.attributeName();
    if (allowedWithScenario.has(name) || called.getOptionValueSource(name) !== "cli") continue;
    throw usageFailure(`${option.long} has no effect with ${source}, which sets the whole scenario`);
  }
}

const simHelp = `
If a guarantee is violated, the command prints its name, the two conflicting
lines of the trace, and a command that reproduces the run. The simulator tests
Hearsay's protocol. To test your application, use createTestNetwork.

Bandwidth counts the protocol's bytes, without TCP and IP headers. Excess data
waits at the sender, whose links are served in turn. As with real sockets, a
link is congested at 1 MiB of waiting data, and dropped at 17 MiB. Downloads are
not limited.

The file of --scenario has the fields of the type Scenario of hearsay/sim, all
of which are optional:
  {
    "peers": 20,
    "forMs": 60000,
    "network": { "lossRate": 0.01 },
    "steps": [
      { "atMs": 10000, "do": "partition", "who": { "share": 0.5 } },
      { "atMs": 30000, "do": "heal" },
      { "atMs": 40000, "do": "freeze", "who": { "count": 2 }, "forMs": 8000 }
    ]
  }

A run needs about 60 kB per peer, plus 100 bytes per entry in each peer's member
list. That is 0.5 GB for 2,000 peers and 11 GB for 10,000, or with --directory
neighbors 6.5 GB for 100,000. A network that does not fit in the heap is refused
with exit code 2. NODE_OPTIONS=--max-old-space-size=8192 raises the limit to 8
GB.

Examples:
  hearsay sim --peers 1000 --loss 5% --kill 50%@10s --random-seed 42
  hearsay sim --peers 20 --partition 50%@10s+20s --trace run.ndjson
  hearsay sim --peers 12 --kill 2@9.3s --spacetime run.svg --window 9s..10s
  hearsay sim --peers 32 --cores 2 --overload 64:100%@10s+10s
  hearsay sim --swarm 100 --shrink
  hearsay sim --scenario split.json --json
  hearsay sim replay run.ndjson`;
