/** Under load, a late reply means a slow peer. Further dials and copies would make it slower. */

import { expect, test } from "vitest";
import { Handshakes } from "../../../../src/protocol/core/links/handshake.ts";
import { helloOf } from "../../../../src/protocol/core/links/hello.ts";
import { Reconnect } from "../../../../src/protocol/core/membership/reconnect.ts";
import { relayCapability, sessionCapability, straightCapability } from "../../../../src/protocol/core/model/message.ts";
import { reservedTags } from "../../../../src/protocol/core/model/reserved-tags.ts";
import { Dialability } from "../../../../src/protocol/core/nat/dialability.ts";
import { ReverseDials } from "../../../../src/protocol/core/nat/reverse-dials.ts";
import { partIo } from "../../../support/component/context.ts";
import { impose, runUnder } from "../../../support/component/loads.ts";
import { PeerWorld } from "../../../support/core/peer-world.ts";
import { addressOf, idOf } from "../../../support/numbered.ts";
import { processOf, sessionsWith } from "../session/scene.ts";

const self = { contact: processOf(1), epoch: 1, network: "test" };
const numbers = (count: number) => Array.from({ length: count }, (_, index) => 2 + index);

/** Sessions with links to these peers, which then say nothing more. Peer 99 is a neighbor, and peer 98 has no link. */
function linkedTo(others: readonly number[]) {
  const scene = sessionsWith([...others, 98, 99], { of: () => undefined });
  const { links } = scene.sessions.context;
  links.setOwner(new Proxy({}, { get: (_owner, name) => () => name === "isWanted" }));
  scene.neighbors.push({ contact: processOf(99), link: 199 });
  for (const number of others) {
    const hello = helloOf({ ...self, contact: processOf(number) });
    links.linkUp(0, 100 + number, addressOf(number));
    links.send(100 + number, helloOf(self));
    links.receive(0, 100 + number, { ...hello, capabilities: straightCapability | sessionCapability });
  }
  const run = (load, from, until) =>
    runUnder(load, scene.io.timers, from, until, (now) => scene.io.clock.beginInput(now));
  return { ...scene, links, run };
}

test("an overloaded sender waits 12 s for a silent link before it dials again or sends a second copy", () => {
  const { sessions, sent, dialed, run } = linkedTo([2]);
  const contents = [{ topic: "t", payload: new Uint8Array(1) }];
  const question = { kind: "question", orderingKey: "none", about: 0, contents, publishedAt: 0 };
  sessions.send(0, { ...question, to: idOf(2), answerWithinMs: 60_000, token: 1 });
  const copies = () => sent.filter(([, { type }]) => type === "direct").length;
  run("overloaded", 0, 12_000);
  expect([copies(), dialed.length]).toEqual([1, 0]);
  run("overloaded", 12_000, 20_000);
  expect(copies()).toBeGreaterThan(1);
});

test.each([
  ["calm", 1],
  ["overloaded", 0],
])("a relay that is %s forwards on the link that it has, and dials %i more", (load, dials) => {
  const { io, sessions, sent, dialed } = linkedTo([2]);
  impose(load, io.load, 0);
  for (const to of [idOf(2), idOf(98)]) {
    sessions.receive(0, 199, idOf(99), { type: "receipt", to, toEpoch: 1, by: idOf(99), byEpoch: 1, seq: 1 });
  }
  expect(sent.at(-1)).toMatchObject([102, { type: "receipt" }]);
  expect(dialed).toHaveLength(dials);
});

test.each([
  ["calm", 10],
  ["overloaded", 0],
])(
  "if 30 links are late to accept a channel, a peer that is %s redials %i in 5 s, and the rest later",
  (load, dials) => {
    const { links, dialed, run } = linkedTo(numbers(30));
    for (const number of numbers(30)) links.dial(addressOf(number), idOf(number));
    run(load, 0, 5_000);
    expect(dialed).toHaveLength(dials);
    run("calm", 5_000, 60_000);
    expect(dialed).toHaveLength(30);
  },
);

test.each([
  ["calm", 30],
  ["overloaded", 20],
])("if the relays of 20 undialable peers are late, a caller that is %s dials %i of them", (load, dials) => {
  const { io, dialed } = partIo();
  const relays = [101, 102, 103].map(addressOf);
  const members = { get: () => ({ address: "192.168.0.1:5000", tags: { [reservedTags.relays]: relays.join(" ") } }) };
  const links = { awaitsReverseDial: () => true, peerAt: () => undefined };
  const calls = new ReverseDials(self, { members, links, checkTimeoutMs: 1_500 }, io);
  for (const number of numbers(20)) calls.request(0, idOf(number));
  runUnder(load, io.timers, 0, 2_900);
  expect(dialed.filter((address) => relays.includes(address))).toHaveLength(dials);
});

test.each([
  ["calm", 2],
  ["busy", 0],
])("a %s peer that others have reached asks %i of its accusers to test its address", (load, dials) => {
  const { io, dialed } = partIo();
  const sources = { links: { pooledConnectionOf: () => ({ isDialed: false }) }, members: { get: () => undefined } };
  const dialability = new Dialability(self, true, sources, io);
  dialability.neighborUp(0, { contact: processOf(9), capabilities: relayCapability });
  impose(load, io.load, 0);
  for (const number of numbers(3)) dialability.onAccused(0, processOf(number));
  expect(dialed).toHaveLength(dials);
});

test.each(["is overloaded", "waits for a slow contact"])(
  "a newcomer that %s redials its start addresses later",
  (why) => {
    const { io, dialed } = partIo();
    const handshakes = new Handshakes(self, io);
    const addresses = numbers(3).map(addressOf);
    new Reconnect(handshakes, { known: () => [], hasFullDirectory: true }, io).expect(0, addresses);
    const redials = () => dialed.filter((address) => addresses.includes(address));
    if (why === "is overloaded") runUnder("overloaded", io.timers, 0, 20_000);
    else
      runUnder(
        "calm",
        io.timers,
        0,
        20_000,
        (now) => now % 2_000 === 0 && handshakes.dial(now, "search", addressOf(9)),
      );
    expect(redials()).toHaveLength(0);
    runUnder("calm", io.timers, 20_000, 45_000);
    expect(new Set(redials())).toEqual(new Set(addresses));
  },
);

test("a newcomer whose own setup was slow keeps its place in the queue of a slow contact", () => {
  const world = new PeerWorld(1);
  const { process } = world.start();
  process.freeze();
  const { core } = world.start({ isOverloaded: true });
  world.run(20_000);
  expect(core.counters.dials).toBe(1);
  process.thaw();
  expect(world.agreesWithin(2_000)).toBe(true);
});
