/** Puts a peer's core on a real port, and passes its events to the parts that need them. */

import { createHash } from "node:crypto";
import type { PeerServices } from "../../peer/api/peer-services.ts";
import { limitLookups } from "../../peer/net/addresses/lookup-lanes.ts";
import { ownAddress } from "../../peer/net/addresses/socket-address.ts";
import type { AnyMessage } from "../../peer/net/connections/connection.ts";
import { causeOf, expectationOf, type Refusal, Refusals, reasonOf } from "../../peer/net/connections/refusals.ts";
import type { DriverOwner } from "../../peer/net/driver/driver.ts";
import { Driver } from "../../peer/net/driver/driver.ts";
import { now } from "../../peer/net/platform/clock.ts";
import { systemRandom } from "../../peer/net/platform/random.ts";
import { checkExposure, isConfined } from "../../peer/net/security/exposure.ts";
import { signaturesOf } from "../../peer/net/security/signatures.ts";
import { PeerReporter } from "../../peer/observe/peer-report.ts";
import type { WatchOptions } from "../../peer/observe/peer-watch.ts";
import { bridgeWith } from "../../protocol/classic/bridge.ts";
import type { Effects } from "../../protocol/core/effects.ts";
import { PeerCore } from "../../protocol/core/peer-core.ts";
import type { PeerEvent } from "../../protocol/core/peer-events.ts";
import { unsigned } from "../../protocol/wire/native/signed.ts";
import { bugWarning } from "../bug-warning.ts";
import { routeTo } from "../directory-peers.ts";
import { Joining } from "../joining.ts";
import { pauseWarning } from "../pause-warning.ts";
import type { PeersFunction } from "../peer-discovery.ts";
import { PeerDiscovery } from "../peer-discovery.ts";
import { advertised } from "../peer-options.ts";
import type { PeerSetup } from "./peer-setup.ts";

const classicSide = bridgeWith((bytes) => createHash("sha256").update(bytes).digest("hex"));

/** Constructing a peer takes about 20 ms of CPU time. A process that needs longer than this is starved of CPU. */
const setupMaxMs = 400;

/** The driver of one peer, and the parts that follow its events. */
export class PeerNetwork {
  /** Set by {@link start}, before any event arrives. */
  driver!: Driver<PeerCore, PeerEvent>;
  readonly refusals: Refusals = new Refusals();
  readonly reporter: PeerReporter = new PeerReporter();
  readonly joining: Joining;
  /** Undefined unless `peers` is a function. */
  readonly discovery: PeerDiscovery | undefined;
  readonly brokenInvariant: (invariant: string) => void;
  /** Called after this process was stopped or blocked for this long. */
  onStall: ((forMs: number) => void) | undefined;
  /** Called after a connection was refused. */
  onRefusal: ((refused: Refusal) => void) | undefined;
  readonly #setup: PeerSetup;
  readonly #services: PeerServices;
  readonly #watching: WatchOptions;
  #coreCreatedAt = 0;
  #hasWarnedOfClassicPeers = false;

  private constructor(setup: PeerSetup, services: PeerServices, watching: WatchOptions) {
    const { options, settings, security } = setup;
    this.#setup = setup;
    this.#services = services;
    this.#watching = watching;
    this.brokenInvariant = bugWarning((message) => services.warn(message));
    this.joining = new Joining([...settings.seeds, ...settings.peers], security);
    limitLookups(settings.peers);
    this.discovery = typeof options.peers === "function" ? this.#discoveryOf(options.peers) : undefined;
  }

  /** Starts to listen, and contacts nobody. @throws {@link ListenError} */
  static async start(setup: PeerSetup, services: PeerServices, watching: WatchOptions): Promise<PeerNetwork> {
    const { options, settings, open, security, guessedIp } = setup;
    const { insecure = false } = options;
    const network = new PeerNetwork(setup, services, watching);
    const driver = await Driver.start<PeerCore, PeerEvent>(
      {
        port: settings.listenPort,
        lastPort: settings.lastPort,
        guessedIp,
        reroute: open && ((address) => routeTo(address, open)),
        host: settings.host,
        dialects: isBridge(setup) ? ["native", "classic"] : ["native"],
        takesDatagrams: true,
        security,
        acceptsPlain: insecure,
        isConfined: isConfined(options),
        maxPayloadBytes: settings.config.maxPayloadBytes,
        wires: watching.wires,
      },
      network.#owner(),
      (effects, port) => network.#createCore(effects, port),
    );
    network.driver = driver;
    if (security !== undefined) {
      security.onFingerprintsChanged = () =>
        driver.call((core, at) => core.setProfile(at, { secrets: security.secrets }));
      security.onTrouble = (event) => services.sink.notify(event);
    }
    return network;
  }

  /** Whether the process is starved of CPU. Ask as soon as the peer is constructed. */
  isSetupSlow(): boolean {
    return now() - this.#coreCreatedAt > setupMaxMs;
  }

  #discoveryOf(find: PeersFunction): PeerDiscovery {
    const { options, settings } = this.#setup;
    return new PeerDiscovery(find, {
      schedule: this.#services.schedule,
      random: systemRandom(options.randomSeed),
      checkAddress: (address) => checkExposure(options, { contacts: [address] }),
      use: (addresses) => {
        limitLookups(addresses ?? []);
        if (addresses !== undefined && !this.driver.core.isDirectoryKnown) {
          this.joining.dials([...settings.seeds, ...addresses]);
          this.joining.listensAt(this.driver.port);
        }
        this.driver.call((core, at) => core.discovered(at, addresses));
      },
      warn: (message) => this.#services.warn(message),
    });
  }

  #owner(): DriverOwner<PeerEvent> {
    const { settings, identity } = this.#setup;
    const services = this.#services;
    const maxPauseMs = (): number => this.driver.core.inspection.maxPauseMs;
    const warnOfPause = pauseWarning(settings.config, maxPauseMs, (message) => services.warn(message));
    return {
      event: (event) => {
        this.joining.heard(event);
        if (event.type === "unlink") this.discovery?.onUnlinked();
        if (event.type === "registered" && event.ignoredClassicPeers !== undefined)
          this.#warnOfClassicPeers(event.seed);
        if (event.type === "turned-away") this.refusals.add(event.reason);
        const isDuplicate = event.type === "duplicate-identity" || event.type === "duplicate-address";
        if (isDuplicate && !services.events.has(event.type)) services.warn(event.message);
        this.reporter.heard(event, this.driver.core.inspection);
        services.sink.notify(event);
      },
      onRefusal: (refused) => {
        this.joining.onRefusal(refused);
        this.onRefusal?.(refused);
        this.refusals.add(reasonOf(refused));
        services.sink.notify(refusalEvent(refused));
      },
      late: (forMs) => {
        this.reporter.late(identity.id, forMs);
        this.onStall?.(forMs);
        // A peer with `wires` is frozen deliberately by fault injection, so its stalls need no warning.
        if (this.#watching.wires === undefined && this.driver.core.present > 1) warnOfPause(forMs);
      },
    };
  }

  #warnOfClassicPeers(seed: string): void {
    if (this.#setup.options.classic !== undefined || this.#hasWarnedOfClassicPeers) return;
    this.#hasWarnedOfClassicPeers = true;
    this.#services.warn(
      `the seed ${seed} lists classic peers, which this peer ignores, because anyone can be one. To exchange all messages with them, set classic: true (--classic)`,
    );
  }

  #createCore(effects: Effects<AnyMessage, PeerEvent>, port: number): PeerCore {
    const { options, settings, identity, security, epoch, guessedIp } = this.#setup;
    const { sink } = this.#services;
    const { onArrival } = this.#watching;
    this.#coreCreatedAt = now();
    this.joining.listensAt(port);
    const address = advertised(options, port) ?? ownAddress(guessedIp ?? settings.host, port);
    const self = {
      contact: { id: identity.id, address },
      epoch,
      network: settings.network,
      tags: settings.tags,
      secrets: security?.secrets ?? [],
      signatures: security === undefined ? unsigned : signaturesOf(identity, options.insecure ?? false),
      testsAddress: true,
      isNativeOnly: !isBridge(this.#setup),
    };
    return new PeerCore(self, settings.config, classicSide, systemRandom(options.randomSeed), {
      ...effects,
      clockMs: () => Math.floor(Date.now()),
      brokenInvariant: this.brokenInvariant,
      workLater: () => this.driver.callLater((core, at) => core.work(at)),
      arrived:
        onArrival === undefined
          ? (batch, _round, arrivedAt) => sink.arrived(batch, arrivedAt)
          : (batch, round, arrivedAt) => {
              onArrival({ batch, round, from: this.driver.core.inspection.bringer(batch) });
              sink.arrived(batch, arrivedAt);
            },
      unretained: sink.unretained.bind(sink),
      ordered: sink.ordered.bind(sink),
      evicted: sink.evicted.bind(sink),
    });
  }
}

/** Classic peers prove nothing, so a bridge admits everyone. A peer without a secret does so anyway. */
function isBridge({ options, security }: PeerSetup): boolean {
  return options.classic ?? security === undefined;
}

function refusalEvent(refused: Refusal): PeerEvent {
  return {
    type: "turned-away",
    remote: refused.remote,
    reason: reasonOf(refused),
    message: causeOf(refused) + expectationOf(refused, "peer"),
  };
}
