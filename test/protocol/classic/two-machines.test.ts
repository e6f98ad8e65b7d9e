/** Loopback addresses between machines. `test/interop/two-laptops.system.test.ts` has the same with real networks. */
import { describe, expect, test } from "vitest";
import { ClassicPeerCore, type ClassicPeerEvent } from "../../../src/protocol/classic/classic-peer-core.ts";
import { listFromOutside } from "../../../src/protocol/classic/loopback.ts";
import { type ClassicMessage, classicPeerDefaults } from "../../../src/protocol/core/classic.ts";
import type { Core, Effects } from "../../../src/protocol/core/effects.ts";
import type { Address } from "../../../src/protocol/core/model/address.ts";
import { seededRandom } from "../../../src/protocol/core/random.ts";
import { SeedCore, type SeedEvent, seedDefaults } from "../../../src/protocol/seed/seed-core.ts";
import { idOf } from "../../support/numbered.ts";

const at = (text: string) => text as Address;

/** A core whose connections the test makes and answers. */
function staged<C extends Core<ClassicMessage>, Event>(make: (effects: Effects<ClassicMessage, Event>) => C) {
  const sent: ClassicMessage[] = [];
  const events: Event[] = [];
  const dials: { link: number; to: Address }[] = [];
  let links = 0;
  let now = 1_700_000_000_000;
  const core = make({
    dial: (to) => dials[dials.push({ link: ++links, to }) - 1]!.link,
    send: (_, message) => void sent.push(message),
    end() {},
    close() {},
    notify: (event) => void events.push(event),
  });
  return {
    core,
    events,
    dials,
    sent,
    now: () => now,
    /** Sends a message from `ip` to `localIp`, and returns the answer. */
    visit(ip: string, localIp: string, message: ClassicMessage) {
      const link = ++links;
      const before = sent.length;
      core.linkUp(
        now,
        link,
        at(`${ip}:40000`),
        "classic",
        ip === localIp || ip.startsWith("127.") ? undefined : localIp,
      );
      core.receive(now, link, message);
      core.linkEnded(now, link);
      return sent[before];
    },
    /** Answers the latest dial to an address. */
    answer(to: string, reply: (asked: ClassicMessage) => ClassicMessage, outerIp?: string) {
      const { link } = dials.findLast((dial) => dial.to === to)!;
      core.linkUp(now, link, at(to), "classic", outerIp);
      core.receive(now, link, reply(sent.at(-1)!));
    },
    wake(afterMs = 0) {
      now += afterMs;
      core.wake(now);
    },
  };
}

describe("a seed at 10.0.0.1 with a peer that has registered over loopback", () => {
  function seedWithPeer() {
    const self = { contact: { id: idOf(1), address: at("10.0.0.1:5001") }, epoch: 1, network: "test" };
    const seed = staged<SeedCore, SeedEvent>((effects) => new SeedCore(self, seedDefaults, seededRandom(1), effects));
    const register = (ip: string, localIp: string, port: number) =>
      seed.visit(ip, localIp, { type: "registration", address: at(`0.0.0.0:${port}`) });
    const report = (dead: string, more = {}) => {
      const fields = { dead: at(dead), timestamp: "1", reporterIp: "10.0.0.2", ...more };
      seed.visit("10.0.0.2", "10.0.0.1", { type: "death-report", ...fields });
      seed.wake();
    };
    register("127.0.0.1", "127.0.0.1", 6001);
    return { seed, register, report };
  }

  test("lists it to each other machine under the IP at which that machine has reached the seed", () => {
    const { register } = seedWithPeer();
    expect(register("10.0.0.2", "10.0.0.1", 6001)).toMatchObject({ peers: ["10.0.0.1:6001", "10.0.0.2:6001"] });
    expect(register("192.168.1.3", "192.168.1.1", 6001)).toMatchObject({
      peers: ["192.168.1.1:6001", "10.0.0.2:6001", "192.168.1.3:6001"],
    });
  });

  test("lists it unchanged to peers of its own machine, because it may listen only on loopback", () => {
    const { register } = seedWithPeer();
    expect(register("10.0.0.1", "10.0.0.1", 6002)).toMatchObject({ peers: ["127.0.0.1:6001", "10.0.0.1:6002"] });
    expect(register("127.0.0.2", "127.0.0.1", 6003)).toMatchObject({
      peers: ["127.0.0.1:6001", "10.0.0.1:6002", "127.0.0.2:6003"],
    });
  });

  test.each([
    ["10.0.0.1:6001", {}],
    ["10.0.0.1:9", { lacksPort: true }],
  ])("removes it when another machine reports %s, and it is dead", (dead, more) => {
    const { seed, report } = seedWithPeer();
    report(dead, more);
    expect(seed.dials.map(({ to }) => to)).toEqual(["127.0.0.1:6001"]);
    seed.core.linkDown(seed.now(), seed.dials[0]!.link, "refused");
    expect(seed.core.peers()).toEqual([]);
  });

  test("says under which address the other machine has missed it, if it answers the seed", () => {
    const { seed, report } = seedWithPeer();
    report("10.0.0.1:6001");
    seed.answer("127.0.0.1:6001", (asked) => ({ ...asked, type: "liveness-reply", ownIp: "" }) as ClassicMessage);
    expect(seed.events.at(-1)).toMatchObject({ type: "kept", peer: "127.0.0.1:6001", reportedAs: "10.0.0.1:6001" });
  });

  test("does not test it for a report about the other machine's own peer with the same port", () => {
    const { seed, register, report } = seedWithPeer();
    register("10.0.0.2", "10.0.0.1", 6001);
    report("127.0.0.1:6001");
    report("10.0.0.3:6001");
    expect(seed.dials.map(({ to }) => to)).toEqual(["10.0.0.2:6001"]);
  });
});

test("a list whose addresses have become longer still fits the original's read, with the asker last", () => {
  const peers = [...Array.from({ length: 680 }, (_, i) => at(`127.0.0.1:${6_000 + i}`)), at("10.0.0.2:6001")];
  const list = listFromOutside(peers, "192.168.100.100", 10_240);
  expect(list.join(",").length).toBeLessThanOrEqual(10_240);
  expect(list.join(",").length).toBeGreaterThan(10_240 - "192.168.100.100:6000,".length);
  expect(list.slice(-2)).toEqual(["192.168.100.100:6679", "10.0.0.2:6001"]);
});

describe("a peer", () => {
  function peerWith(seed: string, ...list: string[]) {
    const config = { ...classicPeerDefaults, messages: 0 };
    const peer = staged<ClassicPeerCore, ClassicPeerEvent>(
      (effects) => new ClassicPeerCore({ port: 6001 }, config, seededRandom(1), effects),
    );
    peer.core.start(peer.now(), [at(seed)]);
    peer.answer(
      seed,
      () => ({ type: "peer-list", peers: list.map(at) }),
      /^(10\.0\.0\.1|laptop):/.test(seed) && !list.at(-1)!.startsWith("10.0.0.1:") ? "10.0.0.2" : undefined,
    );
    return peer;
  }

  test.each([
    ["another machine", "10.0.0.1:5001", "10.0.0.2:6001", "10.0.0.1:6002"],
    ["its own machine", "10.0.0.1:5001", "10.0.0.1:6001", "127.0.0.1:6002"],
    ["a machine with a name", "laptop:5001", "10.0.0.2:6001", "laptop:6002"],
    ["a machine with a proxy", "10.0.0.1:5001", "127.0.0.1:6001", "127.0.0.1:6002"],
  ])("dials a loopback address in the list of an original seed on %s", (_, seed, own, dialed) => {
    expect(peerWith(seed, "127.0.0.1:6002", own).dials.map(({ to }) => to)).toEqual([seed, dialed]);
  });

  test("reports a dead peer to an original seed under the loopback address that the seed has listed", () => {
    const peer = peerWith("10.0.0.1:5001", "127.0.0.1:6002", "10.0.0.2:6001");
    for (const dead of ["10.0.0.1:6002", "10.0.0.1:6003"]) {
      peer.core.reportDeath(peer.now(), at(dead));
      peer.answer("10.0.0.1:5001", (asked) => asked);
    }
    expect(peer.sent.slice(-2)).toMatchObject([{ dead: "127.0.0.1:6002" }, { dead: "10.0.0.1:6003" }]);
  });

  test("takes a loopback address in a connect request for the requester's machine, even with its own port", () => {
    const peer = peerWith("127.0.0.1:5001", "127.0.0.1:6001");
    peer.visit("10.0.0.2", "10.0.0.1", { type: "connect-request", from: at("127.0.0.1:6001") });
    peer.visit("10.0.0.1", "10.0.0.1", { type: "connect-request", from: at("127.0.0.1:6002") });
    expect(peer.core.neighbors()).toEqual(["10.0.0.2:6001", "127.0.0.1:6002"]);
  });

  test("reports a link as one-way only if a neighbor on another machine has never answered", () => {
    const peer = peerWith("10.0.0.1:5001", "10.0.0.2:6001");
    for (const from of ["10.0.0.1:6001", "10.0.0.2:6002", "10.0.0.3:6001"]) {
      peer.visit(from.split(":")[0]!, "10.0.0.2", { type: "connect-request", from: at(from) });
    }
    peer.answer("10.0.0.3:6001", () => ({ type: "connect-accepted" }));
    const before = peer.dials.length;
    peer.wake(classicPeerDefaults.probeIntervalMs);
    for (const { link } of peer.dials.slice(before)) peer.core.linkDown(peer.now(), link, "refused");
    const silent = peer.events.flatMap((event) => (event.type === "silent" ? [[event.peer, event.isOneWay]] : []));
    expect(silent).toEqual([
      ["10.0.0.1:6001", true],
      ["10.0.0.2:6002", undefined],
      ["10.0.0.3:6001", undefined],
    ]);
  });

  /** The peers that it asks for a link, although two peers have linked to it already. */
  function askedBeyond(neighbors: string[], others: string[]) {
    const config = { ...classicPeerDefaults, messages: 0 };
    const peer = staged<ClassicPeerCore, ClassicPeerEvent>(
      (effects) => new ClassicPeerCore({ port: 6001 }, config, seededRandom(1), effects),
    );
    peer.core.start(peer.now(), [at("127.0.0.1:5001")]);
    for (const from of neighbors) peer.visit("127.0.0.1", "127.0.0.1", { type: "connect-request", from: at(from) });
    const peers = [...neighbors, ...others, "127.0.0.1:6001"].map(at);
    peer.answer("127.0.0.1:5001", () => ({ type: "peer-list", peers }));
    return peer.dials.slice(1).map(({ to }) => to);
  }

  test("with a loopback address needs a link to a lower one on its machine, since others sort it differently", () => {
    expect(askedBeyond(["10.0.0.2:6001", "10.0.0.2:6002"], ["127.0.0.1:6000"])).toEqual(["127.0.0.1:6000"]);
  });

  test("with the lowest loopback address connects its machine to the lowest peer elsewhere", () => {
    const others = ["192.168.1.2:6002", "192.168.1.2:6001"];
    expect(askedBeyond(["127.0.0.1:6002", "127.0.0.1:6003"], others)).toEqual(["192.168.1.2:6001"]);
  });
});
