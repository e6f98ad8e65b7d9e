import { expect, test } from "vitest";
import { ClassicBridge } from "../../src/classic/bridge.js";
import { type Address, joinAddress } from "../../src/core/address.js";
import type { ClassicMessage } from "../../src/core/classic.js";
import { peerConfig } from "../../src/core/config.js";
import { parsePeerId } from "../../src/core/identity.js";
import type { Message } from "../../src/core/message.js";
import { PeerCore } from "../../src/core/peer-core.js";
import type { PeerEvent } from "../../src/core/peer-events.js";
import { VirtualNetwork } from "../../src/sim/network.js";
import { OriginalPeerCore, OriginalSeedCore } from "./originals.js";

const seed = joinAddress("10.0.9.9", 5000)!;

/** A network with one seed, an original, which has these peers on its list. */
function networkWith(...listed: readonly Address[]): VirtualNetwork<Message | ClassicMessage> {
  const network = new VirtualNetwork<Message | ClassicMessage>({ randomSeed: 3 });
  const { core } = network.start(seed, (effects) => new OriginalSeedCore(effects as never) as never);
  (core as unknown as OriginalSeedCore).list.push(...listed);
  return network;
}

/** A Hearsay peer that knows this seed alone. */
function startPeer(network: VirtualNetwork<Message | ClassicMessage>, number: number) {
  const address = joinAddress(`10.0.0.${number}`, 5000)!;
  const id = parsePeerId(String(number).repeat(32))!;
  const heard: string[] = [];
  const events: PeerEvent[] = [];
  const process = network.start<PeerCore, PeerEvent>(
    address,
    (effects, random) =>
      new PeerCore(
        { contact: { id, address }, epoch: network.now, network: "test" },
        peerConfig(),
        ClassicBridge,
        random,
        {
          dial: (to, dialect) => effects.dial(to, dialect),
          send: (link, message) => effects.send(link, message),
          end: (link) => effects.end(link),
          close: (link) => effects.close(link),
          notify: (event) => effects.notify(event),
          arrived: () => {},
          ordered: ({ messages }) => heard.push(...messages.map(({ payload }) => new TextDecoder().decode(payload))),
        },
      ),
    (event) => events.push(event),
  );
  process.call((core, now) => core.start(now, { seeds: [seed], peers: [] }));
  return { process, heard, events };
}

test("peers that know an original seed alone find each other by texts, and go on natively, with one link to each", () => {
  const network = networkWith();
  const peers = [1, 2, 3, 4].map((number) => {
    const peer = startPeer(network, number);
    network.run(500);
    return peer;
  });
  network.run(180_000);
  for (const { process } of peers) {
    const neighbors = process.core.neighbors();
    expect(neighbors.map(({ dialect }) => dialect)).not.toContain("classic");
    expect(neighbors.length).toBeGreaterThan(0);
    expect(new Set(neighbors.map(({ address }) => address)).size).toBe(neighbors.length);
  }
  const contents = [{ topic: "t", payload: new TextEncoder().encode("hello") }];
  peers[0]!.process.call((core, now) => core.publish(now, { token: 1, contents, allowAlone: false }));
  network.run(5_000);
  expect(peers.map(({ heard }) => heard)).toEqual([["hello"], ["hello"], ["hello"], ["hello"]]);
});

test("a peer whose only neighbors are classic ones was not the first here; one that finds nobody was", () => {
  const original = joinAddress("10.0.0.9", 5000)!;
  for (const listed of [[], [original]]) {
    const network = networkWith(...listed);
    network.start(original, (effects) => new OriginalPeerCore(effects as never) as never);
    const { process, events } = startPeer(network, 1);
    network.run(30_000);
    expect(process.core.neighbors().map(({ address }) => address)).toEqual(listed);
    expect(events.filter(({ type }) => type === "joined")).toEqual([{ type: "joined", alone: listed.length === 0 }]);
  }
});
