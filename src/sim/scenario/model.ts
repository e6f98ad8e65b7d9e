/** The types of a scenario. It is plain data; `scenario.ts` has functions that make it readable. */
import type { PeerTuning } from "../../protocol/core/config.ts";
import type { ProcessorModel } from "../processors/model.ts";
import type { Bandwidth } from "../uplink.ts";

export type { Bandwidth } from "../uplink.ts";

/** One-way latency in milliseconds, drawn for each packet. At least 1. */
export type LatencyModel =
  | { readonly kind: "constant"; readonly ms: number }
  | { readonly kind: "uniform"; readonly minMs: number; readonly maxMs: number }
  | { readonly kind: "normal"; readonly meanMs: number; readonly deviationMs: number }
  /** `sigma` is the deviation of the logarithm: a few packets are very slow. 0.5 is typical of the Internet. */
  | { readonly kind: "log-normal"; readonly medianMs: number; readonly sigma: number }
  /** Peers are spread evenly over regions. `ms` has the one-way medians from row to column, with a `sigma` of 0.1. */
  | { readonly kind: "regions"; readonly ms: readonly (readonly number[])[] };

/** Latency, loss and bandwidth of the network. */
export interface NetworkModel {
  /** How long a packet takes. Default: uniform, from 10 to 50 ms. */
  readonly latency: LatencyModel;
  /** Probability, 0 to 1, that a packet is lost. TCP sends it again, so it is late. Default: 0. */
  readonly lossRate: number;
  /** Upload limits. Default: none. */
  readonly bandwidth?: Bandwidth;
  /**
   * Share of the peers that can't be dialed, 0 to 0.9, as behind NATs. The first peer always can, and a new one joins
   * if none remains that can. Default: 0.
   */
  readonly undialableShare?: number;
}

/** The messages that peers publish. */
export interface Workload {
  /** The interval between messages, across all peers. 0 turns publishing off. Default: 1,000. */
  readonly everyMs: number;
  /** Payload size. Default: 64. */
  readonly bytes: number;
  /** `random`: each message comes from a random peer. `one`: all come from the first peer. Default: `random`. */
  readonly from: "random" | "one";
  /** Maximum number of messages in the run. Default: no limit. */
  readonly messagesMax?: number;
  /** Maximum number of messages that a peer publishes at once, which happens now and then. Default: 1. */
  readonly atOnceMax?: number;
  /** The interval between shared map changes or requests, across all peers. Default: there are none. */
  readonly shareEveryMs?: number;
  /**
   * The interval between subscription changes or messages with `retain: false`, across all peers. Default: there are
   * none.
   */
  readonly unretainedEveryMs?: number;
}

/**
 * Selects peers: a given count or share at random, or specific peers by number. Numbers count from 1 in start order.
 */
export type Who = { readonly count: number } | { readonly share: number } | { readonly peers: readonly number[] };

/** What a corrupted (Byzantine) peer does in addition to its normal work. Random scenarios depend on this order. */
export const misdeeds = [
  /** Does not pass messages on. */
  "silent-relay",
  /** Accuses random peers, in its own name and in the names of others. */
  "false-accuser",
  /** Sends messages that make no sense at that moment. */
  "garbage",
  /** Publishes a hundred messages a second. */
  "flooder",
  /** Publishes messages in the names of others. */
  "forger",
  /** Forges records and leave notices of other peers. */
  "impostor",
  /** Sends old messages, records, accusations and entries again. */
  "replayer",
  /** Claims that others have used sequence numbers that lie far ahead. */
  "number-grabber",
] as const;

/**
 * The name of one kind of hostile behavior. {@link misdeeds} describes each. Signatures are simulated, and verification
 * detects every forged message and record.
 */
export type Misdeed = (typeof misdeeds)[number];

/**
 * A fault or another action. Those with `forMs` end by themselves. If several of a kind overlap, the latest one counts.
 * Frozen peers can be killed and partitioned, but can't act themselves, for example publish or leave.
 */
export type Fault =
  /** Processes end at once (SIGKILL). */
  | { readonly do: "crash"; readonly who: Who }
  /** Ended peers start again, whether they were killed or have left. */
  | {
      readonly do: "restart";
      readonly count: number;
      readonly identity: "same" | "new";
      readonly address: "same" | "new";
      /** How far the machine's clock was set back meanwhile. */
      readonly clockBackMs: number;
    }
  /** Processes stop without ending (SIGSTOP). */
  | { readonly do: "freeze"; readonly who: Who; readonly forMs: number }
  /**
   * Machines are suspended: their processes and kernels stop, and no packet reaches them. Afterwards they continue with
   * their memory, and with links that the other side may have closed. This is the way to get a peer back with its
   * history, because peers keep no history on disk.
   */
  | { readonly do: "suspend"; readonly who: Who; readonly forMs: number }
  /** Processes are slow: each input takes this long, and later inputs wait. */
  | { readonly do: "slow"; readonly who: Who; readonly msPerInput: number; readonly forMs: number }
  /**
   * CPU-bound programs run on the machines of these peers, or of all. Each gets the same share of the cores as a busy
   * peer. Needs `processors`.
   */
  | { readonly do: "overload"; readonly who?: Who; readonly programs: number; readonly forMs: number }
  /** The clocks of these processes jump ahead. A clock never goes back while its process runs. */
  | { readonly do: "jump"; readonly who: Who; readonly byMs: number }
  /**
   * Cuts these peers off from all others. Replaces an earlier partition. Without `forMs`, it lasts until `heal`. With
   * `forMs`, the earlier partition is restored afterwards, unless it has expired meanwhile. An empty selection ends the
   * partition, but not the cuts.
   */
  | { readonly do: "partition"; readonly who: Who; readonly forMs?: number }
  /** No packet gets from the `from` peers to the `to` peers. The opposite direction stays open. */
  | { readonly do: "cut"; readonly from: Who; readonly to: Who }
  /** Ends the partition and all cuts. */
  | { readonly do: "heal" }
  /**
   * All paths to and from these peers hold their packets back, and then deliver them. With `to`, only the paths from
   * `who` to `to` are affected.
   */
  | { readonly do: "clog"; readonly who: Who; readonly to?: Who; readonly forMs: number }
  /** Packets are lost at this rate: everywhere, or on their way to these peers, in addition to the general loss. */
  | { readonly do: "loss"; readonly rate: number; readonly to?: Who; readonly forMs: number }
  /** Changes the latency. */
  | { readonly do: "latency"; readonly latency: LatencyModel; readonly forMs: number }
  /** Limits the upload of these peers, or of all. */
  | ({ readonly do: "bandwidth"; readonly who?: Who; readonly forMs: number } & Bandwidth)
  /** Breaks all links of these peers with a TCP reset. */
  | { readonly do: "reset"; readonly who: Who }
  /** These peers dial their neighbors again. Each neighbor then sees two links from the same peer. */
  | { readonly do: "redial"; readonly who: Who }
  /** More peers start. */
  | { readonly do: "join"; readonly count: number }
  /** Peers leave gracefully, and exit. */
  | { readonly do: "leave"; readonly who: Who }
  /** Peers publish several messages at once. */
  | { readonly do: "publish"; readonly who: Who; readonly messages: number; readonly bytes: number }
  /** Peers change their tags. */
  | { readonly do: "tag"; readonly who: Who }
  /** Corrupts peers until the end of the run. The guarantees no longer apply to them, and they must not harm others. */
  | { readonly do: "corrupt"; readonly who: Who; readonly misdeed: Misdeed };

/** A fault or another action, with its time. */
export type Step = Fault & { readonly atMs: number };

/** A whole scenario. Times are virtual milliseconds. */
export interface Scenario {
  /** A label for reports. Default: `scenario`. */
  readonly name: string;
  /** Determines all random choices, from 0 to 4,294,967,295. Default: 1. */
  readonly randomSeed: number;
  /** Number of peers at the start, from 1 to 1,000,000. Default: 10. */
  readonly peers: number;
  /** Number of seeds, from 0 to 50. With 0, each peer joins through another peer. Default: 3. */
  readonly seeds: number;
  /** Time between the starts of two peers. 0 starts all at once. Default: 50. */
  readonly joinEveryMs: number;
  /** Time until all faults end. Default: 60,000. */
  readonly forMs: number;
  /**
   * Time without faults after `forMs`, before the final checks. The run continues for some minutes more while a backoff
   * of the protocol, or a slow link, explains what is still wrong. Default: 20,000.
   */
  readonly calmMs: number;
  /** Latency, loss and bandwidth between the peers. */
  readonly network: NetworkModel;
  /** Makes handshakes, signatures and frames take CPU time. Default: peers compute in no time. */
  readonly processors?: ProcessorModel | undefined;
  /** The messages that peers publish. */
  readonly workload: Workload;
  /** Changes to the peers' tunables. Default: none. */
  readonly config: PeerTuning;
  /** The faults and other actions, each with its time. Default: none. */
  readonly steps: readonly Step[];
}
