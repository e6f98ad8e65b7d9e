/** A publisher's queue for a subscriber on a slow link can hold messages that every history has evicted. */
import { expect, test } from "vitest";
import { StraightWorld, upTo } from "../fanout/streams.ts";

test.each([500_000, 1_200_000])(
  "a subscriber at %i bytes/s does not give up batches that are queued at their publisher",
  async (rate) => {
    const world = new StraightWorld(
      { history: { retainedMaxBytes: 16_777_216 } },
      { bandwidth: { peerBytesPerS: 125_000_000 } },
    );
    for (let i = 0; i < 7; i++) world.add();
    await world.run(3_000);
    const [publisher, subscriber] = world.peers;
    const { got, gaps } = world.read(subscriber!);
    await world.stream(publisher!, 1, 1_000);
    world.network.setIncomingBandwidth(subscriber!.address, rate);
    for (let i = 0; i < 50; i++) {
      let isSent = false;
      void publisher!.publish("rows", new Uint8Array(1_000_000)).then(() => {
        isSent = true;
      });
      while (!isSent) await world.run(50);
    }
    await world.stream(publisher!, 1, 150_000);
    expect(gaps).toEqual([]);
    expect(got).toEqual(upTo(2));
  },
);
