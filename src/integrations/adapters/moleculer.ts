/**
 * Adapter for Moleculer: services call each other without a broker, and calls to a node stop when it is dead.
 *
 * Each node adds its name to a shared presence map. There, other nodes find the peer to send packets to. When a peer
 * dies, its entry disappears, and Moleculer is told.
 */
import { Discoverers, Transporters } from "moleculer";
import type { Peer, Presence } from "../../index.ts";
import { whileHolding } from "./drain.ts";
import { Messenger } from "./messenger.ts";
import { holdTimedOutActions } from "./moleculer/timed-out-actions.ts";

type Registry = Parameters<Discoverers.Base["init"]>[0];

/** A property of transporters and discoverers that Moleculer leaves out of its types. */
interface WithBroker {
  readonly broker: { readonly registry: Registry & { readonly discoverer: Discoverers.Base } };
}

interface Packet {
  readonly type: string;
  readonly target?: string | null;
  readonly payload: { readonly stream?: boolean; readonly seq?: number; readonly services?: readonly unknown[] };
}

/** Finds the peers of all nodes in a namespace. Used from a broker's start to its stop. */
class Roll {
  readonly #peer: Peer;
  readonly #registry: Registry;
  readonly #presence: Presence;
  readonly #changes: ReturnType<Presence["changes"]>;

  constructor(peer: Peer, owner: object) {
    const { registry } = (owner as WithBroker).broker;
    this.#peer = peer;
    this.#registry = registry;
    this.#presence = peer.presence(`moleculer/${registry.broker.namespace}`);
    this.#changes = this.#presence.changes();
    this.#presence.track(registry.broker.nodeID);
    void this.#follow(registry.discoverer);
  }

  /** The peer that runs a node. After a restart, the dead peer may still have an entry, so the latest entry counts. */
  peerOf(name: string): Peer["id"] | undefined {
    const all = this.#presence.list().filter(({ key }) => key === name);
    return all.sort((a, b) => b.writtenAt - a.writtenAt)[0]?.peer.id;
  }

  end(): void {
    void this.#changes.return?.();
    // `untrack` throws if the peer is closed. Its entries are gone then.
    if (this.#peer.peers().length > 0) this.#presence.untrack(this.#registry.broker.nodeID);
  }

  /** Tells Moleculer when nodes disappear, and when they return. */
  async #follow(discoverer: Discoverers.Base): Promise<void> {
    for await (const { key, value, before } of this.#changes) {
      if (key === this.#registry.broker.nodeID) continue;
      if (value === undefined) {
        const isDead = this.#peer.peers().some(({ id, status }) => id === before?.peer.id && status === "dead");
        discoverer.remoteNodeDisconnected(key, isDead);
      }
      // The node returned after a split, or restarted before the others knew of its death.
      const isLost = this.#registry.nodes.get(key)?.available === false;
      if (isLost && this.peerOf(key) !== undefined) void discoverer.discoverNode(key);
    }
  }
}

/**
 * Carries Moleculer's packets over a peer: `new ServiceBroker({ transporter: new HearsayTransporter(peer) })`. The peer
 * stays open when the broker stops.
 */
export class HearsayTransporter extends Transporters.Base {
  readonly #peer: Peer;
  readonly #messenger: Messenger;
  #roll: Roll | undefined;

  constructor(peer: Peer) {
    super();
    this.#peer = peer;
    this.#messenger = new Messenger(peer);
  }

  /** The broker calls this from its constructor, before it has any service. */
  override init(...parameters: Parameters<Transporters.Base["init"]>): void {
    super.init(...parameters);
    holdTimedOutActions(this.#peer, (this as object as WithBroker).broker.registry.broker);
  }

  /** Tells the broker that it is connected. The peer is already running. */
  override async connect(): Promise<void> {
    await this.onConnected();
  }

  /** Stops receiving packets, and sends queued ones. The peer stays open. */
  override async disconnect(): Promise<void> {
    (this as { connected?: boolean }).connected = false;
    this.#roll?.end();
    await this.#messenger.close();
  }

  /** Announces this node only after it has subscribed, because packets without a subscriber are lost. */
  override async makeSubscriptions(topics: Parameters<Transporters.Base["makeSubscriptions"]>[0]): Promise<void> {
    await super.makeSubscriptions(topics);
    this.#roll = new Roll(this.#peer, this);
  }

  /** Passes the packets of one command, for all nodes or for one, to the broker. */
  override async subscribe(command: string, target?: string): Promise<void> {
    this.#messenger.listen(this.getTopicName(command, target), (packet) => {
      const receive = () => this.receive(command, packet);
      if (command === "REQ") return () => whileHolding(this.#peer, "a Moleculer action", receive);
      if (command === "EVENT") return () => whileHolding(this.#peer, "a Moleculer event handler", receive);
      return receive;
    });
  }

  /** Never called: Moleculer's own balancer stays on, as with Redis and TCP. It knows best which nodes are alive. */
  override async subscribeBalancedRequest(): Promise<void> {}

  /** Never called: see {@link subscribeBalancedRequest}. */
  override async subscribeBalancedEvent(): Promise<void> {}

  /** Queues a packet for its target node, or for all nodes. If the target is gone, `Roll` fails the calls to it. */
  override async send(topic: string, bytes: Buffer, { packet }: Record<string, unknown>): Promise<void> {
    const { type, target, payload } = packet as Packet;
    // DISCONNECT is published, so it would overtake direct responses and make their calls fail.
    if (type === "DISCONNECT") await this.#messenger.flush();
    // If the target's peer is unknown, the packet is published. Only that node listens to this topic.
    const to = target == null ? undefined : this.#roll?.peerOf(target);
    const queued = this.#messenger.send(topic, bytes, to === undefined ? {} : { to });
    // Moleculer listens to a stream only when its first packet is sent. Any wait would lose the stream's start.
    if (payload.stream && payload.seq === 0) queued.catch(this.#messenger.warn);
    else await queued;
    // A broker that begins to stop sends this packet, and soon afterwards drops all events and requests. So wait here
    // until those in flight have been delivered.
    if (type === "INFO" && target == null && payload.services?.length === 0) await this.#messenger.roundTrip();
  }
}

/**
 * Moleculer's own discoverer, which also learns from Hearsay which nodes have died. Use it with another transporter:
 * `new ServiceBroker({ transporter: "nats://…", registry: { discoverer: new HearsayDiscoverer(peer) } })`.
 * {@link HearsayTransporter} does not need it.
 */
export class HearsayDiscoverer extends Discoverers.Local {
  readonly #peer: Peer;
  #roll: Roll | undefined;

  constructor(peer: Peer, options?: ConstructorParameters<typeof Discoverers.Local>[0]) {
    super(options);
    this.#peer = peer;
  }

  /** Called each time the transporter connects. Heartbeats stay on, because they carry the load of each node. */
  override startHeartbeatTimers(): void {
    super.startHeartbeatTimers();
    this.#roll ??= new Roll(this.#peer, this);
  }

  /** Stops the heartbeats, and no longer follows the other nodes. The peer stays open. */
  override async stop(): Promise<void> {
    this.#roll?.end();
    this.#roll = undefined;
    await super.stop();
  }
}
