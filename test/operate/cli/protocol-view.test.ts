/** The live view of a classic network, from the texts on the wire to the lines on the screen. */
import * as fc from "fast-check";
import stringWidth from "string-width";
import { expect, test } from "vitest";
import { ProtocolFeed } from "../../../src/operate/cli/commands/up/protocol-feed.ts";
import { renderProtocolView } from "../../../src/operate/cli/commands/up/protocol-view.ts";
import { ProtocolWatch } from "../../../src/operate/cli/commands/up/protocol-watch.ts";
import { createColors } from "../../../src/operate/cli/terminal/colors.ts";
import { ClassicTexts } from "../../../src/operate/local-network/classic-texts.ts";
import type { NetworkEvent } from "../../../src/operate/local-network/events.ts";
import type { PeerState } from "../../../src/operate/local-network/local-network.ts";
import { classicMessageId } from "../../../src/operate/local-network/local-peer.ts";
import { composeGossip } from "../../../src/protocol/classic/texts.ts";
import type { ClassicMessage } from "../../../src/protocol/core/classic.ts";
import type { Address } from "../../../src/protocol/core/model/address.ts";

const ts = "1798233900.204000";
const addressOf = (name: string) =>
  `127.0.0.1:${(name[0] === "s" ? 5_000 : 46_000) + Number(name.slice(1))}` as Address;

function watching(peerCount = 5) {
  const names = Array.from({ length: peerCount }, (_, i) => `p${i + 1}`);
  const peers = names.map((name) => {
    const counts = { generated: 0, delivered: 0, expected: 0 };
    return {
      name,
      address: addressOf(name),
      status: "joined",
      neighbors: [],
      ...counts,
      liveness: { type: "untested" },
    };
  }) as unknown as PeerState[];
  const texts = new ClassicTexts(
    (address) => names.find((name) => addressOf(name) === address) ?? address.replace("seed ", "s"),
  );
  const feed = new ProtocolFeed();
  const clock = { upMs: 0 };
  const counts = { messages: 1, expected: 4, delivered: 4, missing: 0, duplicates: 0 };
  const state = { phase: "running", logs: "logs", leftMs: undefined, seeds: [], linkCount: 0, events: [] };
  const watch = new ProtocolWatch(feed, () => ({ ...state, ...clock, peers, counts, footer: "keys" }));
  const event = (one: NetworkEvent) => feed.event(clock.upMs, one);
  const send = (from: string, to: string, message: ClassicMessage) =>
    event(texts.received(from[0] === "p" ? addressOf(from) : from.replace(/^s/, "seed "), to, message));
  const render = (size = { columns: 80, rows: 24 }) => renderProtocolView(watch.state(), size, createColors(false));
  const section = (title: string) => {
    const lines = render().slice(0, -1);
    const below = lines.slice(lines.findIndex((line) => line.startsWith(`── ${title}`)) + 1);
    const end = below.findIndex((line) => line.startsWith("──"));
    return below.slice(0, end < 0 ? undefined : end).filter((line) => line !== "");
  };
  return {
    clock,
    event,
    send,
    render,
    press: (...keys: string[]) => keys.map((key) => watch.key(key)),
    gossip: () => section("gossip"),
    others: () => section("other texts").map((line) => line.slice(8)),
    /** Sends a message along routes such as `p1 p2`. */
    flood(body: string, ...routes: string[]) {
      const origin = routes[0]!.split(" ")[0]!;
      const message = composeGossip(ts, addressOf(origin), body);
      texts.floods.arrived(classicMessageId(message), origin, undefined);
      for (const route of routes) send(...(route.split(" ") as [string, string]), message);
    },
    register(peer: string, seed: string, ...listed: string[]) {
      send(peer, seed, { type: "registration", address: addressOf(peer) });
      send(seed, peer, { type: "peer-list", peers: [...listed, peer].map(addressOf) });
    },
    miss(from: string, to: string, misses: number) {
      const text = `Liveness Request:${ts}:127.0.0.1`;
      event({ type: "text", from, to, kind: "liveness-request", text, outcome: "missed", misses });
    },
    probe(from: string, to: string) {
      send(from, to, { type: "liveness-request", timestamp: ts, ip: "127.0.0.1" });
      send(to, from, { type: "liveness-reply", timestamp: ts, ip: "127.0.0.1", ownIp: "127.0.0.1" });
    },
  };
}

test("a gossip message is shown hop by hop, with the duplicates that are dropped", () => {
  const view = watching();
  view.flood("GOSSIP1", "p1 p2", "p1 p3", "p2 p1", "p2 p4", "p3 p4", "p4 p5", "p4 p2", "p5 p4");
  expect(view.gossip()).toEqual([
    `   0 s  p1 gossips ${ts}:127.0.0.1:46001:GOSSIP1`,
    " hop 1  p1→p2 p1→p3",
    " hop 2  p2→p4  dropped by Message List: p2→p1 p3→p4",
    "hop 3+  p4→p5  dropped by Message List: p4→p2 p5→p4",
  ]);
});

test("a message stays long enough to be read, and the arrows go back to those that were skipped", () => {
  const view = watching();
  const shown = () => /GOSSIP\d/.exec(view.gossip()[0]!)![0];
  const seen = [1, 2, 3].map((number) => {
    view.flood(`GOSSIP${number}`, "p1 p2");
    const body = shown();
    view.clock.upMs += 1_000;
    return body;
  });
  expect(seen).toEqual(["GOSSIP1", "GOSSIP1", "GOSSIP3"]);
  view.press("left");
  view.clock.upMs += 10_000;
  expect(shown()).toBe("GOSSIP2");
});

test("a peer's first registration is shown with its list, and its renewals only as routine", () => {
  const view = watching();
  view.register("p5", "s1", "p1", "p2", "p3", "p4");
  view.register("p5", "s2");
  view.register("p5", "s1");
  expect(view.others()).toEqual([
    "p5→s1  127.0.0.1:46005  registration",
    "s1→p5  127.0.0.1:46001,127.0.0.1:46002,127.0.0.1:46003,127.0.0.1:46004,",
    "       127.0.0.1:46005  list of 5",
  ]);
  view.press("t");
  expect(view.others().at(-2)).toBe("p5→s1  127.0.0.1:46005  renewal");
});

test("a peer in another process is named by its port, and its renewals are routine too", () => {
  const view = watching();
  for (const port of [6001, 6002, 6001]) {
    view.send("127.0.0.1", "s1", { type: "registration", address: `0.0.0.0:${port}` as Address });
  }
  expect(view.others()).toEqual([":6001→s1  0.0.0.0:6001  registration", ":6002→s1  0.0.0.0:6002  registration"]);
});

test("a list that is too long keeps its end, where the asker is", () => {
  const view = watching(40);
  view.register("p40", "s1", ...Array.from({ length: 39 }, (_, i) => `p${i + 1}`));
  expect(view.others().at(-1)).toMatch(/^ +…,127\.0\.0\.1:\S+,127\.0\.0\.1:46040 {2}list of 40$/);
});

test.each([5, 40])("a whole death fits 80×24 among %i peers, however many neighbors notice it", (peers) => {
  const view = watching(peers);
  view.event({ type: "killed", peer: "p4" });
  for (const misses of [1, 2, 3]) {
    for (const neighbor of ["p2", "p1", "p5"]) view.miss(neighbor, "p4", misses);
    for (let i = 0; i < 500; i++) view.probe("p1", "p2");
  }
  for (const [index, neighbor] of ["p1", "p2", "p5"].entries()) {
    const report = { dead: addressOf("p4"), timestamp: `179823390${index}.000000`, reporterIp: "127.0.0.1" };
    view.event({ type: "reported", peer: "p4", observer: neighbor });
    for (const seed of ["s2", "s1", "s3"]) view.send(neighbor, seed, { type: "death-report", ...report });
  }
  for (const seed of ["s1", "s3"]) view.event({ type: "removed", seed, peer: "p4", evidence: "refused" });
  expect(view.others()).toEqual([
    "p4 was killed",
    ...[1, 2, 3].map((misses) => `p2→p4  Liveness Request:${ts}:127.0.0.1  miss ${misses} of 3`),
    "p2→s1,s2,s3  Dead Node:127.0.0.1:46004:1798233901.000000:127.0.0.1",
    "s1 removed p4 from its list: it refuses connections",
    "s3 removed p4 from its list: it refuses connections",
  ]);
});

test("the misses that are shown are those of the neighbor that reports first, even if another one missed first", () => {
  const view = watching();
  view.miss("p2", "p4", 1);
  view.miss("p5", "p4", 1);
  view.miss("p2", "p4", 2);
  view.miss("p5", "p4", 2);
  expect(view.others().map((line) => line.split(" ")[0])).toEqual(["p2→p4", "p2→p4"]);
  view.miss("p5", "p4", 3);
  view.send("p5", "s1", { type: "death-report", dead: addressOf("p4"), timestamp: ts, reporterIp: "127.0.0.1" });
  view.miss("p2", "p4", 3);
  expect(view.others().map((line) => line.split(" ")[0])).toEqual(["p5→p4", "p5→p4", "p5→p4", "p5→s1"]);
});

test("a miss is shown again after the peer has answered in between", () => {
  const view = watching();
  view.miss("p2", "p4", 1);
  view.probe("p1", "p4");
  view.miss("p3", "p4", 1);
  expect(view.others().map((line) => line.split(" ")[0])).toEqual(["p2→p4", "p3→p4"]);
});

test("routine tests are hidden until t shows them", () => {
  const view = watching();
  view.probe("p1", "p2");
  expect(view.others()).toEqual([]);
  view.press("t");
  expect(view.others()).toEqual([
    `p1→p2  Liveness Request:${ts}:127.0.0.1`,
    `p2→p1  Liveness Reply:${ts}:127.0.0.1:127.0.0.1`,
  ]);
});

test("f follows each peer in turn, with its links and its part in a message, and then all again", () => {
  const view = watching(3);
  view.register("p1", "s1");
  view.send("p2", "p3", { type: "connect-request", from: addressOf("p2") });
  view.flood("GOSSIP1", "p1 p3", "p3 p2", "p3 p1", "p2 p3");
  const all = view.render();
  view.press("f", "f");
  expect(view.others()).toEqual(["p2→p3  New Connect Request From:127.0.0.1:46002"]);
  expect(view.gossip().slice(1)).toEqual([" hop 2  p3→p2", " hop 3  dropped by Message List: p2→p3"]);
  expect(view.render().at(-1)).toContain("k kill p2");
  view.press("f", "f");
  expect(view.render()).toEqual(all);
});

test("the removal of a followed peer stays on the screen, however many neighbors report it", () => {
  const view = watching();
  for (const neighbor of ["p1", "p3", "p4", "p5"]) {
    view.miss(neighbor, "p2", 3);
    view.event({ type: "reported", observer: neighbor, peer: "p2" });
    if (neighbor === "p1") view.event({ type: "removed", seed: "s1", peer: "p2", evidence: "refused" });
  }
  const removal = "s1 removed p2 from its list: it refuses connections";
  const missOf = (neighbor) => `${neighbor}→p2  Liveness Request:${ts}:127.0.0.1  miss 3 of 3`;
  view.press("f", "f");
  expect(view.others()).toEqual([missOf("p1"), removal]);
  view.press("f");
  expect(view.others()).toEqual([removal, missOf("p3"), "p3 reports p2 dead"]);
});

test("a followed peer has a row in a table that is too short for all", () => {
  const view = watching(40);
  view.press(...Array(30).fill("f"));
  expect(view.render().filter((line) => line.startsWith("p30 "))).toHaveLength(1);
});

test("a pause keeps the screen as it is, scrolls back, and loses nothing", () => {
  const view = watching();
  for (let i = 1; i <= 10; i++) view.event({ type: "thawed", peer: `p${i}` });
  view.press(" ");
  const paused = view.render();
  view.clock.upMs += 5_000;
  view.event({ type: "killed", peer: "p1" });
  view.flood("GOSSIP1", "p2 p3");
  expect(view.render()).toEqual(paused);
  view.press("up", "up", "up", "up", "down");
  expect([view.others()[0], view.others().at(-1)]).toEqual(["p1 continues", "p7 continues"]);
  view.press(" ");
  expect([view.others().at(-1), view.gossip()[1]]).toEqual(["p1 was killed", " hop 1  p2→p3"]);
});

test("the view fits every terminal, and keeps other peers' texts from controlling it", async () => {
  const sizes = fc.record({ columns: fc.integer({ min: 1, max: 200 }), rows: fc.integer({ min: 1, max: 70 }) });
  await fc.assert(
    fc.property(sizes, fc.integer({ min: 0, max: 45 }), fc.string({ unit: "grapheme" }), (size, peers, typed) => {
      const view = watching(peers);
      view.flood(
        `GOSSIP ${typed}\n\u001b[2J漢字`,
        ...Array.from({ length: 30 }, (_, i) => `p${(i >> 1) + 1} p${i + 2}`),
      );
      view.register("p9", "s1", "p1", "p2", "p3", "p4", "p5", "p6", "p7", "p8");
      view.event({ type: "warning", source: "p1", line: `${typed}\r\u001b[H` });
      const lines = view.render(size);
      expect(lines.length).toBeLessThanOrEqual(Math.max(1, size.rows - 1));
      if (size.rows >= 10 && size.columns >= 80) expect(lines.at(-1)).toMatch(/q quit$/);
      expect(lines.filter((text) => stringWidth(text) > size.columns || /\p{Cc}/u.test(text))).toEqual([]);
    }),
  );
});
