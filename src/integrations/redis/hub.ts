/** What all Redis servers of one peer share. A peer may have several, such as a port and a Unix socket. */

import { addMetrics, type Peer } from "../../index.ts";
import { handlesOwnGaps } from "../../peer/api/subscribe/claim-options.ts";
import { Bridge } from "./network/bridge.ts";
import { Census } from "./network/census.ts";
import { reservedPrefix } from "./network/wrapping.ts";
import { Refusals } from "./refusals.ts";
import { Subscriptions } from "./subscriptions.ts";

/** A server, as its hub sees it. */
export interface HubMember {
  readonly clients: { readonly size: number };
  warn(line: string): void;
  close(): Promise<void>;
}

const hubs = new WeakMap<Peer, Hub>();

/** The hub of one peer. It lives as long as it has members. */
export class Hub {
  readonly subscriptions: Subscriptions;
  readonly bridge: Bridge;
  readonly census: Census;
  readonly refusals = new Refusals();
  /**
   * Resolves when subscriptions can be confirmed: the peer has joined, knows which messages are new, and is known to
   * the other servers. It never rejects, and stays pending if the hub ends first.
   */
  readonly ready: Promise<void>;
  isReady = false;
  /** Connections that a server has ended or refused because of a limit, a fault or a loss. */
  dropped = 0;
  readonly #peer: Peer;
  readonly #members = new Set<HubMember>();
  readonly #end = new AbortController();

  private constructor(peer: Peer) {
    const { signal } = this.#end;
    const warn = (line: string) => [...this.#members][0]?.warn(line);
    this.#peer = peer;
    this.subscriptions = new Subscriptions(() => peer.now());
    this.census = new Census(peer, this.subscriptions, signal);
    this.bridge = new Bridge(peer, this.subscriptions, warn, signal);
    signal.addEventListener("abort", this.#addMetrics());
    this.ready = this.#join();
    void this.#closeWithPeer();
  }

  /** Adds a server to the hub of its peer. @throws HearsayError `closed` */
  static join(peer: Peer, member: HubMember): Hub {
    const hub = hubs.getOrInsertComputed(peer, () => new Hub(peer));
    hub.#members.add(member);
    return hub;
  }

  leave(member: HubMember): void {
    if (!this.#members.delete(member) || this.#members.size > 0) return;
    hubs.delete(this.#peer);
    this.#end.abort();
  }

  /** The number of this peer's neighbors, and the number of other peers that it considers alive. */
  get reach(): { readonly neighbors: number; readonly others: number } {
    const others = this.#peer.peers({ where: { status: "alive", isSelf: false } }).length;
    return { neighbors: this.#peer.neighbors().length, others };
  }

  async #join(): Promise<void> {
    const { signal } = this.#end;
    try {
      await Promise.all([this.#peer.ready({ atLeast: 1, signal }), this.#peer.caughtUp({ signal })]);
      await this.census.announce();
      this.isReady = true;
    } catch {
      // The peer or its last server has closed. The waiting clients will be disconnected, so never resume them.
      await new Promise(() => {});
    }
  }

  /** Closes the servers with the peer, so that clients don't stay connected to a server that receives nothing. */
  async #closeWithPeer(): Promise<void> {
    // Nothing is published on this topic. The subscription only detects the peer's close, which ends it.
    const options = { history: "none", [handlesOwnGaps]: true } as const;
    const nothing = this.#peer.subscribe(`${reservedPrefix}end`, options);
    this.#end.signal.addEventListener("abort", () => void nothing.return());
    while (!(await nothing.next()).done);
    for (const member of this.#members) void member.close();
  }

  #addMetrics(): () => void {
    const { subscriptions, bridge } = this;
    const gauge = (name: string, help: string, read: () => number) => ({ name, type: "gauge", help, read }) as const;
    const counter = (name: string, help: string, read: () => number) =>
      ({ name, type: "counter", help, read }) as const;
    const clients = () => [...this.#members].reduce((sum, member) => sum + member.clients.size, 0);
    return addMetrics(this.#peer, [
      gauge("redis_clients", "Redis clients", clients),
      gauge("redis_channels", "Redis channels", () => subscriptions.size("channel") + subscriptions.size("shard")),
      gauge("redis_patterns", "Redis patterns", () => subscriptions.size("pattern")),
      counter("redis_published_total", "Messages from Redis clients", () => bridge.published),
      counter("redis_delivered_total", "Messages to Redis clients", () => subscriptions.deliveries),
      counter("redis_dropped_clients_total", "Redis clients dropped", () => this.dropped),
      counter("redis_refused_commands_total", "Redis commands refused", () => this.refusals.count),
    ]);
  }
}
