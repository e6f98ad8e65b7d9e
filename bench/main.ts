/** `npm run -s bench -- <name>`: measures what the project claims. The exit code is 1 if a benchmark's check fails. */
import { writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { Command, Option } from "commander";
import { svgOf } from "../tools/lab/picture/svg.ts";
import { agingTable } from "./aging/rows.ts";
import { type AgingOptions, agingLayouts, benchAging, periodMinDays } from "./aging.ts";
import { benchDirectory } from "./directory.ts";
import { table } from "./figures.ts";
import { buildFolder, integer, integers, jsonObject, nodeOption, someOf } from "./flags.ts";
import { defaultRates, type Kind, kinds, type Rates } from "./fleet/load.ts";
import { fleetTable } from "./fleet/rows.ts";
import { scenarioNames } from "./fleet/scenarios.ts";
import { fleetSystems } from "./fleet/systems.ts";
import { benchFleet, type FleetOptions } from "./fleet.ts";
import { benchFlows, type FlowsOptions, flowsTable } from "./flows.ts";
import { fullScript, gossipParts, quickScript } from "./gossip/parts.ts";
import { gossipTable } from "./gossip/rows.ts";
import { gossipSystems, isRival, usualGossipSystems } from "./gossip/systems.ts";
import { benchGossip, type GossipOptions } from "./gossip.ts";
import { BenchError } from "./harness/workspace.ts";
import { benchKeys, type KeysBenchOptions, keyLoads, keyParts, keysTable } from "./keys.ts";
import { benchMaps, mapsTable } from "./maps.ts";
import { compareCommand } from "./messaging/compare.ts";
import { everydayCommand } from "./messaging/everyday.ts";
import { progress, report } from "./output.ts";
import { queueTable } from "./queue/rows.ts";
import { benchQueue, type QueueBenchOptions, queueParts, usualQueueParts } from "./queue.ts";
import { benchRecovery, type RecoveryOptions, recoveryLayouts, recoveryParts, usualRecoveryParts } from "./recovery.ts";
import { benchRedis, redisTable } from "./redis.ts";
import { benchRestart, type RestartOptions, restartParts, restartTable } from "./restart.ts";
import { phases } from "./scale/phases.ts";
import { scalePicture } from "./scale/picture.ts";
import { scaleTable } from "./scale/rows.ts";
import { benchScale, type ScaleOptions } from "./scale.ts";
import { sceneTable } from "./scene-figures.ts";
import { benchShards, type ShardsBenchOptions, shardParts } from "./shards.ts";
import { benchSizing, sizingTable } from "./sizing.ts";
import { benchSocketIo } from "./socket.io.ts";
import { benchStart, type StartOptions } from "./start.ts";
import { ownBuild } from "./systems/setup.ts";
import { benchWeb, type WebOptions, webLoads, webTable } from "./web.ts";

interface FleetFlags extends Omit<FleetOptions, "rates" | "script" | "profileDir" | "progress"> {
  readonly json?: boolean;
  readonly profile?: string;
  readonly rivals: boolean;
  readonly kinds: readonly Kind[];
  readonly publishRate: number;
  readonly liveRate: number;
  readonly requestRate: number;
  readonly seconds: number;
  readonly warmUpSeconds: number;
  readonly burstSeconds: number;
  readonly burstWindow: number;
  readonly batch: number;
}

interface GossipFlags extends Omit<GossipOptions, "script" | "progress"> {
  readonly json?: boolean;
  readonly quick?: boolean;
  readonly seconds?: number;
  readonly rivals: boolean;
}

interface QueueFlags extends Omit<QueueBenchOptions, "progress"> {
  readonly json?: boolean;
}

interface MapsFlags {
  readonly json?: boolean;
  readonly entries: number;
  readonly profile?: string;
}

interface RecoveryFlags extends Omit<RecoveryOptions, "progress"> {
  readonly json?: boolean;
}

interface RestartFlags extends Omit<RestartOptions, "progress"> {
  readonly json?: boolean;
}

interface AgingFlags extends Omit<AgingOptions, "progress"> {
  readonly json?: boolean;
}

interface ScaleFlags extends Omit<ScaleOptions, "progress"> {
  readonly chart?: string;
  readonly json?: boolean;
  readonly rivals: boolean;
}

interface SizingFlags {
  readonly peers: readonly number[];
  readonly seconds: number;
}

const scaleSystems = ["hearsay", "memberlist"] as const;

const program = new Command("bench").description("Measures what Hearsay claims, side by side with other systems.");

program.addCommand(compareCommand).addCommand(everydayCommand);

program
  .command("gossip")
  .description("traffic, zones, failures, packet loss and a partition, beside Serf and gossipsub (Linux, as root)")
  .option("--peers <n>", "number of processes, each in its own network namespace", integer(4, 64), 12)
  .option("--systems <list>", `some of ${gossipSystems.join(", ")}`, someOf("Systems", gossipSystems), [
    ...usualGossipSystems,
  ])
  .option("--parts <list>", "the scenes to play", someOf("Parts", gossipParts), [...gossipParts])
  .option("--rounds <n>", "turns of each system; the result is the median", integer(1, 100), 3)
  .option("--seconds <n>", "the length of `messages`, and of each fault after its onset (default: 30)", integer(1, 600))
  .option("--round-trip-ms <n>", "delay that is added to each round trip", integer(0, 1_000), 0)
  .option("--together", "run the systems at the same time, which suits bytes and late deliveries, but not times")
  .option("--minutes <n>", "limit for the whole run", integer(1, 600), 240)
  .option("--quick", "play each scene for a few seconds only, to see whether everything runs")
  .addOption(
    new Option("--build <dir>", "the built checkout or package that runs as hearsay")
      .argParser(buildFolder)
      .default(ownBuild, "this one"),
  )
  .option("--baseline <dir>", "another one, which takes turns too", buildFolder)
  .option("--no-rivals", "leave out Serf, and gossipsub, whose packages would be installed first")
  .option("--json", "print one JSON object for each round, system and part")
  .action(async ({ json, quick, seconds, rivals, ...plan }: GossipFlags) => {
    const named = new Set(plan.baseline === undefined ? plan.systems : [...plan.systems, "baseline" as const]);
    const systems = gossipSystems.filter((name) => named.has(name) && (rivals || !isRival(name)));
    const script = { ...(quick ? quickScript : fullScript), ...(seconds && { measureMs: 1_000 * seconds }) };
    report(await benchGossip({ ...plan, systems, script, progress }), gossipTable, json);
  });

program
  .command("fleet")
  .description("many processes with a secret start together under load, beside NATS and a bare mesh with TLS (Linux)")
  .option("--peers <list>", "numbers of processes", integers(4, 256), [16, 32, 64])
  .option("--systems <list>", "what to measure", someOf("Systems", fleetSystems), [...fleetSystems])
  .option(
    "--scenarios <list>",
    `what happens under the load: all, or some of ${scenarioNames.join(", ")}`,
    (text) => (text === "all" ? scenarioNames : someOf("Scenarios", scenarioNames)(text)),
    ["steady"],
  )
  .option("--rounds <n>", "turns of each system; the result is the median", integer(1, 1_000), 3)
  .option("--seconds <n>", "seconds of steady load, also after a restart of all or a burst", integer(1, 3_600), 30)
  .option("--warm-up-seconds <n>", "seconds of load before a disturbance, and after a rollout", integer(1, 3_600), 10)
  .option("--kinds <list>", "kinds of calls", someOf("Kinds", kinds), [...kinds])
  .option("--publish-rate <n>", "broadcasts a second, of the whole fleet", integer(0, 10_000), defaultRates.publish)
  .option("--live-rate <n>", "messages with retain: false a second", integer(0, 10_000), defaultRates.live)
  .option("--request-rate <n>", "requests a second", integer(0, 10_000), defaultRates.request)
  .option("--handler-ms <n>", "processor time that each answer takes", integer(0, 10_000), 0)
  .option("--contacts <n>", "how many processes all name in their option peers", integer(1, 256), 3)
  .option("--batch <n>", "processes that a rollout restarts at once", integer(1, 128), 1)
  .option("--burst-seconds <n>", "length of the burst", integer(1, 3_600), 10)
  .option("--burst-window <n>", "broadcasts, and requests, of a process under way in it", integer(1, 4_096), 16)
  .option("--random-seed <n>", "chooses the moments and readers of the calls", integer(0, 2 ** 30), 1)
  .addOption(
    new Option("--build <dir>", "the built checkout or package that runs as hearsay")
      .argParser(buildFolder)
      .default(ownBuild, "this one"),
  )
  .option("--baseline <dir>", "another one, which runs beside it", buildFolder)
  .option("--peer-options <json>", "further options of createPeer", jsonObject)
  .addOption(nodeOption())
  .option("--no-rivals", "leave out NATS, whose package would be installed first")
  .option("--timeline", "after each turn, print its processor, work and latency for every 5 s on stderr")
  .option("--json", "print one JSON object for each figure and system, with the value of each round")
  .option("--profile <dir>", "write a CPU profile of each process to this folder")
  .action(async (flags: FleetFlags) => {
    const rateOf = (kind: Kind) => (flags.kinds.includes(kind) ? flags[`${kind}Rate`] : 0);
    const rates: Rates = { publish: rateOf("publish"), live: rateOf("live"), request: rateOf("request") };
    const script = {
      measureMs: 1_000 * flags.seconds,
      warmUpMs: 1_000 * flags.warmUpSeconds,
      burstMs: 1_000 * flags.burstSeconds,
      burstWindow: flags.burstWindow,
      batch: flags.batch,
    };
    const systems = flags.systems.filter((name) => flags.rivals || name !== "nats");
    const measured = await benchFleet({ ...flags, systems, rates, script, profileDir: flags.profile, progress });
    report(measured, fleetTable, flags.json);
  });

program
  .command("scale")
  .description("the cost of a peer in networks of up to 1,000, on real sockets, beside memberlist (Linux, as root)")
  .option("--peers <list>", "sizes of the network", integers(4, 2_000), [64, 256, 1_000])
  .option("--systems <list>", "what to measure", someOf("Systems", scaleSystems), [...scaleSystems])
  .option("--phases <list>", "what happens after the start", someOf("Phases", phases), [...phases])
  .addOption(
    new Option("--clock <kind>", "the clock of Hearsay's peers").choices(["stepped", "real"]).default("stepped"),
  )
  .option("--real-time-peers <n>", "memberlist: larger fleets get slower timers", integer(1, 2_000), 100)
  .option("--seconds <n>", "length of idle, publish and partition", integer(1, 3_600), 20)
  .option("--settle-seconds <n>", "pause before idle", integer(0, 3_600), 60)
  .option("--rate <n>", "publish: messages a second, of the whole fleet", integer(1, 1_000), 5)
  .option("--restarts <n>", "restart: peers that are replaced", integer(1, 1_000), 5)
  .option("--limit-seconds <n>", "how long a phase waits for member lists and messages", integer(1, 3_600), 120)
  .option("--baseline <dir>", "another checkout, which runs too")
  .option("--no-rivals", "leave out memberlist")
  .option("--chart <file>", "also draw cost against size, as SVG")
  .option("--json", "print one JSON object for each fleet and phase")
  .action(async ({ json, rivals, chart, ...flags }: ScaleFlags) => {
    const chosen = flags.systems.filter((name) => rivals || name !== "memberlist");
    const systems = flags.baseline === undefined ? chosen : [...chosen, "baseline" as const];
    const played = phases.filter((phase) => phase === "start" || flags.phases.includes(phase));
    const rows = await benchScale({ ...flags, systems, phases: played, progress });
    report(rows, scaleTable, json);
    if (chart !== undefined) writeFileSync(chart, svgOf(scalePicture(rows)));
  });

program
  .command("redis")
  .description("Redis clients at two peers with a secret, beside the same clients at redis-server")
  .option("--rounds <n>", "turns of each system; the result is the median", integer(1, 1_000), 5)
  .option("--json", "print one JSON object for each figure")
  .option("--profile <dir>", "write a CPU profile of each peer to this folder")
  .action(async ({ json, rounds, profile }: { json?: boolean; rounds: number; profile?: string }) => {
    report(await benchRedis({ rounds, profileDir: profile, progress }), redisTable, json);
  });

program
  .command("queue")
  .description("durable queues and an unchanged BullMQ application, compared with BullMQ on Redis and PostgreSQL")
  .option("--rows <list>", `some of ${queueParts.join(", ")}`, someOf("Rows", queueParts), [...usualQueueParts])
  .option("--rounds <n>", "rounds for each median", integer(1, 100), 3)
  .option("--seconds <n>", "seconds of adding jobs in each round", integer(1, 60), 2)
  .option("--warm-up-seconds <n>", "seconds at full speed before the first round", integer(1, 60), 3)
  .option("--jobs <n>", "jobs for handover, memory, groups and restart", integer(1_000, 1_000_000), 100_000)
  .option(
    "--calls <n>",
    "one-process, api-worker, three-replicas: timed calls in a turn, for each latency",
    integer(1, 10_000),
    60,
  )
  .option(
    "--turn-jobs <n>",
    "one-process, api-worker, three-replicas: jobs in a turn, for the rate",
    integer(1, 100_000),
    800,
  )
  .option("--queues <n>", "cold-start, idle: the number of queues", integer(1, 1_000), 40)
  .option("--idle-seconds <n>", "idle: seconds of each round; BullMQ checks for stalls every 30", integer(1, 3_600), 30)
  .option("--sizes <list>", "scale: numbers of jobs", integers(1, 5_000_000), [100_000, 1_000_000])
  .option("--concurrency <n>", "scale: jobs that the worker runs at once", integer(1, 10_000), 1)
  .option("--postgres <dir>", "the folder of initdb and postgres, if they are not in PATH")
  .option("--dir <dir>", "where the systems write their files; use a disk, not tmpfs", tmpdir())
  .option("--baseline <dir>", "a built checkout or package, which takes turns with this one", buildFolder)
  .option("--no-rivals", "leave out BullMQ on Redis and PostgreSQL")
  .option("--json", "print one JSON object for each figure")
  .option("--profile <dir>", "write a CPU profile of each process to this folder")
  .action(async ({ json, ...plan }: QueueFlags) => {
    report(await benchQueue({ ...plan, progress }), queueTable, json);
  });

program
  .command("keys")
  .description("hearsay/keys on one directory beside Redis, and on three beside etcd, with every write synced (Linux)")
  .option("--parts <list>", `some of ${keyParts.join(", ")}`, someOf("Parts", keyParts), [...keyParts])
  .option("--loads <list>", "small: 200 B; large: 100 kB; many: --keys", someOf("Loads", keyLoads), [...keyLoads])
  .option("--keys <n>", "many, growth: keys of 200 bytes", integer(10, 5_000_000), 1_000_000)
  .option("--rounds <n>", "rounds for each median", integer(1, 100), 3)
  .option("--seconds <n>", "length of a turn", integer(1, 60), 1)
  .option("--dir <dir>", "where the systems write their files; use a disk, not tmpfs", tmpdir())
  .option("--no-rivals", "leave out Redis and etcd")
  .option("--json", "print one JSON object for each figure")
  .option("--profile <dir>", "write a CPU profile of each of Hearsay's processes to this folder")
  .action(async ({ json, ...plan }: { json?: boolean } & Omit<KeysBenchOptions, "progress">) => {
    report(await benchKeys({ ...plan, progress }), keysTable, json);
  });

program
  .command("directory")
  .description(
    "a data directory through hearsay/bullmq/register: the takeover after a kill, and a script, compared with Redis",
  )
  .option("--rounds <n>", "rounds for each median", integer(1, 100), 9)
  .option("--jobs <n>", "the jobs in the file that is taken over", integer(1, 100_000), 10_000)
  .option("--json", "print one JSON object for each figure")
  .action(async ({ json, ...plan }: { json?: boolean; rounds: number; jobs: number }) => {
    report(await benchDirectory({ ...plan, progress }), queueTable, json);
  });

program
  .command("shards")
  .description("hearsay/shards: a call compared with a plain request, and many shards at rest and in a move (Linux)")
  .option("--parts <list>", "what to measure", someOf("Parts", shardParts), [...shardParts])
  .option("--shards <n>", "the number of shards", integer(2, 4_096), 1_000)
  .option("--hosts <n>", "the processes that host them", integer(2, 200), 30)
  .option("--rounds <n>", "rounds for each median", integer(1, 100), 31)
  .option("--json", "print one JSON object for each figure")
  .action(async ({ json, ...plan }: { json?: boolean } & Omit<ShardsBenchOptions, "progress">) => {
    report(await benchShards({ ...plan, progress }), queueTable, json);
  });

program
  .command("restart")
  .description(
    "what many jobs, keys and queues cost in memory, CPU, stalls and restarts, compared with the last release (Linux)",
  )
  .option("--parts <list>", "what to measure", someOf("Parts", restartParts), [...restartParts])
  .option("--jobs <n>", "backlog, keys, completed: jobs or keys of 200 bytes", integer(1, 100_000_000), 100_000)
  .option("--large-jobs <n>", "large: retained jobs of 40 kB, in a heap of 256 MiB", integer(1, 2_000), 1_500)
  .option("--queues <n>", "queues: the number of queues", integer(2, 1_000), 100)
  .option("--stall-jobs <n>", "stalls: jobs of 200 bytes", integer(1, 1_000_000), 500_000)
  .option("--rounds <n>", "restarts or turns for each median", integer(1, 100), 3)
  .option("--no-release", "leave out the last release, which is built from Git history")
  .option("--json", "print one JSON object for each figure")
  .action(async ({ json, ...plan }: RestartFlags) => {
    report(await benchRestart({ ...plan, progress }), restartTable, json);
  });

program
  .command("start")
  .description("the CPU time of the import and of a start without options, compared with the last release (Linux)")
  .option("--rounds <n>", "turns of each build; the result is the median", integer(1, 1_000), 101)
  .option("--baseline <dir>", "a built checkout or package, in place of the last release", buildFolder)
  .option("--json", "print one JSON object for each figure")
  .action(async ({ json, ...plan }: { json?: boolean } & StartOptions) => {
    report(await benchStart(plan), restartTable, json);
  });

program
  .command("aging")
  .description("a year of a BullMQ application in minutes; fails if a resource keeps growing or a job is lost (Linux)")
  .option("--days <n>", "days with a deployment each", integer(periodMinDays, 3_650), 365)
  .option("--layouts <list>", "the numbers of machines", someOf("Layouts", agingLayouts), [...agingLayouts])
  .option("--random-seed <n>", "chooses the jobs, crashes, scripts and tenants", integer(0, 2 ** 31), 1)
  .addOption(
    new Option("--build <dir>", "the built checkout that runs").argParser(buildFolder).default(ownBuild, "this one"),
  )
  .option("--json", "print one JSON object for each figure, with its samples")
  .action(async ({ json, ...plan }: AgingFlags) => {
    report(await benchAging({ ...plan, progress }), agingTable, json);
  });

program
  .command("socket.io")
  .description("a broadcast among three Socket.IO servers with a secret, beside the Redis adapter with TLS")
  .option("--rounds <n>", "turns of each system, with 200 broadcasts each", integer(1, 1_000), 15)
  .option("--json", "print one JSON object for each figure")
  .action(async ({ json, rounds }: { json?: boolean; rounds: number }) => {
    report(await benchSocketIo({ rounds }), table, json);
  });

program
  .command("web")
  .description("the CPU time of a request with a session, a rate limit and a cache, beside the same on Redis (Linux)")
  .option("--loads <list>", "what the requests do", someOf("Loads", webLoads), [...webLoads])
  .option("--clients <list>", "requests under way at a time", integers(1, 256), [1, 32])
  .option("--processes <n>", "processes of the application", integer(1, 16), 2)
  .option("--requests <n>", "requests of a turn", integer(1, 1_000_000), 3_000)
  .option("--rounds <n>", "turns of each system; the result is the median", integer(1, 100), 5)
  .option("--json", "print one JSON object for each figure")
  .option("--profile <dir>", "write a CPU profile of each process to this folder")
  .action(async ({ json, ...plan }: { json?: boolean } & Omit<WebOptions, "progress">) => {
    report(await benchWeb({ ...plan, progress }), webTable, json);
  });

program
  .command("flows")
  .description("BullMQ's flows with few and with many children, on one data directory and on Redis (Linux)")
  .option("--children <list>", "children of each parent", integers(1, 100_000), [2, 2_000])
  .option("--jobs <n>", "jobs of a turn, rounded up to whole flows", integer(1, 1_000_000), 6_000)
  .option("--rounds <n>", "turns of each system; the result is the median", integer(1, 100), 3)
  .option("--json", "print one JSON object for each figure")
  .option("--profile <dir>", "write a CPU profile of each process to this folder")
  .action(async ({ json, ...plan }: { json?: boolean } & Omit<FlowsOptions, "progress">) => {
    report(await benchFlows({ ...plan, progress }), flowsTable, json);
  });

program
  .command("maps")
  .description("shared maps at two sizes, with a secret: times, memory, and the longest block of the event loop")
  .option("--entries <n>", "the larger size; the smaller one is a tenth", integer(1_000, 1_000_000), 100_000)
  .option("--json", "print one JSON object for each figure")
  .option("--profile <dir>", "write a CPU profile of each process to this folder")
  .action(async ({ json, ...plan }: MapsFlags) => {
    report(await benchMaps({ ...plan, progress }), mapsTable, json);
  });

program
  .command("recovery")
  .description("time to recover from a partition, a stop, a late start, a new secret or a new IP")
  .option(
    "--parts <list>",
    `what to measure, of ${recoveryParts.join(", ")}`,
    someOf("Parts", recoveryParts),
    usualRecoveryParts,
  )
  .option("--release", "take turns with the last release, built from Git history")
  .option("--rounds <n>", "how often each scene is played", integer(1, 100), 1)
  .option("--layouts <list>", "all peers in one process, or each in its own", someOf("Layouts", recoveryLayouts), [
    ...recoveryLayouts,
  ])
  .option("--json", "print one JSON object for each figure")
  .action(async ({ json, ...plan }: RecoveryFlags) => {
    report(await benchRecovery({ ...plan, progress }), sceneTable, json);
  });

program
  .command("sizing")
  .description("what a peer costs at rest and at ten messages a second: processor, memory, traffic")
  .option("--peers <list>", "sizes of the network", integers(2, 1_000), [6, 50, 500])
  .option("--seconds <n>", "seconds of each measurement", integer(1, 3_600), 60)
  .action(async ({ peers, seconds }: SizingFlags) => {
    console.log(sizingTable(await benchSizing({ peers, measureMs: 1_000 * seconds, progress })));
  });

try {
  await program.parseAsync();
} catch (error) {
  if (!(error instanceof BenchError)) throw error;
  program.error(`error: ${error.message}`);
}
