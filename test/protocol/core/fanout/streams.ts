import type { PublishOptions } from "../../../../src/peer/api/outbound/call-options.ts";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import type { SubscribeOptions } from "../../../../src/peer/api/subscribe/subscription.ts";
import type { PeerTuning } from "../../../../src/protocol/core/config.ts";
import type { Gap } from "../../../../src/protocol/core/peer-events.ts";
import { ApiWorld, type ApiWorldOptions } from "../../../support/api/api-world.ts";

export const trees: PeerTuning = { broadcast: { straightPeersMax: 0 } };

/** A frame takes 5 ms. */
export class StraightWorld extends ApiWorld {
  #published = 0;

  constructor(tuning: PeerTuning, options: ApiWorldOptions = {}) {
    super({ tuning, latencyMs: [5, 5], bandwidth: "unlimited", ...options });
  }

  /** Publishes the next of the numbers 1, 2, 3, … */
  publish(by: Peer, topic: string, { bytes = 4, ...options }: PublishOptions & { bytes?: number } = {}) {
    const payload = new Uint8Array(bytes);
    new DataView(payload.buffer).setUint32(0, ++this.#published);
    return by.publish(topic, payload, options);
  }

  /** Publishes repeatedly on the topic `news`, without waiting for acknowledgements. */
  async stream(by: Peer, count: number, everyMs: number, options: Parameters<StraightWorld["publish"]>[2] = {}) {
    for (let i = 0; i < count; i++) {
      void this.publish(by, "news", { ack: false, ...options });
      await this.run(everyMs);
    }
  }

  /** Subscribes. The lists fill as time passes. */
  read(peer: Peer, topic = "news", options: SubscribeOptions = {}) {
    const subscription = peer.subscribe(topic, options);
    const got: number[] = [];
    const gaps: Gap[] = [];
    peer.on("gap", (gap) => gaps.push(gap));
    void (async () => {
      for await (const { payload } of subscription)
        got.push(new DataView(payload.buffer, payload.byteOffset).getUint32(0));
    })();
    return { subscription, got, gaps, lost: () => gaps.reduce((sum, { count }) => sum + count, 0) };
  }
}

/** A network whose first peer has published before. */
export async function settled(size: number, tuning: PeerTuning = {}) {
  const world = new StraightWorld(tuning);
  for (let i = 0; i < size; i++) {
    world.add();
    await world.run(50);
  }
  await world.run(1_000);
  const [publisher, reader, other] = world.peers as [Peer, Peer, Peer];
  void publisher.publish("earlier", "");
  await world.run(3_000);
  world.frames = [];
  world.verified = 0;
  return { world, publisher, reader, other };
}

export function upTo(last: number): number[] {
  return Array.from({ length: last }, (_, i) => i + 1);
}
