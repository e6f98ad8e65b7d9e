/** Starts a peer of the native protocol on a real port. */

import { setImmediate as nextTurn, setTimeout as pause } from "node:timers/promises";
import { HearsayError, type HearsayErrorCode } from "../api/errors.js";
import { PeerInbox } from "../api/inbox.js";
import { checkNames, choice } from "../api/option-names.js";
import { Peer } from "../api/peer.js";
import { ownTags } from "../api/peer-choice.js";
import type { PeerRunner } from "../api/runner.js";
import { userConfig } from "../api/tunable-warnings.js";
import { abortable } from "../api/waiting.js";
import { ClassicBridge } from "../classic/bridge.js";
import { type Address, isLoopback, isWildcard, joinAddress, parseAddress, splitAddress } from "../core/address.js";
import { type PeerConfig, type PeerTuning, type PresetName, presetNames, withPreset } from "../core/config.js";
import type { PeerId } from "../core/identity.js";
import { PeerCore } from "../core/peer-core.js";
import type { PeerEvent } from "../core/peer-events.js";
import type { Tags } from "../core/record.js";
import { isolated } from "../net/async-context.js";
import { batchPace } from "../net/batch-pace.js";
import { now } from "../net/clock.js";
import { Driver } from "../net/driver.js";
import { systemRandom } from "../net/random.js";
import { causeOf, Refusals, reasonOf, type Turned } from "../net/refusals.js";
import { interfaceFor, isConfined } from "../net/security/exposure.js";
import { createIdentity, type Identity } from "../net/security/keys.js";
import { securityOf } from "../net/security/options.js";
import { distrustText, type Security } from "../net/security/security.js";
import type { SecurityOptions } from "../net/security/security-options.js";
import { signaturesOf } from "../net/security/signatures.js";
import { isLocalIp, likelyIp } from "../net/socket-address.js";
import { PeerReporter, parseQuestion, reportTopic } from "../observe/peer-report.js";
import type { PeerWatch, WatchOptions } from "../observe/peer-watch.js";
import { reportedLinks } from "../observe/reported-links.js";
import { nextEpoch } from "../storage/epoch.js";
import { loadIdentity } from "../storage/identity-file.js";
import { SnapshotFile } from "../storage/snapshot-file.js";
import { unsigned } from "../wire/native/signed.js";
import { environment, listenPlace, reachableAddress } from "./environment.js";
import { checkListen, checkNetwork, checkPort, checkSignal, given } from "./option-checks.js";

/** Longest time that a leaving peer waits for its seeds. */
const partingMaxMs = 500;
const partingStepMs = 10;

/** Longest delay of a timer, some 24 days. Node.js fires a timer with a longer delay at once. */
const timerMaxMs = 2_147_483_647;

/** Options of {@link createPeer}, all of them optional. */
export interface PeerOptions extends SecurityOptions {
  /**
   * Addresses of seeds: `ip:port` or `name:port`. The peer registers with more than half of them, and gets the
   * addresses of other peers there.
   */
  readonly seeds?: readonly string[];
  /** Addresses of other peers, to join without seeds. With neither, this peer waits for others to connect. */
  readonly peers?: readonly string[];
  /** Where to listen. Default: any free port, on all interfaces with a secret or `insecure`, otherwise on loopback. */
  readonly listen?: { readonly port?: number; readonly host?: string };
  /**
   * Where others reach this peer: an IP or a name, with or without a port. Default: the IP that it listens on. If it
   * listens on all interfaces: the first IP of this machine that is not loopback.
   */
  readonly advertise?: string;
  /** Name of the network, at most 255 bytes of UTF-8. Different networks exchange nothing. Default: `hearsay`. */
  readonly network?: string;
  /**
   * Whether to speak the text protocol of the classic programs too, on the same port. It is never encrypted. Default:
   * true without a secret or certificate, otherwise false.
   */
  readonly classic?: boolean;
  /** Earlier messages to get: all that other peers still keep (default), or none. Overrides `config`. */
  readonly history?: "retained" | "none";
  /** Tags that all other peers see: short texts by name, at most 64, and 1,024 bytes in all. */
  readonly tags?: Tags;
  /**
   * For tools: this peer never owns a key, gets no questions that go to all, and its end is no incident. Default: false.
   */
  readonly observer?: boolean;
  /**
   * How long peers wait for each other: `lan` (default), `wan`, `local` for one machine, `classic` for the timing of
   * the original programs. All peers of a network should have the same.
   */
  readonly preset?: PresetName;
  /**
   * `full` (default): each peer knows all others. `neighbors`: each peer knows its neighbors only. Must be equal at all
   * peers. Overrides `config`.
   */
  readonly directory?: "full" | "neighbors";
  /**
   * File with this peer's identity, created if it does not exist. With it, others recognize the peer after a restart.
   * Processes that run at the same time need different files. Default: a new identity at each start.
   */
  readonly identity?: string;
  /** Changes to the tunables. They override the preset. */
  readonly config?: PeerTuning;
  /** Longest wait for a neighbor and its directory. Then the peer is returned, and keeps trying. Default: 5,000. */
  readonly joinTimeoutMs?: number;
  /** Aborts the start. */
  readonly signal?: AbortSignal;
  /** Makes the peer's random choices repeatable. */
  readonly randomSeed?: number;
}

/**
 * Starts a peer, and waits until it has joined the network, or knows that there are no other peers yet. Listeners that
 * are added before the next `await` get all events since the start.
 *
 * @throws HearsayError `bad-option` for an invalid option; `wrong-network` or `wrong-secret` if all given seeds and
 *   peers refuse this peer; `aborted`. {@link IdentityError} if the identity file can't be used. {@link ListenError} if
 *   it can't listen there
 */
export async function createPeer(options: PeerOptions = {}): Promise<Peer> {
  const { peer, join, events } = await startPeer(withEnvironment(options));
  events.hold();
  await join();
  // By then, the code that awaited this peer has run.
  setImmediate(() => events.release());
  return peer;
}

/** Fills in missing options from environment variables. */
function withEnvironment(options: PeerOptions): PeerOptions {
  const { seeds = environment.seeds, peers = environment.peers, listen } = options;
  const { advertise = environment.advertise } = options;
  checkListen(listen);
  return { ...options, ...given({ seeds, peers, advertise }), listen: given(listenPlace(listen)) };
}

/** A peer that listens, but has not contacted any other. */
export interface StartedPeer {
  /** Available before the join, for listeners and subscriptions that must not miss anything. */
  readonly peer: Peer;
  /** Holds events back until somebody listens. */
  readonly events: Pick<PeerInbox["events"], "hold" | "release">;
  /** Joins the network like {@link createPeer}, with the same errors. Closes the peer if it fails. Call it once. */
  join(): Promise<void>;
  /** Ends the peer like a killed process, without telling others. The peer can't be used afterwards. */
  crash(): void;
  /** For code that watches the peer from outside of its application. */
  readonly watch: PeerWatch;
}

const optionNames = {
  seeds: true,
  peers: true,
  listen: true,
  advertise: true,
  network: true,
  secret: true,
  tls: true,
  insecure: true,
  classic: true,
  history: true,
  tags: true,
  observer: true,
  preset: true,
  directory: true,
  identity: true,
  config: true,
  joinTimeoutMs: true,
  signal: true,
  randomSeed: true,
} as const satisfies Record<keyof PeerOptions, true>;

/**
 * The first half of {@link createPeer}.
 *
 * @param watching - for code that watches the peer from outside of its application
 * @throws HearsayError `bad-option`; {@link IdentityError}; {@link ListenError}
 */
export async function startPeer(options: PeerOptions = {}, watching: WatchOptions = {}): Promise<StartedPeer> {
  const { listen = {}, network = environment.network, signal, joinTimeoutMs = 5_000 } = options;
  checkNames(options, optionNames);
  checkSignal(signal);
  const seeds = addressesOf("seeds", options.seeds);
  const peers = addressesOf("peers", options.peers);
  const { port: listenPort = 0 } = listen;
  checkPort(listenPort);
  if (!(joinTimeoutMs >= 0)) {
    throw new HearsayError("bad-option", `joinTimeoutMs must be 0 or more, not ${joinTimeoutMs}`);
  }
  const others = [...seeds, ...peers];
  const advertise = advertised(options, listenPort || 1);
  const host = interfaceFor(options, { host: listen.host, advertise, contacts: others });
  checkNetwork(network);
  const config = configOf(options);
  const { maxPayloadBytes } = config;
  const tags = ownTags(options.tags ?? {}, options.observer);
  const identity = await identityOf(options.identity);
  const security = await securityOf(options, identity);
  const { insecure = false, classic = security === undefined } = options;
  const witnesses = { id: identity.id, network, addresses: others, signal, security };
  const epoch = options.identity === undefined ? now() : await nextEpoch(options.identity, witnesses);
  const inbox = new PeerInbox();
  inbox.warn = (message) => process.emitWarning(message, "HearsayWarning");
  const refusals = new Refusals();
  const reporter = new PeerReporter();
  const joining = new Joining(others, security !== undefined);
  const driver = await Driver.start<PeerCore, PeerEvent>(
    {
      port: listenPort,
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
        if (event.type === "turned-away") refusals.add(event.reason);
        reporter.heard(event, driver.core.inspection);
        inbox.notify(event);
      },
      turned(turned) {
        joining.turned(turned);
        refusals.add(reasonOf(turned));
        inbox.notify(turnedEvent(turned));
      },
      late: (forMs) => reporter.late(identity.id, forMs),
    },
    (effects, port) => {
      joining.listensAt(port);
      const address = advertised(options, port) ?? ownAddress(host, port);
      const secrets = security?.secrets ?? [];
      const signatures = security === undefined ? unsigned : signaturesOf(identity, insecure);
      const self = { contact: { id: identity.id, address }, epoch, network, tags, secrets, signatures };
      const { onArrival } = watching;
      return new PeerCore(self, config, ClassicBridge, systemRandom(options.randomSeed), {
        ...effects,
        clockMs: () => Math.floor(Date.now()),
        workLater: () => driver.callLater((core, at) => core.state.work(at)),
        arrived:
          onArrival === undefined
            ? (batch, _round, arrivedAt) => inbox.arrived(batch, arrivedAt)
            : (batch, round, arrivedAt) => {
                onArrival({ batch, round, from: driver.core.inspection.bringer(batch) });
                inbox.arrived(batch, arrivedAt);
              },
        unretained: (batch, arrivedAt) => inbox.unretained(batch, arrivedAt),
        ordered: (batch, arrivedAt) => inbox.ordered(batch, arrivedAt),
      });
    },
  );
  if (security !== undefined) {
    security.onMarks = () => driver.call((core, at) => core.setSecrets(at, security.secrets));
    security.onTrouble = (event) => inbox.notify(event);
  }
  const { id, address } = driver.core.self.contact;
  const runner: PeerRunner = {
    address,
    call: (input) => driver.call((core, at) => input(core, at, Date.now())),
    soon: batchPace(),
    async settle(isSettled, limitMs) {
      const start = performance.now();
      while (!isSettled() && performance.now() - start < limitMs) await pause(partingStepMs);
      return performance.now() - start;
    },
    isolated,
    nextTurn,
    snapshot: (path, map) => new SnapshotFile(path, map),
    unref: () => driver.unref(),
    async close() {
      // The peer is telling its seeds, and dials take a moment.
      await runner.settle(() => !driver.core.isParting, partingMaxMs);
      await driver.close();
    },
  };
  const { directory } = config.directory;
  const peer = new Peer(
    { id, network, maxPayloadBytes, directory, isObserver: options.observer === true },
    runner,
    inbox,
  );
  const join = async () => {
    try {
      const outcome = joining.wait(joinTimeoutMs, signal);
      driver.call((core, at) => core.start(at, { seeds, peers }));
      await outcome;
    } catch (error) {
      await peer.close();
      throw error;
    }
  };
  const crash = () => {
    driver.crash();
    inbox.end();
  };
  const watch = watchOf(driver, security, refusals, (question) =>
    reporter.report(question, {
      peers: () => peer.peers(),
      counters: () => peer.counters(),
      links: () => reportedLinks(peer, watch),
    }),
  );
  inbox.requests.responders.add(reportTopic, (question) =>
    JSON.stringify(watch.report(parseQuestion(question.text()))),
  );
  return { peer, events: inbox.events, join, crash, watch };
}

function watchOf(
  driver: Driver<PeerCore, PeerEvent>,
  security: Security | undefined,
  refusals: Refusals,
  report: PeerWatch["report"],
): PeerWatch {
  const linkTo = (neighbor: PeerId) =>
    driver.core.inspection.links().find(({ contact }) => contact.id === neighbor)?.link;
  return {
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
    freeze: () => driver.freeze(),
    thaw: () => driver.thaw(),
  };
}

/** Refusals that mean a wrong secret or certificate, on this side or the other. */
const distrusts: ReadonlySet<Turned["why"]> = new Set(["wrong-secret", "bad-certificate", "handshake-failed"] as const);

/** Decides when the start is over, and whether it has failed. */
class Joining {
  readonly #dialed: Set<string>;
  readonly #isEncrypted: boolean;
  /** Dialed addresses that refuse this peer. */
  readonly #refusing = new Set<string>();
  #trouble: HearsayError | undefined;
  #settle: ((error?: HearsayError) => void) | undefined;

  constructor(dialed: readonly Address[], isEncrypted: boolean) {
    this.#dialed = new Set(dialed);
    this.#isEncrypted = isEncrypted;
  }

  heard(event: PeerEvent): void {
    if (event.type === "mismatched") {
      const { address, theirs, ours } = event;
      this.#refused(address, "wrong-network", `belongs to the network "${theirs}", and this peer to "${ours}"`);
    } else if (event.type === "joined") this.#settle?.(event.alone && this.#isHopeless ? this.#trouble : undefined);
  }

  turned(turned: Turned): void {
    const { remote, why, nativeRefusal } = turned;
    // Other connections don't count: anybody may try a wrong secret here.
    if (!this.#dialed.has(remote)) return;
    const isDistrust = why !== undefined && distrusts.has(why);
    if (isDistrust || nativeRefusal?.reason === "untrusted") {
      this.#refused(remote, "wrong-secret", distrustText(this.#isEncrypted, turned));
    }
  }

  /** One list often serves all processes, so it has this peer's own address. */
  listensAt(port: number): void {
    for (const address of this.#dialed) {
      const other = splitAddress(address as Address);
      if (other.port === port && (isLoopback(other.ip) || isLocalIp(other.ip))) this.#dialed.delete(address);
    }
  }

  /** Whether all given addresses refuse this peer. An address that does not answer yet may still accept it. */
  get #isHopeless(): boolean {
    return this.#dialed.size > 0 && this.#refusing.size >= this.#dialed.size;
  }

  #refused(address: string, code: HearsayErrorCode, why: string): void {
    this.#refusing.add(address);
    this.#trouble = new HearsayError(code, `${address} ${why}`);
  }

  wait(limitMs: number, signal: AbortSignal | undefined): Promise<void> {
    return abortable(signal, ({ resolve, reject }) => {
      const settle = (error?: HearsayError) => (error === undefined ? resolve() : reject(error));
      const timer = setTimeout(
        () => settle(this.#isHopeless ? this.#trouble : undefined),
        Math.min(limitMs, timerMaxMs),
      );
      this.#settle = settle;
      return () => clearTimeout(timer);
    });
  }
}

function configOf(options: PeerOptions): PeerConfig {
  const { config = {}, preset = "lan" } = options;
  const history = choice("history", options.history ?? config.reconcile?.history ?? "retained", ["retained", "none"]);
  const directory = choice("directory", options.directory ?? config.directory?.directory ?? "full", [
    "full",
    "neighbors",
  ]);
  const tuning = withPreset(choice("preset", preset, presetNames), config);
  try {
    return userConfig({
      ...tuning,
      reconcile: { ...tuning.reconcile, history },
      directory: { ...tuning.directory, directory },
    });
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    throw new HearsayError("bad-option", error.message, { cause: error });
  }
}

async function identityOf(path: string | undefined): Promise<Identity> {
  if (path === undefined) return createIdentity();
  if (typeof path !== "string" || path === "")
    throw new HearsayError("bad-option", "identity must be the path of a file");
  return loadIdentity(path);
}

function addressesOf(name: string, texts: readonly string[] = []): Address[] {
  if (!Array.isArray(texts)) throw new HearsayError("bad-option", `${name} must be a list of addresses: ["ip:port"]`);
  return texts.map(addressOf);
}

function addressOf(text: string): Address {
  const address = typeof text === "string" ? parseAddress(text) : undefined;
  if (address !== undefined) return address;
  throw new HearsayError("bad-option", `"${text}" is no address: write ip:port or name:port`);
}

function advertised({ advertise }: PeerOptions, port: number): Address | undefined {
  const address = typeof advertise === "string" ? reachableAddress(advertise, port) : undefined;
  if (advertise === undefined || address !== undefined) return address;
  const given = typeof advertise === "string" ? `"${advertise}"` : "advertise";
  throw new HearsayError(
    "bad-option",
    `${given} is no address that others could reach: write an IP, a name, or either with a port`,
  );
}

function ownAddress(host: string | undefined, port: number): Address {
  const bound = host === undefined ? undefined : joinAddress(host, port);
  if (bound !== undefined && !isWildcard(bound)) return bound;
  // Not loopback, even if all given addresses are on this machine: those peers pass this address on to other machines.
  return joinAddress(likelyIp(), port)!;
}

function turnedEvent(turned: Turned): PeerEvent {
  return { type: "turned-away", remote: turned.remote, reason: reasonOf(turned), message: causeOf(turned) };
}
