/** Zone relays on real sockets and with real signatures, beside peers of the last release. */
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { createPeer, type Peer } from "../../../../src/index.ts";
import { buildRelease, hasRelease, lastRelease } from "../../../../tools/build/release.ts";
import { closedAtEnd, tempFolder } from "../../../support/cleanup.ts";
import { upTo } from "./streams.ts";

const common = { secret: "a secret of the zone test", listen: { host: "127.0.0.1" } };
const bytes = 20_000;

function read(peer: Peer) {
  const seen = { got: [] as number[], trouble: [] as unknown[] };
  peer.listen("news", ({ payload }) => void seen.got.push(Buffer.from(payload).readUInt32BE()));
  peer.on("gap", (event) => seen.trouble.push(event));
  peer.on("turned-away", (event) => seen.trouble.push(event));
  return seen;
}

test.runIf(hasRelease(lastRelease))(
  "a peer of the last release without a zone gets and sends all messages in order, beside a zone whose relays come and go",
  async () => {
    const released = await import(pathToFileURL(await buildRelease(lastRelease, tempFolder())).href);
    const old: Peer = closedAtEnd(await released.createPeer(common));
    const peers: Peer[] = [];
    for (const zone of "abbbb") peers.push(closedAtEnd(await createPeer({ ...common, zone, peers: [old.address] })));
    const [publisher, ...zoned] = peers as [Peer, Peer, Peer, Peer, Peer];
    const readers = [old, ...zoned].map(read);
    await expect.poll(() => publisher.findPeers({ subscribes: "news" })).toHaveLength(5);
    let count = 0;
    const publish = async (by: Peer, times: number, isRetained = (_index: number) => true) => {
      for (let index = 0; index < times; index++) {
        const payload = Buffer.alloc(bytes);
        payload.writeUInt32BE(++count);
        await by.publish("news", payload, { retain: isRetained(index) });
      }
    };
    const expectAll = (some: typeof readers) =>
      expect.poll(() => some).toEqual(some.map(() => ({ got: upTo(count), trouble: [] })));

    // A busy host makes the publisher doubt a relay, and each doubt adds copies. So this waits for a calm round.
    const copiesPerMessage = async (): Promise<number> => {
      const before = publisher.counters().crossZoneBytes!;
      await publish(publisher, 10);
      await expectAll(readers);
      return Math.round((publisher.counters().crossZoneBytes! - before) / (10 * bytes));
    };
    // Only the relay's copy counts, because the old peer names no zone.
    await expect.poll(copiesPerMessage, { interval: 500 }).toBe(1);

    await publish(old, 20);
    await expectAll(readers);
    await publish(publisher, 50, (index) => index % 3 !== 0);
    for (const leaving of zoned.slice(1)) await Promise.all([leaving.drain(), publish(publisher, 50)]);
    await expectAll(readers.slice(0, 2));
  },
);

test.runIf(hasRelease(lastRelease))("peers of both releases relay each other's messages", async () => {
  const released = await import(pathToFileURL(await buildRelease(lastRelease, tempFolder())).href);
  const peers: Peer[] = [];
  // Zone b has only peers of the last release, zone c has none, and the others have one of each.
  for (const [zone, isOld] of [..."aabbccdd"].map((zone, place) => [zone, [0, 2, 3, 6].includes(place)] as const)) {
    const options = { ...common, zone, peers: peers.slice(0, 1).map(({ address }) => address) };
    peers.push(closedAtEnd(await (isOld ? released.createPeer : createPeer)(options)));
  }
  const readers = peers.slice(2).map(read);
  let count = 0;
  for (const publisher of peers.slice(0, 2)) {
    await expect.poll(() => publisher.findPeers({ subscribes: "news" })).toHaveLength(readers.length);
    const copiesOfMessage = async (): Promise<number> => {
      const before = publisher.counters().crossZoneBytes!;
      const payload = Buffer.alloc(10 * bytes);
      payload.writeUInt32BE(++count);
      await publisher.publish("news", payload);
      await expect.poll(() => readers).toEqual(readers.map(() => ({ got: upTo(count), trouble: [] })));
      return Math.round((publisher.counters().crossZoneBytes! - before) / payload.length);
    };
    await expect.poll(copiesOfMessage, { interval: 500 }).toBe(3);
  }
});
