/** Counters in shards on a test network, and a record of what their hosts do. */
import { onTestFinished } from "vitest";
import {
  type HostOptions,
  type OpenShard,
  openShards,
  type Shards,
  type ShardsOptions,
} from "../../../src/durable/shards/index.ts";
import { Runtime } from "../../../src/durable/shards/runtime.ts";
import { createTestNetwork, type HearsayError, json, type Peer, type TestNetwork } from "../../../src/index.ts";
import { addPeerOf, type ShardRelease } from "../../../tools/checker/shards/releases.ts";

/** A process that hosts the counters. */
export interface Host {
  readonly peer: Peer;
  readonly shards: Shards;
  /** The shards whose signal has not fired. */
  readonly running: Set<number>;
  readonly errors: HearsayError[];
  withdraw(): Promise<void>;
  /** Waits in virtual time. */
  sleep(ms: number): Promise<void>;
}

/** How a host differs from the default one. */
export interface HostPlan extends Partial<ShardsOptions>, HostOptions {
  readonly name?: string;
  readonly open?: OpenShard;
  /** A peer that is already running. */
  readonly peer?: Peer;
  readonly maxPauseMs?: number;
  /** Makes it a process of the last release. */
  readonly release?: ShardRelease;
}

/** A network whose first peer calls the shards, and hosts none. */
export class Rooms {
  readonly network: TestNetwork;
  readonly client: Shards;
  /** One key for each shard. */
  readonly keys: string[] = [];
  /** The checkpoints of {@link counters}, by shard. */
  readonly database = new Map<number, Record<string, number>>();
  /** Counts the calls of each key in memory, and writes a checkpoint when the shard closes. */
  readonly counters: OpenShard = (shard) => {
    const loaded = this.database.get(shard);
    const state = { ...loaded };
    // As a check of versions would, this keeps an older copy from replacing the checkpoint of a newer one.
    const claim = { ...loaded };
    this.database.set(shard, claim);
    return {
      answer({ key }) {
        state[key] = (state[key] ?? 0) + 1;
        return json(state[key]);
      },
      onClose: () => this.database.get(shard) === claim && this.database.set(shard, state),
    };
  };
  readonly #options: ShardsOptions;

  private constructor(network: TestNetwork, options: ShardsOptions) {
    this.network = network;
    this.#options = options;
    this.client = openShards(network.peers[0]!, "rooms", options);
    for (let number = 0, found = 0; found < options.count; number++) {
      const shard = this.client.shardOf(`room-${number}`);
      if (this.keys[shard] === undefined) found++;
      this.keys[shard] ??= `room-${number}`;
    }
  }

  static async start(options: ShardsOptions): Promise<Rooms> {
    const network = await createTestNetwork({ peers: 1, latencyMs: [1, 3] });
    onTestFinished(() => network.close());
    return new Rooms(network, options);
  }

  /** Starts a host, without letting time pass. */
  add({
    name,
    open = this.counters,
    peer: given,
    count,
    atLeast,
    maxPauseMs,
    release,
    ...options
  }: HostPlan = {}): Host {
    const traits = { stableName: name, maxPauseMs };
    const peer = given ?? (release ? addPeerOf(release, this.network, traits) : this.network.addPeer(traits));
    const shards = (release?.openShards ?? openShards)(peer, "rooms", {
      count: count ?? this.#options.count,
      atLeast: atLeast ?? this.#options.atLeast ?? 1,
    });
    const running = new Set<number>();
    const errors: HearsayError[] = [];
    const watched: OpenShard = (shard, context) => {
      running.add(shard);
      context.signal.addEventListener("abort", () => running.delete(shard));
      return open(shard, context);
    };
    const withdraw = shards.host(watched, { onError: (error) => errors.push(error as HearsayError), ...options });
    return { peer, shards, running, errors, withdraw, sleep: (ms) => new Runtime(peer).sleep(ms) };
  }

  /** Starts a host, and lets it take its shards. */
  async host(plan: HostPlan = {}): Promise<Host> {
    const host = this.add(plan);
    await this.network.advance(1_000);
    return host;
  }

  /** Starts hosts one by one. */
  async hosts(count: number, plan: HostPlan = {}): Promise<Host[]> {
    const hosts: Host[] = [];
    while (hosts.length < count) hosts.push(await this.host(plan));
    return hosts;
  }

  /** Freezes a host for a time. */
  async stall({ peer }: Host, forMs: number): Promise<void> {
    this.network.freeze(peer);
    await this.network.advance(forMs);
    this.network.thaw(peer);
  }

  /** Calls one shard. @returns its count */
  async count(shard: number, from = this.client): Promise<number> {
    return (await this.network.until(from.request(this.keys[shard]!))).json();
  }

  /** Calls each shard once. @returns the different counts */
  async countAll(from = this.client): Promise<number[]> {
    const answers = await this.network.until(Promise.all(this.keys.map((key) => from.request(key))));
    return [...new Set(answers.map((answer) => answer.json<number>()))].sort();
  }
}

/** The number of shards that each host runs, in ascending order. */
export function loadsOf(...hosts: Host[]): number[] {
  return hosts.map(({ running }) => running.size).sort((one, other) => one - other);
}
