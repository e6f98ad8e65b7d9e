import * as fc from "fast-check";
import stringWidth from "string-width";
import { describe, expect, test } from "vitest";
import { messagesThatFit, publishInterval } from "../../../src/operate/cli/commands/up/pace.ts";
import { renderView, type ViewState } from "../../../src/operate/cli/commands/up/view.ts";
import { createColors } from "../../../src/operate/cli/terminal/colors.ts";
import { column, cut, line } from "../../../src/operate/cli/terminal/terminal.ts";
import { Deliveries } from "../../../src/operate/local-network/deliveries.ts";
import type { PeerState } from "../../../src/operate/local-network/local-network.ts";
import { joinAddress } from "../../../src/protocol/core/model/address.ts";

const plain = createColors(false);

describe("the live view", () => {
  test("at 80×24 shows each peer with neighbors, counts and liveness, the latest events, totals and keys", () => {
    const lines = renderView(stateOf(8), { columns: 80, rows: 24 }, plain);
    expect(lines).toHaveLength(23);
    expect(lines[0]).toBe("hearsay · up 1m05s · 7 peers · 9 links · running · ends in 12 s");
    expect(lines[1]).toBe("s1 127.0.0.1:5001 (8 peers)  s2 127.0.0.1:5002 (8)");
    expect(lines[4]).toBe("p1    127.0.0.1:6001   p2 p3                            4      28/28  ok 2 ms");
    expect(lines.find((text) => text.startsWith("p8"))).toMatch(/\(killed\) .* dead$/);
    expect(lines.at(-2)).toBe("40 messages · 278 of 280 deliveries · 2 in flight");
    expect(lines.at(-1)).toBe("a add a peer   k kill one   p publish   q quit");
  });

  test("at 80 columns shows the whole link, and commands for Redis clients that include the password", () => {
    const generated = "0123456789abcdef".repeat(2);
    const url = `http://127.0.0.1:54321/token/${generated}/`;
    const linesOf = (redisPassword: ViewState["redisPassword"]) =>
      renderView({ ...stateOf(8), url, redisPorts: [["p1", 7001]], redisPassword }, { columns: 80, rows: 24 }, plain);
    expect(linesOf(undefined)[1]).toBe(url);
    expect(linesOf(undefined)[3]).toBe("redis-cli -p  p1 7001");
    expect(linesOf({ generated }).slice(3, 5)).toEqual([`export REDISCLI_AUTH=${generated}`, "redis-cli -p  p1 7001"]);
    expect(linesOf({ generated: undefined })[3]).toBe("redis-cli --askpass -p  p1 7001");
  });

  test("lists living peers first, and counts those that don't fit", () => {
    const lines = renderView(stateOf(30), { columns: 80, rows: 24 }, plain);
    expect(lines.find((text) => text.startsWith("…"))).toMatch(/^… and \d+ more \(1 killed\)$/);
    expect(lines.some((text) => text.includes("(killed)"))).toBe(false);
    expect(lines.some((text) => text.includes("was killed"))).toBe(true);
  });

  test("marks a suspect, and shows how many peers know of a death", () => {
    const [first, second, ...rest] = stateOf(3).peers;
    const peers: PeerState[] = [
      { ...first!, liveness: { type: "suspect" } },
      { ...second!, status: "killed", liveness: { type: "dead", by: 5, of: 7 } },
      ...rest,
    ];
    const lines = renderView({ ...stateOf(3), peers }, { columns: 80, rows: 24 }, plain);
    expect(lines.find((text) => text.startsWith("p1"))).toMatch(/ {2}suspect$/);
    expect(lines.find((text) => text.startsWith("p2"))).toMatch(/ {2}dead 5\/7$/);
  });

  test("has the same text with and without colors", () => {
    const size = { columns: 61, rows: 20 };
    const start = "\u001b";
    const colored = renderView(stateOf(12), size, createColors(true)).join("\n");
    expect(colored).toContain(start);
    const stripped = colored.replaceAll(new RegExp(`${start}\\[[0-9;]*m`, "g"), "");
    expect(stripped).toBe(renderView(stateOf(12), size, plain).join("\n"));
  });

  test("is never wider or higher than the terminal, whatever there is to show", async () => {
    const sizes = fc.record({ columns: fc.integer({ min: 1, max: 200 }), rows: fc.integer({ min: 1, max: 60 }) });
    await fc.assert(
      fc.property(
        sizes,
        fc.integer({ min: 0, max: 60 }),
        fc.array(fc.string({ unit: "grapheme" })),
        (size, peers, texts) => {
          const events = texts.map((text) => ({ atMs: 5, text: `${text}\n\u001b[2J漢字`, tone: "bad" as const }));
          const lines = renderView({ ...stateOf(peers), events }, size, plain);
          expect(lines.length).toBeLessThanOrEqual(Math.max(1, size.rows - 1));
          for (const text of lines) {
            expect(stringWidth(text)).toBeLessThanOrEqual(size.columns);
            expect(text).not.toMatch(/\p{Cc}/u);
          }
        },
      ),
    );
  });
});

test("strings are cut and padded by their width in columns", () => {
  expect(cut("漢字漢字", 5)).toBe("漢字…");
  expect(cut("exactly", 7)).toBe("exactly");
  expect(cut("a\u001b[31mb", 10)).toBe("a\ufffd[31mb");
  expect(column("漢", 4, "right")).toBe("  漢");
  expect(line(["abc", "def"], 3)).toBe("ab…");
  expect(line(["abc", ["def", (text) => `<${text}>`]], 5)).toBe("abc<d…>");
});

test("deliveries are counted as expected, delivered or duplicate, and none is expected at a killed peer", () => {
  const deliveries = new Deliveries();
  const message = { id: "m", origin: "p1", topic: "t", body: "hello", payload: Buffer.from("hello"), publishedAt: 1 };
  const hop = (peer: string) => ({ peer, from: "p1", round: 1, at: 2 });
  deliveries.published(message, ["p2", "p3", "p4"]);
  expect(deliveries.delivered("m", hop("p2"))).toBe("counted");
  expect(deliveries.delivered("m", hop("p2"))).toBe("duplicate");
  expect(deliveries.delivered("m", hop("p1"))).toBe("duplicate");
  expect(deliveries.delivered("m", hop("p5"))).toBe("extra");
  expect(deliveries.delivered("x", hop("p5"))).toBe("unknown");
  deliveries.ended("p4");
  expect(deliveries.counts()).toEqual({ messages: 1, expected: 2, delivered: 1, missing: 1, duplicates: 2 });
  expect(deliveries.delivered("m", hop("p3"))).toBe("complete");
  expect(deliveries.counts().missing).toBe(0);
  expect(deliveries.latest(5)).toMatchObject([{ id: message.id, preview: message.body, expected: 3, delivered: 2 }]);
  expect(deliveries.latest(5)[0]!.hops.map(({ peer }) => peer)).toEqual(["p1", "p2", "p5", "p3"]);
  expect([deliveries.countsOf("p2"), deliveries.countsOf("p4")]).toEqual([
    { expected: 1, delivered: 1 },
    { expected: 0, delivered: 0 },
  ]);
});

test("the publish interval is --every if given, and otherwise 5 s or as much less as --for requires", () => {
  const order = { everyMs: undefined, defaultMs: 5_000, messages: 10, forMs: undefined };
  expect(publishInterval(order)).toBe(5_000);
  expect(publishInterval({ ...order, forMs: 60_000 })).toBe(5_000);
  expect(publishInterval({ ...order, forMs: 10_000 })).toBe(800);
  expect(publishInterval({ ...order, forMs: 10_000, everyMs: 3_000 })).toBe(3_000);
  expect(messagesThatFit({ intervalMs: 3_000, messages: 10, peers: 4, forMs: 10_000 })).toBe(3);
  for (const forMs of [100, 1_000, 7_777, 51_000]) {
    const intervalMs = publishInterval({ ...order, forMs });
    expect(messagesThatFit({ intervalMs, messages: 10, peers: 500, forMs })).toBe(10);
  }
});

function stateOf(count: number): ViewState {
  return {
    phase: "running",
    upMs: 65_400,
    leftMs: 12_300,
    seeds: [1, 2].map((i) => ({
      name: `s${i}`,
      address: joinAddress("127.0.0.1", 5_000 + i)!,
      registered: count,
      group: null,
    })),
    peers: Array.from({ length: count }, (_, i) => peerOf(i + 1, count)),
    linkCount: 9,
    counts: { messages: 40, expected: 280, delivered: 278, missing: 2, duplicates: 0 },
    events: [
      { atMs: 300, text: "p1 joined", tone: "good" },
      { atMs: 61_000, text: `p${count} was killed`, tone: "bad" },
    ],
    footer: "keys",
  };
}

function peerOf(i: number, count: number): PeerState {
  const killed = i === count;
  const liveness: PeerState["liveness"] = killed
    ? { type: "dead", by: null, of: null }
    : { type: "ok", roundTripMs: 2 };
  return {
    name: `p${i}`,
    id: null,
    dialect: "native",
    startedAt: 0,
    endedAt: null,
    group: null,
    published: 4,
    address: joinAddress("127.0.0.1", 6_000 + i)!,
    status: killed ? "killed" : "joined",
    neighbors: killed ? [] : ["p2", "p3"],
    generated: 4,
    delivered: 28,
    expected: 28,
    liveness,
  };
}
