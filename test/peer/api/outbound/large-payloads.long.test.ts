/** A large payload is encoded from the application's buffer into recycled memory. Neither may show in what arrives. */
import { expect, onTestFinished, test, vi } from "vitest";
import { createSecret } from "../../../../src/peer/net/security/secret.ts";
import { ApiWorld } from "../../../support/api/api-world.ts";
import { linkedPeers } from "../../../support/api/loopback.ts";

const payloadBytes = 262_144;
/** The number that fills a payload; 0 if its bytes differ. */
const numberIn = (payload) => (Buffer.alloc(payloadBytes, payload[0]).equals(payload) ? payload[0] : 0);
const upTo = (count) => Array.from({ length: count }, (_, index) => index + 1);

/** Subscribes all peers. Each promise resolves with the payloads of that peer. */
async function collect(peers, count) {
  const listeners = [];
  const all = peers.map(
    (peer) =>
      new Promise((resolve) => {
        const payloads = [];
        const take = ({ payload }) => void (payloads.push(payload) === count && resolve(payloads));
        listeners.push(peer.listen("large", take));
      }),
  );
  await Promise.all(peers.map((peer) => peer.ready({ atLeast: peers.length })));
  await Promise.all(listeners.map((listener) => listener.ready()));
  return all;
}

const networks = {
  TLS: () => linkedPeers(3, { network: "large-payloads", secret: createSecret() }),
  TCP: () => linkedPeers(3, { network: "large-payloads" }),
};

test.each(Object.keys(networks).flatMap((name) => [true, false].map((retain) => [name, retain])))(
  "on %s with retain: %s, the application may reuse its buffer as soon as publish returns",
  async (name, retain) => {
    const peers = await networks[name]();
    const received = await collect(peers, 100);
    const buffer = Buffer.alloc(payloadBytes);
    const publish = (number) => peers[0].publish("large", buffer.fill(number), { retain });
    // Each burst exceeds the send window, so some of its messages wait. The second one uses recycled memory.
    await Promise.all(upTo(50).map(publish));
    await Promise.all(upTo(100).slice(50).map(publish));
    for (const payloads of await Promise.all(received)) expect(payloads.map(numberIn)).toEqual(upTo(100));
  },
);

test.each([true, false])("the simulator, which encodes nothing, copies a payload with retain: %s", async (retain) => {
  const world = new ApiWorld();
  const peers = [world.add(), world.add()];
  const [, received] = await world.until(collect(peers, 1));
  const buffer = Buffer.alloc(payloadBytes, 1);
  const sent = peers[0].publish("large", buffer, { retain });
  buffer.fill(2);
  await world.until(sent);
  expect((await world.until(received)).map(numberIn)).toEqual([1]);
});

test("a payload that waits behind a multipart message keeps its bytes", async () => {
  const peers = await networks.TCP();
  const [, received] = await collect(peers, 1);
  const buffer = Buffer.alloc(payloadBytes, 1);
  const sent = [
    peers[0].publish("other", Buffer.alloc(12_000_000), { inParts: true }),
    peers[0].publish("large", buffer),
  ];
  buffer.fill(2);
  await Promise.all(sent);
  expect((await received).map(numberIn)).toEqual([1]);
});

test("a steady stream of unretained payloads reuses its buffers, at the publisher and at the subscriber", async () => {
  const peers = await linkedPeers(2, { network: "large-payloads" });
  const [, received] = await collect(peers, 40);
  const allocate = vi.spyOn(Buffer, "allocUnsafeSlow");
  onTestFinished(() => allocate.mockRestore());
  for (const number of upTo(40)) await peers[0].publish("large", Buffer.alloc(payloadBytes, number), { retain: false });
  expect((await received).map(numberIn)).toEqual(upTo(40));
  expect(allocate.mock.calls.filter(([bytes]) => bytes >= payloadBytes).length).toBeLessThan(10);
});
