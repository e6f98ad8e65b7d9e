/** Starts a peer of the native protocol on a real port. */

import { createHash } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { queueStorage } from "../api/data-directory.js";
import { HearsayError } from "../api/errors.js";
import { Emitter } from "../api/events/emitter.js";
import type { PeerEventMap } from "../api/events/peer-events.js";
import { Peer } from "../api/peer.js";
import { PeerServices } from "../api/peer-services.js";
import type { PeerRunner } from "../api/runner.js";
import type { AnyTopics } from "../api/topics/topic-types.js";
import { bridgeWith } from "../classic/bridge.js";
import type { PeerId } from "../core/model/identity.js";
import { PeerCore } from "../core/peer-core.js";
import type { PeerEvent } from "../core/peer-events.js";
import { listeningIps } from "../net/addresses/shared-network.js";
import { isEverywhere, likelyIp, ownAddress } from "../net/addresses/socket-address.js";
import { causeOf, expectationOf, type Refusal, Refusals, reasonOf } from "../net/connections/refusals.js";
import { Driver } from "../net/driver/driver.js";
import { batchPace } from "../net/pacing/batch-pace.js";
import { isolated } from "../net/platform/async-context.js";
import { now } from "../net/platform/clock.js";
import { warnOfFakeTimers } from "../net/platform/fake-timers.js";
import { inNextTurn, nextTurn } from "../net/platform/next-turn.js";
import { systemRandom } from "../net/platform/random.js";
import { checkExposure, isConfined } from "../net/security/exposure.js";
import { createIdentity, type Identity } from "../net/security/keys.js";
import { securityOf } from "../net/security/options.js";
import type { Security } from "../net/security/security.js";
import { signaturesOf } from "../net/security/signatures.js";
import { printable } from "../observe/format.js";
import { logTo } from "../observe/peer-logger.js";
import { PeerReporter, parseReportRequest, reportTopic } from "../observe/peer-report.js";
import type { PeerWatch, WatchOptions } from "../observe/peer-watch.js";
import { reportedLinks, watches } from "../observe/peer-watch.js";
import { nextEpoch } from "../storage/epoch.js";
import { loadIdentity } from "../storage/identity-file.js";
import { SnapshotFile } from "../storage/snapshot-file.js";
import { unsigned } from "../wire/native/signed.js";
import { bugWarning } from "./bug-warning.js";
import { openDirectory } from "./directory-options.js";
import { DirectoryPeers, routeTo } from "./directory-peers.js";
import { Joining } from "./joining.js";
import { loadQueues } from "./load-queues.js";
import { pauseWarning } from "./pause-warning.js";
import { PeerDiscovery } from "./peer-discovery.js";
import {
  advertised,
  hasContacts,
  type PeerOptions,
  type PeerStartOptions,
  settingsOf,
  withEnvironment,
} from "./peer-options.js";
import type { Placeholder } from "./placeholder.js";
import { warnOfMisspelledVariables, warnOfOverriddenDirectory } from "./setup-warnings.js";

const classicSide = bridgeWith((bytes) => createHash("sha256").update(bytes).digest("hex"));

/** Longest time that a leaving peer waits for its seeds. */
const partingMaxMs = 500;
const partingStepMs = 10;

/**
 * The signatures of `createPeer`, which keep the programs of 0.9 compiling, where `peers` was always a list. `Parameters`
 * takes the last one. They are methods, so that a test double may take only the list. And they have the same type
 * parameters, or a wrapper's own parameters would get no types.
 */
interface Signatures {
  /**
   * Starts a peer, and waits until it has joined the network, or knows that there are no other peers yet. Listeners that
   * are added before the next `await` get all events since the start.
   *
   * @typeParam Topics - the type of the payload for each topic. Default: any topic, with any payload
   * @typeParam Compat - leave it out: see {@link PeerStartOptions}
   * @throws HearsayError `bad-option` for an invalid option; `wrong-network` or `wrong-secret` if all given seeds and
   *   peers refuse this peer, or the data directory does; `storage` if the data directory can't be used; `aborted`.
   *   {@link IdentityError} if the identity file can't be used. {@link ListenError} if it can't listen there
   */
  create<Topics extends Record<string, AnyTopics> = AnyTopics, Compat extends string = "both">(
    options?: PeerStartOptions<NoInfer<Compat>>,
  ): Promise<Peer<Topics>>;
  /** The same, with `peers` as a list. */
  create<Topics extends Record<string, AnyTopics> = AnyTopics, _Compat extends string = "both">(
    options?: PeerOptions,
  ): Promise<Peer<Topics>>;
}

/** Starts a peer, and waits until it has joined the network, or knows that there are no other peers yet. */
export const createPeer: Signatures["create"] = async (options: PeerStartOptions = {}): Promise<Peer> => {
  warnOfMisspelledVariables(options, options.logger);
  warnOfOverriddenDirectory(options);
  const { peer, join, events } = await startPeer(withEnvironment(options));
  events.hold();
  await join();
  // Release the held events in the next turn, when the code that awaits this peer has added its listeners.
  setImmediate(() => events.release());
  return peer;
};

/** Constructing a peer takes about 20 ms of CPU time. A process that needs longer than this is starved of CPU. */
const setupMaxMs = 400;

/** A peer that listens, but has not contacted any other. */
export interface StartedPeer {
  /** Available before the join, for listeners and subscriptions that must not miss anything. */
  readonly peer: Peer;
  /** Holds events back until somebody listens. */
  readonly events: Pick<PeerServices["events"], "hold" | "release">;
  /** Joins the network like {@link createPeer}, with the same errors. Closes the peer if it fails. Call it once. */
  join(): Promise<void>;
  /** Ends the peer like a killed process, without telling others. The peer can't be used afterwards. */
  crash(): void;
  /** For code that watches the peer from outside of its application. */
  readonly watch: PeerWatch;
}

/**
 * The first half of {@link createPeer}.
 *
 * @param watching - for code that watches the peer from outside of its application
 * @param isResident - whether the peer belongs to its data directory, as opposed to a tool that only visits it
 * @param placeholder - has stood in for this peer in its data directory, and is withdrawn once the peer has joined
 * @throws HearsayError `bad-option`; {@link IdentityError}; {@link ListenError}
 */
export async function startPeer(
  given: PeerStartOptions = {},
  watching: WatchOptions = {},
  isResident: boolean = !given.observer,
  placeholder?: Placeholder,
): Promise<StartedPeer> {
  const open = given.dataDir === undefined ? undefined : await openDirectory(given.dataDir, given, isResident);
  const options = open?.options ?? given;
  // Tools open the queues when they need them.
  const holdsQueues = open !== undefined && !options.observer;
  if (holdsQueues) await loadQueues();
  const { listenPort, lastPort, host, seeds, peers, network, config, tags, joinTimeoutMs, signal } =
    settingsOf(options);
  warnOfFakeTimers();
  const others = [...seeds, ...peers];
  const { maxPayloadBytes } = config;
  const identity = await identityOf(options.identity);
  const security = await securityOf(options, identity);
  const { insecure = false, classic = security === undefined } = options;
  const witnesses = { id: identity.id, network, addresses: others, signal, security };
  const epoch = options.identity === undefined ? now() : await nextEpoch(options.identity, witnesses);
  const services = new PeerServices();
  const brokenInvariant = bugWarning((message) => services.warn(message));
  services.warn = (message, frames = []) =>
    process.emitWarning([message, ...frames].map(printable).join("\n    "), "HearsayWarning");
  const refusals = new Refusals();
  const reporter = new PeerReporter();
  const { maxPauseMs = 0 } = options;
  const warnOfPause = pauseWarning(config, maxPauseMs, (message) => services.warn(message));
  const joining = new Joining(others, security !== undefined);
  const guessedIp = options.advertise === undefined && isEverywhere(host) ? likelyIp() : undefined;
  const discovery: PeerDiscovery | undefined =
    typeof options.peers !== "function"
      ? undefined
      : new PeerDiscovery(options.peers, {
          schedule: services.schedule,
          random: systemRandom(options.randomSeed),
          checkAddress: (address) => checkExposure(options, { contacts: [address] }),
          use(addresses) {
            if (addresses !== undefined && !driver.core.isDirectoryKnown) {
              joining.dials([...seeds, ...addresses]);
              joining.listensAt(driver.port);
            }
            driver.call((core, at) => core.discovered(at, addresses));
          },
          warn: (message) => services.warn(message),
        });
  let setupBegunAt = 0;
  let onStall: ((forMs: number) => void) | undefined;
  const driver = await Driver.start<PeerCore, PeerEvent>(
    {
      port: listenPort,
      lastPort,
      guessedIp,
      reroute: open && ((address) => routeTo(address, open)),
      host,
      dialects: classic ? ["native", "classic"] : ["native"],
      security,
      acceptsPlain: insecure,
      isConfined: isConfined(options),
      maxPayloadBytes,
      wires: watching.wires,
    },
    {
      event(event) {
        joining.heard(event);
        if (event.type === "unlink") discovery?.onUnlinked();
        if (event.type === "turned-away") refusals.add(event.reason);
        const isDuplicate = event.type === "duplicate-identity" || event.type === "duplicate-address";
        if (isDuplicate && !services.events.has(event.type)) services.warn(event.message);
        reporter.heard(event, driver.core.inspection);
        services.sink.notify(event);
      },
      onRefusal(refused) {
        joining.onRefusal(refused);
        refusals.add(reasonOf(refused));
        services.sink.notify(refusalEvent(refused));
      },
      late(forMs) {
        reporter.late(identity.id, forMs);
        onStall?.(forMs);
        // A peer with `wires` is frozen deliberately by fault injection, so its stalls need no warning.
        if (watching.wires === undefined && driver.core.present > 1) warnOfPause(forMs);
      },
    },
    (effects, port) => {
      setupBegunAt = now();
      joining.listensAt(port);
      const address = advertised(options, port) ?? ownAddress(guessedIp ?? host, port);
      const secrets = security?.secrets ?? [];
      const signatures = security === undefined ? unsigned : signaturesOf(identity, insecure);
      const self = {
        contact: { id: identity.id, address },
        epoch,
        network,
        tags,
        secrets,
        signatures,
        testsAddress: true,
      };
      const { onArrival } = watching;
      return new PeerCore(self, config, classicSide, systemRandom(options.randomSeed), {
        ...effects,
        clockMs: () => Math.floor(Date.now()),
        brokenInvariant,
        workLater: () => driver.callLater((core, at) => core.work(at)),
        arrived:
          onArrival === undefined
            ? (batch, _round, arrivedAt) => services.sink.arrived(batch, arrivedAt)
            : (batch, round, arrivedAt) => {
                onArrival({ batch, round, from: driver.core.inspection.bringer(batch) });
                services.sink.arrived(batch, arrivedAt);
              },
        unretained: services.sink.unretained.bind(services.sink),
        ordered: services.sink.ordered.bind(services.sink),
      });
    },
  );
  if (security !== undefined) {
    security.onFingerprintsChanged = () =>
      driver.call((core, at) => core.setProfile(at, { secrets: security.secrets }));
    security.onTrouble = (event) => services.sink.notify(event);
  }
  const { id } = driver.core.self.contact;
  const directoryPeers =
    open &&
    new DirectoryPeers(open, {
      core: driver.core,
      security,
      ips: () => (guessedIp === undefined ? [] : listeningIps(host === "0.0.0.0")),
      isEnded: () => services.schedule.isEnded,
      call: (input) => driver.call(input),
      report: (code, message) => services.emitLoss({ type: "storage", code, path: open.path, message }),
    });
  const dataDirectory = directoryPeers?.directory;
  if (dataDirectory !== undefined) onStall = (forMs) => dataDirectory.newcomers.noteStall(forMs);
  const runner: PeerRunner = {
    get address() {
      return driver.core.self.contact.address;
    },
    call: (input) => driver.call((core, at) => input(core, at, Date.now())),
    soon: batchPace(driver.publishLoop),
    warn: (message) => services.warn(message),
    async settle(isSettled, limitMs) {
      const start = performance.now();
      while (!isSettled() && performance.now() - start < limitMs) await pause(partingStepMs);
      return performance.now() - start;
    },
    isolated,
    nextTurn,
    readBreak: (blockedMs) => driver.readBreak.take(blockedMs),
    monotonicMs: () => performance.now(),
    brokenInvariant,
    cpuMs() {
      const { user, system } = process.cpuUsage();
      return (user + system) / 1_000;
    },
    snapshot: (path, map) => new SnapshotFile(path, map),
    unref: () => driver.unref(),
    async close() {
      dataDirectory?.close();
      // Give the peer a moment to dial its seeds and unregister.
      await runner.settle(() => !driver.core.isParting, partingMaxMs);
      await driver.close();
    },
  };
  const { directory } = config.directory;
  const peer = new Peer(
    {
      id,
      network,
      maxPayloadBytes,
      directory,
      isObserver: options.observer === true,
      maxPauseMs,
      hasContacts: hasContacts(options),
      dataDirectory,
      service: options.service,
      stableName: options.stableName,
    },
    runner,
    services,
  );
  const isOverloaded = now() - setupBegunAt > setupMaxMs;
  if (placeholder !== undefined) services.schedule.whenEnded(placeholder.withdraw);
  const join = async () => {
    const begunAt = performance.now();
    const resumeUnclaimed = services.unclaimed.pause();
    try {
      if (dataDirectory !== undefined) await dataDirectory.listen();
      const contacts = directoryPeers && { contacts: directoryPeers.enter(placeholder !== undefined) };
      const outcome = joining.wait(joinTimeoutMs, signal);
      driver.core.topics.hold();
      const awaitsDiscovery = discovery !== undefined;
      driver.call((core, at) => core.start(at, { seeds, peers, isOverloaded, awaitsDiscovery, ...contacts }));
      discovery?.start();
      await (directoryPeers === undefined ? outcome : Promise.all([outcome, directoryPeers.refuseOtherMachines()]));
      const hasBusyElders =
        directoryPeers !== undefined && !hasContacts(options) && (await directoryPeers.hasBusyElders());
      if (hasBusyElders && options.joinTimeoutMs === undefined) {
        // Start the queue storage first, so that the following wait counts toward the timeout after which a stalled
        // holder of the directory's lock is replaced.
        if (holdsQueues) queueStorage.start?.(peer);
        await directoryPeers.awaitBusyElders();
      }
      if (directoryPeers !== undefined) await directoryPeers.awaitPlaceholders(begunAt);
      driver.callLater((core, at) => {
        core.topics.release(at);
        // An unretained message goes only to known subscribers, so the placeholder stays until they are known.
        if (placeholder !== undefined) core.fanout.propagateInterest(at, () => inNextTurn(placeholder.withdraw));
      });
      if (holdsQueues) queueStorage.start?.(peer);
    } catch (error) {
      await peer.close();
      throw error;
    } finally {
      resumeUnclaimed();
    }
  };
  const crash = () => {
    driver.crash();
    services.end();
    dataDirectory?.close();
  };
  const watch = watchOf(driver, services, security, refusals, (question) =>
    reporter.report(question, {
      peers: () => peer.peers(),
      counters: () => peer.counters(),
      links: () => reportedLinks(peer, watch),
    }),
  );
  watches.set(peer, watch);
  if (options.logger !== undefined) {
    services.warn = logTo(options.logger, peer, watch, open?.path);
    services.reportStall = services.warn;
  }
  services.server.answer(
    reportTopic,
    (question) => JSON.stringify(watch.report(parseReportRequest(question.text()))),
    "internal",
  );
  return { peer, events: services.events, join, crash, watch };
}

function watchOf(
  driver: Driver<PeerCore, PeerEvent>,
  services: PeerServices,
  security: Security | undefined,
  refusals: Refusals,
  report: PeerWatch["report"],
): PeerWatch {
  const linkTo = (neighbor: PeerId) =>
    driver.core.inspection.links().find(({ contact }) => contact.id === neighbor)?.link;
  const events = new Emitter<PeerEventMap>();
  events.isolated = isolated;
  services.events.mirror = events;
  let isJoined = false;
  events.on("joined", () => {
    isJoined = true;
  });
  return {
    events,
    get isJoined() {
      return isJoined;
    },
    get isEnded() {
      return services.schedule.isEnded;
    },
    warn: (message) => services.warn(message),
    whenEnded: (listener) => services.schedule.whenEnded(listener),
    port: driver.port,
    epoch: driver.core.self.epoch,
    refusals: refusals.counts,
    get connections() {
      return driver.connections;
    },
    get inspection() {
      return driver.core.inspection;
    },
    isExposed: driver.isExposed,
    get secrets() {
      return security?.secrets ?? [];
    },
    get certificateExpiresAt() {
      return security?.expiresAt;
    },
    queuedBytes(neighbor) {
      const link = linkTo(neighbor);
      return link === undefined ? undefined : driver.queuedBytes(link);
    },
    proofOf(neighbor) {
      const link = linkTo(neighbor);
      return link === undefined ? undefined : driver.proofOn(link);
    },
    report,
    freeze: () => driver.faults.freeze(),
    thaw: () => driver.faults.thaw(),
  };
}

async function identityOf(path: string | undefined): Promise<Identity> {
  if (path === undefined) return createIdentity();
  if (typeof path !== "string" || path === "")
    throw new HearsayError("bad-option", "identity must be the path of a file");
  return loadIdentity(path);
}

function refusalEvent(refused: Refusal): PeerEvent {
  return {
    type: "turned-away",
    remote: refused.remote,
    reason: reasonOf(refused),
    message: causeOf(refused) + expectationOf(refused, "peer"),
  };
}
