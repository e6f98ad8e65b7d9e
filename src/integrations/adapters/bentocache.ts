/** Adapter for `bentocache`: when one process changes a value, all other processes drop their copy, without Redis. */
import type { BusDriver, BusOptions, CreateBusDriverResult } from "bentocache/types";
import type { Peer } from "../../index.ts";
import { handlesOwnGaps } from "../../peer/api/subscribe/claim-options.ts";
import { GapRecovery } from "./bentocache/gap-recovery.ts";
import { whileHolding } from "./drain.ts";
import { Messenger } from "./messenger.ts";

/** Prefix of each topic. It keeps these messages apart from others in the network. */
const prefix = "bus/";

/**
 * Creates the bus of a store: `bentostore().useL1Layer(…).useBus(hearsayBusDriver({ peer }))`.
 *
 * @param options - `peer`: a running peer, which stays open when the cache disconnects. The other options are
 *   bentocache's own
 */
export function hearsayBusDriver({ peer, ...options }: { readonly peer: Peer } & BusOptions): CreateBusDriverResult {
  return { options, factory: () => new HearsayTransport(peer, true) };
}

/** Transport for `@boringnode/bus`, the package that bentocache's bus is made with. */
export class HearsayTransport implements BusDriver {
  readonly #peer: Peer;
  readonly #messenger: Messenger;
  /** Set for the bus of a cache. */
  readonly #recovery: GapRecovery | undefined;
  readonly #channels = new Map<string, AbortController>();
  #id: string | undefined;

  /** @param isForCache - whether subscribers get bentocache's message `clear` after a `gap` */
  constructor(peer: Peer, isForCache = false) {
    this.#peer = peer;
    this.#messenger = new Messenger(peer);
    this.#recovery = isForCache ? new GapRecovery(peer, this.#messenger) : undefined;
  }

  /** Sets the id by which this bus recognizes and skips its own messages. */
  setId(id: string): this {
    this.#id = id;
    return this;
  }

  /** Calls back at each new neighbor. The bus then retries messages that could not be published. */
  onReconnect(callback: () => void): void {
    this.#peer.on("link", callback, { signal: this.#messenger.signal });
  }

  /** Resolves when another peer has the message, or after 100 ms in the queue. */
  readonly publish: BusDriver["publish"] = async (channel, payload) => {
    this.#recovery?.note(payload as object);
    await this.#messenger.publish(prefix + channel, JSON.stringify({ busId: this.#id, payload }));
  };

  /** Calls back with each message that another bus publishes on the channel. */
  readonly subscribe: BusDriver["subscribe"] = async (channel, callback) => {
    const { signal } = this.#channels.getOrInsertComputed(channel, () => new AbortController());
    const isForCache = this.#recovery !== undefined;
    const read = (json: Buffer) => {
      const { busId, payload } = JSON.parse(json.toString()) as { readonly busId?: string; readonly payload?: never };
      if (busId === undefined || payload === undefined) throw new TypeError("not a message of a bus");
      this.#recovery?.note(payload);
      if (busId === this.#id) return undefined;
      const call = () => callback(payload);
      // The cache's own callback only deletes entries in memory, so a drain need not wait for it.
      return isForCache ? call : () => whileHolding(this.#peer, `a bus handler of ${channel}`, call);
    };
    const gaps = { [handlesOwnGaps]: isForCache };
    signal.addEventListener("abort", this.#messenger.listen(prefix + channel, read, gaps));
    const clear = (namespace: string) => void callback({ type: "clear", keys: [], namespace } as never);
    this.#recovery?.watch(channel, clear, signal);
  };

  /** Ends all subscriptions to the channel. */
  async unsubscribe(channel: string): Promise<void> {
    this.#channels.get(channel)?.abort();
    this.#channels.delete(channel);
  }

  /** Ends all subscriptions, and sends queued messages. The peer stays open. */
  async disconnect(): Promise<void> {
    const channels = [...this.#channels.values()];
    this.#channels.clear();
    await this.#messenger.close();
    for (const channel of channels) channel.abort();
  }
}
