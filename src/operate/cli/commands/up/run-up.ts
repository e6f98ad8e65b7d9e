/** `hearsay up`: runs a whole network on this machine, and prints a summary at the end. */

import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { now } from "../../../../peer/net/platform/clock.ts";
import { counted, printable } from "../../../../peer/observe/format.ts";
import { classicPeerDefaults } from "../../../../protocol/core/classic.ts";
import type { Endpoint } from "../../../http/server.ts";
import type { Counts } from "../../../local-network/deliveries.ts";
import type { Demo } from "../../../local-network/demo/demo.ts";
import { isPlannedFailure } from "../../../local-network/demo/shop.ts";
import type { NetworkEvent } from "../../../local-network/events.ts";
import { LocalNetwork, type NetworkDialect } from "../../../local-network/local-network.ts";
import { isBehind } from "../../../local-network/overload.ts";
import { Publisher } from "../../../local-network/publisher.ts";
import { exitFailed, exitFine } from "../../exit-codes.ts";
import { Failure, usageFailure } from "../../failure.ts";
import {
  type EndpointSettings,
  endpointSettings,
  type HttpOptions,
  openEndpoint,
  printableLink,
} from "../../options/http-options.ts";
import type { Output, OutputOptions } from "../../terminal/output.ts";
import { type ShutdownSignal, takeTerminal } from "../../terminal/shutdown-signal.ts";
import { LiveReporter } from "./live-reporter.ts";
import { overlayWriter } from "./overlay-file.ts";
import { defaultMessages, messagesThatFit, publishInterval } from "./pace.ts";
import { type RedisAccess, redisAccessOf, type UpRedisFlags } from "./redis-access.ts";
import { JsonReporter, PlainReporter, type Reporter } from "./reporter.ts";
import { type SeedPorts, seedPortsOf } from "./seed-ports.ts";

/** The options of `hearsay up`. Times are in milliseconds. */
export interface UpCommandOptions extends OutputOptions, HttpOptions, UpRedisFlags {
  readonly demo?: boolean;
  readonly seeds?: number;
  /** A list of the seeds to run. */
  readonly config?: string;
  readonly peers: number;
  readonly basePort?: number;
  readonly for?: number;
  readonly messages?: number;
  readonly every?: number;
  readonly dialect: NetworkDialect;
  readonly liveness?: number;
  readonly logDir?: string;
  /** The file for the peers and their links. */
  readonly overlay?: string;
  readonly randomSeed?: number;
}

/** At the end, `up` waits for missing messages until none arrives for this long. Native peers need time for repairs. */
const settleQuietMs = { classic: 2_000, native: 6_000, mixed: 6_000 };
const defaultSeeds = 3;
const settleLimitMs = 30_000;
/** A longer gap between two looks at the deliveries is a stall of this process, in which none could arrive. */
const settleGapMaxMs = 100;
/** Peers link within seconds, but on a busy machine many peers take minutes. */
const linkingLimitMs = 300_000;
const linkingWarningMs = 10_000;

/** The object in the last line of `up --json`. */
interface Summary extends Counts {
  readonly seeds: number;
  /** All peers that were started, including killed ones. */
  readonly peers: number;
}

/** Runs a network. Resolves with the exit code, which is 0 if every expected message was delivered. */
export async function runUp(options: UpCommandOptions): Promise<number> {
  const { seeds = defaultSeeds, peers, basePort, config } = options;
  if (basePort !== undefined && basePort + seeds + peers - 1 > 65_535) {
    const last = basePort + seeds + peers - 1;
    throw usageFailure(
      `--base-port ${basePort} with ${seeds + peers} seeds and peers needs ports up to ${last}, and 65535 is the last one`,
    );
  }
  if (options.redis !== undefined && options.dialect === "classic") {
    throw usageFailure("--redis needs native peers; see hearsay up --help");
  }
  const place =
    options.http === false ? undefined : await endpointSettings({ ...options, http: options.http ?? { port: 0 } });
  const usesConfig = config !== undefined && options.seeds === undefined && basePort === undefined;
  const listed: SeedPorts = usesConfig ? await seedPortsOf(config) : {};
  const redisAccess = await redisAccessOf(options);
  const writeOverlay = options.overlay === undefined ? undefined : overlayWriter(options.overlay);
  const { output, shutdown } = takeTerminal(options);
  const reporter = reporterFor(options, output, shutdown);
  try {
    return await runNetwork({ ...options, listed, writeOverlay, redisAccess }, place, output, shutdown, reporter);
  } finally {
    reporter.close();
  }
}

async function runNetwork(
  options: UpCommandOptions & {
    readonly listed: SeedPorts;
    readonly writeOverlay: ((network: LocalNetwork) => void) | undefined;
    readonly redisAccess: RedisAccess | undefined;
  },
  place: EndpointSettings | undefined,
  output: Output,
  shutdown: ShutdownSignal,
  reporter: Reporter,
): Promise<number> {
  const { listed, peers, basePort, dialect, logDir, randomSeed, redisAccess } = options;
  const seeds = listed.ports?.length ?? options.seeds ?? defaultSeeds;
  const defaultMs = classicPeerDefaults.messageIntervalMs;
  const messages = options.messages ?? defaultMessages(options.every ?? defaultMs, options.for);
  reporter.starting(seeds, peers);
  if (logDir !== undefined) reporter.logs(logFilesText(logDir));
  if (redisAccess?.password !== undefined) reporter.redisPassword(redisAccess.printable);
  const network = await LocalNetwork.start({
    seeds,
    seedPorts: listed.ports,
    peers,
    basePort,
    redisPort: options.redis,
    redisPassword: redisAccess?.password,
    logDir,
    randomSeed,
    dialect,
    livenessMs: options.liveness,
    isExpectedWarning: options.demo ? isPlannedFailure : undefined,
    onEvent: (event: NetworkEvent) => reporter.event(event),
  });
  let demo: Demo | undefined;
  let endpoint: Endpoint | undefined;
  try {
    const intervalMs = publishInterval({
      everyMs: options.every,
      defaultMs,
      messages,
      forMs: options.for,
    });
    const publisher = new Publisher(network, {
      messages,
      intervalMs,
      isBehind: dialect === "native" ? undefined : isBehind,
    });
    reporter.open(network, publisher);
    endpoint = await openEndpoint(place, output, async () => {
      const { NetworkSubject } = await import("../../../local-network/subject.ts");
      return new NetworkSubject(network, { dialect, onAdded: (name) => publisher.add(name) });
    });
    if (endpoint !== undefined) reporter.endpoint(printableLink(endpoint, process.stdout, output));
    if (await allLinked(network, reporter, output, shutdown)) {
      const fitting = messagesThatFit({ intervalMs, messages, peers, forMs: options.for });
      if (fitting < messages) {
        output.warning(`--for is too short for --every: ${fitting} of ${messages} messages of each peer will fit`);
      }
      if (listed.obstacle !== undefined) reporter.note(`seeds use free ports: ${listed.obstacle}`);
      reporter.linked(intervalMs);
      if (options.demo) demo = await startDemo(network);
      publisher.start();
      await Promise.race([shutdown.requested, ...(options.for === undefined ? [] : [waitFor(options.for)])]);
      publisher.stop();
      demo?.stop();
      if (network.counts().missing > 0) reporter.settling();
      await allDelivered(network, settleQuietMs[dialect]);
    }
    const summary = summaryOf(seeds, network);
    reporter.close();
    output.line(summaryLine(summary, network));
    output.jsonLine({ summary });
    options.writeOverlay?.(network);
    return summary.missing === 0 ? exitFine : exitFailed;
  } finally {
    demo?.stop();
    reporter.close();
    await endpoint?.close();
    await network.close();
  }
}

function logFilesText(folder: string): string {
  return printable(`${join(folder, "seedlog_<port>.txt")} and ${join(folder, "peerlog_<port>.txt")}`);
}

/** Only the demo needs the code of queues, so it is loaded here. */
async function startDemo(network: LocalNetwork): Promise<Demo> {
  const { Demo } = await import("../../../local-network/demo/demo.ts");
  return new Demo(network);
}

function reporterFor(options: UpCommandOptions, output: Output, shutdown: ShutdownSignal): Reporter {
  if (output.json) return new JsonReporter(output);
  const live = process.stdout.isTTY && process.env.TERM !== "dumb";
  return live ? new LiveReporter(options, output, shutdown) : new PlainReporter(output);
}

/** Resolves after this time. The timer does not keep the process running. */
function waitFor(ms: number): Promise<void> {
  return sleep(ms, undefined, { ref: false });
}

/**
 * Waits until all peers are linked. Returns false if the user stops first. Throws a {@link Failure} after five minutes.
 */
export async function allLinked(
  network: Pick<LocalNetwork, "connected" | "living" | "joined" | "reachable">,
  reporter: Pick<Reporter, "linking">,
  output: Pick<Output, "warning">,
  shutdown: Pick<ShutdownSignal, "isRequested">,
): Promise<boolean> {
  const startedAt = performance.now();
  let warningAt = startedAt + linkingWarningMs;
  while (!network.connected) {
    if (shutdown.isRequested) return false;
    const living = network.living();
    const missing = living.filter((name) => !network.joined(name));
    reporter.linking(living.length - missing.length, network.reachable(), living.length);
    const at = performance.now();
    if (at >= warningAt) {
      const waited = `after ${Math.round((at - startedAt) / 1000)} s`;
      const names = missing.length > 10 ? [...missing.slice(0, 10), "…"] : missing;
      const what =
        missing.length > 0
          ? `${living.length - missing.length} of ${living.length} peers have joined, not yet ${names.join(", ")}`
          : `all have joined, and ${network.reachable()} of ${living.length} peers are linked`;
      if (at - startedAt >= linkingLimitMs) throw new Failure(`no network ${waited}: ${what}`, exitFailed);
      output.warning(`still waiting ${waited}: ${what}`);
      warningAt = at + linkingWarningMs;
    }
    await sleep(50);
  }
  return !shutdown.isRequested;
}

/** Waits until no delivery is missing, none has arrived for `quietMs`, or the limit is reached. */
async function allDelivered(network: LocalNetwork, quietMs: number): Promise<void> {
  const until = now() + settleLimitMs;
  let { missing } = network.counts();
  let quietForMs = 0;
  while (missing > 0 && now() < until && quietForMs < quietMs) {
    const before = now();
    await sleep(10);
    const left = network.counts().missing;
    quietForMs = left !== missing || isBehind() ? 0 : quietForMs + Math.min(settleGapMaxMs, now() - before);
    missing = left;
  }
}

/** The summary, with its keys in the documented order. */
function summaryOf(seeds: number, network: LocalNetwork): Summary {
  const { messages, expected, delivered, missing, duplicates } = network.counts();
  return { seeds, peers: network.peerCount, messages, expected, delivered, missing, duplicates };
}

/** Formats the summary, such as `8 peers · 80 messages · 560 of 560 deliveries · 0 missing`. */
function summaryLine(summary: Summary, network: { living(): readonly string[] }): string {
  const { peers, messages, expected, delivered, missing, duplicates } = summary;
  const killed = peers - network.living().length;
  const parts = [
    `${counted(peers, "peer")}${killed > 0 ? ` (${killed} killed)` : ""}`,
    counted(messages, "message"),
    `${delivered} of ${expected} deliveries`,
    `${missing} missing`,
  ];
  if (duplicates > 0) parts.push(`${duplicates} duplicates`);
  return parts.join(" · ");
}
