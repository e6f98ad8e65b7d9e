/** `npm run lab -- fleet`: runs a simulated fleet, and prints its figures. */
import { Command, InvalidArgumentError, Option } from "commander";
import { coresValue, costValue } from "../../../src/operate/cli/commands/sim/processor-options.ts";
import { exitFailed, exitFine } from "../../../src/operate/cli/exit-codes.ts";
import { countValue, durationValue, latencyValue } from "../../../src/operate/cli/options/values.ts";
import { type PeerTuning, peerConfig } from "../../../src/protocol/core/config.ts";
import type { ProcessorModel } from "../../../src/sim/processors/model.ts";
import { type FleetOptions, type FleetReport, runFleet } from "./fleet.ts";
import { type Kind, kinds } from "./load.ts";
import type { Span } from "./report.ts";

interface Flags extends Omit<FleetOptions, "processors"> {
  readonly cores: ProcessorModel["cores"];
  readonly cost?: ProcessorModel["costs"];
  readonly for?: number;
  readonly joinLimit?: number;
  readonly latency?: FleetOptions["latencyMs"];
  readonly timeline?: boolean;
  readonly json?: boolean;
}

const duration = durationValue(0, 3_600_000);
/** Types of frames in a line of the timeline. */
const typesShown = 6;

/** The command, with its options. */
export function fleetCommand(): Command {
  return new Command("npm run lab -- fleet")
    .description(
      "Starts all peers together, on processors. Each second, the fleet then makes 10 broadcasts, 40 messages with " +
        "retain: false, and 40 requests. The exit code is 1 if a call fails, a message is missing, or a peer is declared dead.",
    )
    .option("--peers <count>", "number of peers", countValue(4, 10_000), 32)
    .addOption(new Option("--cores <count>", "cores that all peers share, or each").argParser(coresValue).default(2))
    .option("--cost <name=ms>", "change a cost, such as handshakeMs=8.8; can be repeated", costValue)
    .option("--for <time>", "duration of the load (default: 30s)", duration)
    .option("--kinds <list>", `kinds of calls, separated by commas (default: ${kinds})`, kindsValue)
    .option("--overload <burst>", "other programs on each machine during the load, such as 64@10s+10s", overloadValue)
    .option("--burst <span>", "all peers call at full speed during the load, such as 10s+10s", burstValue)
    .option("--latency <range>", "one-way latency (default: 1ms)", latencyValue)
    .option("--config <json>", "changes to the peers' tunables", configValue)
    .option("--join-limit <time>", "give up if the peers have not joined by then (default: 90s)", duration)
    .option("--random-seed <number>", "number for all random choices (default: 1)", countValue(0, 2 ** 31))
    .option("--timeline", "print a line for each virtual second")
    .option("--json", "print one JSON object per line")
    .exitOverride()
    .configureOutput({ outputError: () => {} })
    .action(async (flags: Flags) => {
      const print = (second: Span) => console.log(flags.json ? JSON.stringify(second) : lineOf(second, typesShown));
      const report = await runFleet({
        ...flags,
        processors: { cores: flags.cores, costs: flags.cost },
        forMs: flags.for,
        joinLimitMs: flags.joinLimit,
        latencyMs: flags.latency,
        progress: flags.timeline ? print : undefined,
      });
      console.log(flags.json ? JSON.stringify(report) : textOf(report));
      const { joinMs, failed, missing, falseDeaths } = report;
      const isFine = joinMs !== undefined && Object.keys(failed).length + missing + falseDeaths === 0;
      process.exitCode = isFine ? exitFine : exitFailed;
    });
}

function textOf({ joinMs, calls, failed, missing, falseDeaths, links, join, first, last, whole }: FleetReport): string {
  const spans = joinMs === undefined ? { join } : { join, first, last, whole };
  return [
    `joined  ${joinMs === undefined ? "never" : `${joinMs} ms`}`,
    `calls   ${calls}; failed: ${listOf(failed) || 0}; missing: ${missing}; false deaths: ${falseDeaths}`,
    `links   ${links.mean.toFixed(1)} for a peer, at most ${links.most}; stray: ${links.stray}`,
    ...Object.entries(spans).map(([name, span]) => `${name.padEnd(8)}${lineOf(span).replaceAll(" | ", "\n        ")}`),
  ].join("\n");
}

function lineOf(span: Span, typesMax?: number): string {
  const { fromMs, toMs, corePercent, dials, handshakes, signatures, suspicions, deaths } = span;
  const delays = Object.entries(span.delays).map(([kind, { p50Ms, p99Ms }]) => `${kind} ${p50Ms}/${p99Ms}`);
  return [
    `${fromMs / 1_000}..${toMs / 1_000} s: ${corePercent.toFixed(0)} % of a core, ` +
      listOf({ dials, handshakes, signatures, suspicions, deaths }),
    `upkeep of a peer: ${span.upkeepFramesPerS.toFixed(1)} frames/s, ${span.upkeepMsPerS.toFixed(2)} ms/s`,
    ...(delays.length === 0 ? [] : [`p50/p99 ms: ${delays.join(", ")}`]),
    `frames: ${listOf(span.frames, typesMax)}`,
  ].join(" | ");
}

function listOf(counts: Readonly<Record<string, number>>, most?: number): string {
  const entries = Object.entries(counts).slice(0, most);
  return entries.map(([name, count]) => `${count} ${name}`).join(", ");
}

function kindsValue(text: string): Kind[] {
  const chosen = text.split(",") as Kind[];
  if (chosen.every((kind) => kinds.includes(kind))) return chosen;
  throw new InvalidArgumentError(`Expected some of ${kinds.join(", ")}.`);
}

function overloadValue(text: string): FleetOptions["overload"] {
  const match = /^(\d+)@(.+)\+(.+)$/.exec(text);
  if (match === null) throw new InvalidArgumentError("Expected programs, a time and a duration, such as 64@10s+10s.");
  return { programs: Number(match[1]), atMs: duration(match[2]!), forMs: duration(match[3]!) };
}

function burstValue(text: string): FleetOptions["burst"] {
  const match = /^(.+)\+(.+)$/.exec(text);
  if (match === null) throw new InvalidArgumentError("Expected a time and a duration, such as 10s+10s.");
  return { atMs: duration(match[1]!), forMs: duration(match[2]!) };
}

function configValue(text: string): PeerTuning {
  try {
    const config: PeerTuning = JSON.parse(text);
    peerConfig(config);
    return config;
  } catch (error) {
    throw new InvalidArgumentError((error as Error).message);
  }
}
