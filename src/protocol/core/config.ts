/** All settings of a peer, with their defaults and presets. Times are milliseconds; counts are plain numbers. */
import { slotsMax } from "./model/identity.ts";

/** How a peer chooses its neighbors. */
export interface OverlayConfig {
  /**
   * Number of neighbors, 1 to 8. HyParView uses log₁₀(10,000) + 1 for 10,000 peers. A message that each peer floods to
   * four others reaches all living peers, even if half of all peers fail at once. Each additional neighbor costs every
   * peer another link. Default: 5.
   */
  readonly activeViewMax: number;
  /**
   * How many contacts are kept in reserve to replace lost neighbors. With HyParView's 30, even if 90 % of all peers
   * die, about three of these contacts are still alive. Default: 30.
   */
  readonly passiveViewMax: number;
}

/** How many messages a peer remembers. */
export interface HistoryConfig {
  /**
   * Limit for retained messages, of all origins together. The oldest go first, but each origin's last batch stays.
   * Default: 100,000.
   */
  readonly retainedMax: number;
  /**
   * Limit for the retained messages of one publishing process. The lowest numbers are dropped first. Default: 10,000.
   */
  readonly retainedPerOriginMax: number;
  /** Size limit for all retained messages: their payloads, and some 100 bytes each. Default: 67,108,864 (64 MiB). */
  readonly retainedMaxBytes: number;
  /** How long a message is retained after it entered the network, ±1 %. Default: 600,000. */
  readonly retainedMaxAgeMs: number;
  /**
   * Limit for messages buffered out of order that are no longer retained. When it is exceeded, the oldest missing range
   * of the publisher with the most such messages is declared lost. Default: 16,384.
   */
  readonly reorderMax: number;
  /** Size limit for the messages that {@link reorderMax} counts. Default: 16,777,216 (16 MiB). */
  readonly reorderMaxBytes: number;
}

/** Limits on tracking each publisher's received and missing sequence numbers. */
export interface HistoryLimits {
  /**
   * Ranges of missing messages tracked per publisher process, at most 255. Beyond that, the lowest range counts as
   * lost.
   */
  readonly holesMax: number;
  /**
   * Limit for publishers whose sequence numbers are tracked. The least recently active one is evicted, and counts as
   * new if it returns.
   */
  readonly originsMax: number;
}

/** How neighbors find and repair what one of them lacks. */
export interface ReconcileConfig {
  /**
   * `retained` fetches all past messages that neighbors keep. `none` starts with messages published from now on, and
   * may also skip new ones until `caughtUp()` or a subscription's `ready()` resolves. The option `history` overrides
   * it. Default: `retained`.
   */
  readonly history: "retained" | "none";
  /**
   * Time between two anti-entropy rounds, ±25 %, in which a peer compares its messages and member list with the next
   * neighbor. Four times as long after 30 s without differences. A round without differences costs about 30 bytes.
   * Default: 2,000.
   */
  readonly reconcileIntervalMs: number;
  /** A missing message that no neighbor has is given up after this time without progress. Default: 30,000. */
  readonly holeAfterMs: number;
}

/** How a peer keeps its member list, and when it declares others dead. */
export interface DirectoryConfig {
  /**
   * `full`: each peer knows all others, at about 1.2 kB each. `neighbors`: each peer knows its neighbors only, for
   * huge networks. Peers with different values refuse each other. The option `directory` overrides it. Default:
   * `full`.
   */
  readonly directory: "full" | "neighbors";
  /** Limit for peers in the member list. Further peers are ignored. Default: 100,000. */
  readonly entriesMax: number;
  /**
   * How long member list gossip is batched in a network of 32 peers. The first change is forwarded at once. Default:
   * 50.
   */
  readonly newsHoldMs: number;
  /** Timeout for the dial to a checked peer, and then for its hello. Default: 1,200. */
  readonly checkTimeoutMs: number;
  /**
   * Time between two health checks of a random peer, ±25 %. These checks find deaths that no neighbor has seen. The
   * time is four times as long after 30 s without changes, and in networks of more than 13 peers. In such networks,
   * only one check in four may open a connection. In smaller ones, it grows to 16 times as long while the checked peers
   * are connected and have the same member list. A peer that witnesses a death runs a few checks at a faster rate.
   * Default: 2,000.
   */
  readonly sweepIntervalMs: number;
  /**
   * How long a peer has to refute the accusation that it refuses connections. The accusation must reach the peer, and
   * its refutation return, within this time. Up to four times as long if neighbors are far away. Default: 400.
   */
  readonly refusedGraceMs: number;
  /**
   * How long a peer has to refute an accusation of silence. To tolerate longer silences, raise this on all peers. A
   * silent neighbor is dead after about `probeIntervalMs` + `probeTimeoutMs` + `checkTimeoutMs` + this: 3.6 s by
   * default. Default: 800.
   */
  readonly silentGraceMs: number;
  /**
   * How long an unresponsive peer must answer probes before it counts as alive again. Applies from its second death on,
   * and doubles with each further one. Default: 30,000.
   */
  readonly flapDampingMs: number;
}

/** When neighbors are probed, and when they are given up. */
export interface LinkConfig {
  /**
   * A neighbor that is silent for this long is probed; up to a fifth sooner if this peer is awake anyway. From five
   * peers on, a healthy peer instead contacts about one neighbor per interval, mostly with a heartbeat. Default: 1,000.
   */
  readonly probeIntervalMs: number;
  /** How long an ack may take. After that the next probe is sent. Default: 600. */
  readonly probeTimeoutMs: number;
  /**
   * The link to a neighbor is dropped after this many unanswered probes in a row. The first unanswered probe already
   * starts a health check. Default: 3.
   */
  readonly silencesMax: number;
  /**
   * How long a neighbor may send messages but answer no probe. Busy links get a probe every 3 × `probeIntervalMs`.
   * Default: 6,000.
   */
  readonly unresponsiveMaxMs: number;
  /**
   * How long the link to a neighbor may be congested without progress before the neighbor is replaced. This does not
   * apply if all neighbors are slow, because this peer's own network is then the cause. Default: 10,000.
   */
  readonly slowMaxMs: number;
}

/** How messages spread. */
export interface BroadcastConfig {
  /** Message ids are announced to neighbors once this many are queued, ±25 % from peer to peer. Default: 15. */
  readonly ihaveBatchCount: number;
  /**
   * Publishers connect to each subscriber (direct fan-out) in networks of up to this many peers. Broadcast trees reach
   * unconnected peers, and all peers in larger networks. With more than 32 peers, they also carry the messages of a
   * peer without a zone that publishes only now and then. Default: 256.
   */
  readonly straightPeersMax: number;
}

/** Tunables of publishing. */
export interface PublishConfig {
  /**
   * The timeout from a publish call to its first acknowledgement, including the time in the queue. It is four times as
   * long under overload. Default: 5,000.
   */
  readonly publishTimeoutMs: number;
  /**
   * Limit for payload bytes that are sent but not acknowledged. Further messages are queued. Default: 4,194,304 (4
   * MiB).
   */
  readonly windowMaxBytes: number;
  /**
   * Limit for batches that are sent but not acknowledged. A batch holds the messages of one turn of the event loop.
   * Further messages are queued. Default: 4,096.
   */
  readonly windowMax: number;
  /** Limit for messages that wait to be sent. Further ones are rejected as `busy`. Default: 10,000. */
  readonly waitingMax: number;
}

/** How a peer behaves. The type of each part describes its settings. */
export interface PeerConfig {
  /** How a peer chooses its neighbors. */
  readonly overlay: OverlayConfig;
  /** How messages spread. */
  readonly broadcast: BroadcastConfig;
  /** How many messages a peer retains, and for how long. */
  readonly history: HistoryConfig;
  /** How neighbors find and repair what one of them lacks (anti-entropy). */
  readonly reconcile: ReconcileConfig;
  /** When neighbors are probed, and when they are given up. */
  readonly links: LinkConfig;
  /** How a peer keeps its member list, and when it declares others dead. */
  readonly directory: DirectoryConfig;
  /** The timeout and flow control of `publish`. */
  readonly publish: PublishConfig;
  /** The largest payload in bytes. All peers of a network must use the same value. Default: 1,048,576 (1 MiB). */
  readonly maxPayloadBytes: number;
}

/**
 * Some of the settings. The others keep their defaults. Many intervals and timeouts grow with the network's size,
 * latency and load. Values are checked one by one, but not against each other.
 */
export type PeerTuning = {
  readonly [Part in keyof PeerConfig]?: PeerConfig[Part] extends number ? number : Partial<PeerConfig[Part]>;
};

/** The default settings, which suit a local network. `docs/performance.md` lists the tested network sizes. */
export const peerDefaults: PeerConfig = {
  /**
   * HyParView's values for 10,000 peers. That size ran only in the simulator. For 100,000, use a passive view of 60.
   */
  overlay: {
    activeViewMax: 5,
    passiveViewMax: 30,
  },
  /** For networks with latencies of some ten milliseconds. */
  broadcast: { ihaveBatchCount: 15, straightPeersMax: 256 },
  /**
   * Retains up to 100,000 messages for ten minutes. Tracking the sequence numbers of 20,000 publishers takes about
   * 10 MB on top of that.
   */
  history: {
    retainedMax: 100_000,
    retainedPerOriginMax: 10_000,
    retainedMaxBytes: 67_108_864,
    retainedMaxAgeMs: 600_000,
    reorderMax: 16_384,
    reorderMaxBytes: 16_777_216,
  },
  /** For links with round trips of up to a few hundred milliseconds. */
  reconcile: {
    history: "retained",
    reconcileIntervalMs: 2_000,
    holeAfterMs: 30_000,
  },
  /** For machines near each other: a stopped neighbor is given up after 2.8 s at most. */
  links: {
    probeIntervalMs: 1_000,
    probeTimeoutMs: 600,
    silencesMax: 3,
    unresponsiveMaxMs: 6_000,
    slowMaxMs: 10_000,
  },
  /** For machines near each other. `docs/operate/failure-detection.md` has the times until a peer is dead. */
  directory: {
    directory: "full",
    entriesMax: 100_000,
    newsHoldMs: 50,
    checkTimeoutMs: 1_200,
    sweepIntervalMs: 2_000,
    refusedGraceMs: 400,
    silentGraceMs: 800,
    flapDampingMs: 30_000,
  },
  /** For messages of up to 1 MiB. */
  publish: {
    publishTimeoutMs: 5_000,
    windowMaxBytes: 4_194_304,
    windowMax: 4_096,
    waitingMax: 10_000,
  },
  maxPayloadBytes: 1_048_576,
};

/**
 * Merges the given settings into the defaults.
 *
 * @throws RangeError for an unknown setting, or an impossible value
 */
export function peerConfig(tuning: PeerTuning = {}): PeerConfig {
  const config = merged("config", peerDefaults, tuning) as unknown as PeerConfig;
  const { activeViewMax } = config.overlay;
  if (activeViewMax < 1 || activeViewMax > slotsMax) {
    throw new RangeError(`config.overlay.activeViewMax must be an integer from 1 to ${slotsMax}, not ${activeViewMax}`);
  }
  return config;
}

type Tunables = { readonly [name: string]: unknown };

function merged(path: string, defaults: object, changes: object): Tunables {
  const result: Record<string, unknown> = { ...defaults };
  for (const [name, value] of Object.entries(changes)) {
    const standard = (defaults as Tunables)[name];
    const place = `${path}.${name}`;
    if (value === undefined) continue;
    if (standard === undefined) throw new RangeError(`there is no ${place}`);
    if (typeof value !== typeof standard || value === null) {
      throw new RangeError(
        `${place} must be of type ${typeof standard}, not ${value === null ? "null" : typeof value}`,
      );
    }
    if (typeof value === "number" && !(value >= 0)) throw new RangeError(`${place} must be 0 or more, not ${value}`);
    if (typeof standard === "number" && Number.isInteger(standard) && !isWhole(value as number)) {
      throw new RangeError(`${place} must be an integer, not ${value}`);
    }
    result[name] = typeof value === "object" ? merged(place, standard as object, value) : value;
  }
  return result;
}

function isWhole(value: number): boolean {
  return Number.isInteger(value) || value === Number.POSITIVE_INFINITY;
}

/** The name of a preset. */
export type PresetName = keyof typeof presets;

/** Settings for kinds of networks, as changes to the defaults. They differ mainly in how long an answer may take. */
export const presets = {
  /** Machines near each other: the defaults. `docs/operate/failure-detection.md` has the times of all presets. */
  lan: {},
  /** Machines anywhere on Earth, or behind lossy links. */
  wan: {
    links: { probeIntervalMs: 2_000, probeTimeoutMs: 2_000, unresponsiveMaxMs: 20_000 },
    directory: { checkTimeoutMs: 5_000, newsHoldMs: 100, refusedGraceMs: 2_000, silentGraceMs: 4_000 },
  },
  /** For peers that all run on one machine. */
  local: {
    links: { probeIntervalMs: 500, probeTimeoutMs: 300, unresponsiveMaxMs: 3_000 },
    directory: { checkTimeoutMs: 600, newsHoldMs: 20, refusedGraceMs: 200, silentGraceMs: 400 },
  },
  /** The times of the classic network: a test every 13 s, and death after three tests without an answer. */
  classic: {
    links: { probeIntervalMs: 13_000, probeTimeoutMs: 13_000, unresponsiveMaxMs: 120_000 },
    directory: { checkTimeoutMs: 5_000, sweepIntervalMs: 13_000 },
  },
} as const satisfies Readonly<Record<string, PeerTuning>>;

/** The names of all presets. */
export const presetNames = Object.keys(presets) as readonly PresetName[];

/** A preset with changes. The changes take precedence. */
export function withPreset(name: PresetName, tuning: PeerTuning = {}): PeerTuning {
  const preset: PeerTuning = presets[name];
  return {
    ...tuning,
    links: { ...preset.links, ...tuning.links },
    directory: { ...preset.directory, ...tuning.directory },
  };
}
