/** What a seed and a classic peer tell a person who writes to them, or reads their logs. */
import { expect, test } from "vitest";
import { parseAddress } from "../../../src/protocol/core/model/address.ts";
import { until } from "../../support/patience.ts";
import { freePorts } from "../../support/ports.ts";
import { askOnce, listenAsPeer, listenAsSeed, openWire, startClassicPeer, startSeed } from "../../support/sockets.ts";

const ts = "1731234567.5";
const time = /\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z/;
const timeless = (lines: readonly string[]) => lines.map((line) => line.replace(time, "TIME"));

async function peerWithNeighbor(options = {}) {
  const neighbor = await listenAsPeer();
  const stage = await startClassicPeer([(await listenAsSeed([neighbor.address])).address], options);
  await until(() => stage.peer.neighbors().length === 1, "the link is made");
  return { ...stage, neighbor };
}

test("gossip without a port is logged and forwarded once, whichever form comes back", async () => {
  const { port, lines, neighbor, peer } = await peerWithNeighbor();
  const completed = `${ts}:10.0.0.7:9:GOSSIP1`;
  for (const text of [`${ts}:10.0.0.7:1`, completed, `${ts}:10.0.0.7:1\n`, `${ts}:10.0.0.7:2`])
    await askOnce(port, text);
  await neighbor.hears(/GOSSIP2/);
  const both = [completed, `${ts}:10.0.0.7:9:GOSSIP2`];
  expect(neighbor.texts().filter((text) => text.startsWith(ts))).toEqual(both);
  expect(lines.filter((line) => line.includes(ts))).toEqual(both);
  expect(peer.messageList(1)).toMatchObject({ size: 2, entries: [{ text: both[1], from: "127.0.0.1" }] });
});

test("numbered gossip without a port or a line end is forwarded while its connection stays open", async () => {
  const { port, neighbor } = await peerWithNeighbor({ connectionLifeMs: 600_000 });
  const wire = await openWire(port);
  for (const number of [1, 2]) {
    wire.say(`${ts}:10.0.0.7:${number}`);
    expect(await neighbor.hears(new RegExp(`GOSSIP${number}`))).toBe(`${ts}:10.0.0.7:9:GOSSIP${number}`);
  }
});

test("a peer logs from where and when a message first came, after the two lines that programs parse", async () => {
  const { port, lines, neighbor, peer } = await peerWithNeighbor();
  const text = `${ts}:10.0.0.7:6001:GOSSIP1`;
  await askOnce(port, text);
  await askOnce(port, text);
  peer.publish("GOSSIP1");
  expect(timeless(lines.slice(lines.indexOf(text)).slice(1, 3))).toEqual([
    `Message List: 1 ${peer.messageList(2).entries[1]!.hash}`,
    `First from -- 127.0.0.1 (at TIME; neighbor there: port ${neighbor.port})`,
  ]);
  expect(lines.filter((line) => line.startsWith("First from"))).toHaveLength(1);
});

test("a seed logs the time of a registration on a line of its own, and what it does about a report without a port", async () => {
  const { port, lines } = await startSeed();
  const [dead] = await freePorts(1);
  const before = Date.now();
  await askOnce(port, `127.0.0.1:${dead}`);
  expect(Date.parse(time.exec(lines[1]!)![0])).toBeGreaterThanOrEqual(before);
  await askOnce(port, `Dead Node:127.0.0.1:${ts}:127.0.0.1`);
  await until(() => lines.length === 5, "the peer is removed");
  expect(timeless(lines)).toEqual([
    `Received Connection -- 127.0.0.1:${dead}`,
    `Registered -- 127.0.0.1:${dead} (at TIME)`,
    `Dead Node:127.0.0.1:${ts}:127.0.0.1`,
    "No port -- 127.0.0.1 (testing 1 peer there)",
    `Removed -- 127.0.0.1:${dead} (1 report; it refuses connections)`,
  ]);
});

test.each([
  ["peer", `${ts}:10.0.0.7:6001:hello`, /expected timestamp:ip:port:GOSSIPn or timestamp:ip:n /],
  ["peer", "2027-01-03 10:30:00:10.0.0.7:1 x", /expected timestamp:ip:port:GOSSIPn .* seconds since 1970\)$/],
  ["peer", "Liveness Request:now:10.0.0.7", /expected Liveness Request:timestamp:ip /],
  ["peer", "New Connect Request From 6001", /expected New Connect Request From:ip:port$/],
  ["peer", "hello there", /expected New Connect Request From:ip:port, Liveness Request:timestamp:ip or timestamp:ip/],
  ["peer", "127.0.0.1:6001", /that is for seeds; expected New Connect/],
  ["peer", `${ts}:10.0.0.7:`.padEnd(2_000, "x"), /expected at most 1024 bytes$/],
  ["seed", "dead node 10.0.0.7", /expected Dead Node:ip:port:timestamp:ip or Dead Node:ip:timestamp:/],
  ["seed", "6001", /expected ip:port or Dead Node:/],
  ["seed", `${ts}:10.0.0.7:1`, /that is for peers; expected ip:port or Dead Node:/],
])("a %s that refuses %j names the form that it expected", async (role, text, expected) => {
  const { port, warnings } = role === "seed" ? await startSeed() : await peerWithNeighbor();
  await askOnce(port, text);
  expect(warnings).toEqual([expect.stringMatching(expected)]);
});

test("an unfinished text on a connection that stays open is logged with the expected form too", async () => {
  const seed = await startSeed({ config: { conversationTimeoutMs: 300 } });
  const peer = await peerWithNeighbor({ connectionLifeMs: 2_000 });
  await Promise.all([seed, peer].map(async ({ port }) => (await openWire(port)).say("hello").isHungUp()));
  expect(seed.warnings).toEqual([expect.stringMatching(/"hello"; expected ip:port/)]);
  expect(peer.warnings).toEqual([expect.stringMatching(/no complete message in time: "hello"; expected New Connect/)]);
});

test("a peer without a seed says once how to start one, and again only after it has lost one", async () => {
  const ports = await freePorts(3);
  const seeds = ports.map((port) => parseAddress(`127.0.0.1:${port}`)!);
  const config = { retryMinMs: 5, retryMaxMs: 20, renewIntervalMs: 20 };
  const levels: string[] = [];
  const onEvent = ({ type }: { type: string }, level: string) => type === "seed-failed" && levels.push(level);
  const { peer, warnings } = await startClassicPeer(seeds, { config, onEvent });
  const failures = () => levels.length;
  const problems = () => warnings.filter((line) => !line.includes("stopped or blocked"));
  await until(() => failures() > 30, "the peer has retried");
  expect(problems().slice(0, 3)).toEqual(Array(3).fill(expect.stringMatching(/refuses connections; no seed answers/)));
  expect(problems().slice(3)).toEqual([expect.stringContaining(`in another terminal with "npm run seed ${ports[0]}"`)]);

  const { seed } = await startSeed({ port: ports[1]! });
  await until(() => peer.joined, "the peer joins");
  seed.crash();
  const before = failures();
  await until(() => failures() > before + 30, "the peer has retried");
  expect(problems().slice(4)).toEqual([expect.stringContaining(`seed ${seeds[1]} `), problems()[3]]);
  expect(new Set(levels)).toEqual(new Set(["warning"]));
});

test.each([
  "Dead Node:127.0.0.1:6001:2027-01-04 09:30:00.123456:127.0.0.1",
  "Dead Node:127.0.0.1:6001:Mon Jan  4 09:30:00 2027:127.0.0.1",
  "Dead Node:127.0.0.1:6001:1.7e9:127.0.0.1",
  "Dead Node:127.0.0.1:6001",
  "Dead Node:127.0.0.1:2027-01-04T09:30:00Z:127.0.0.1",
  "Dead Node:127.0.0.1:Mon Jan  4 09:30:00 2027:127.0.0.1",
  "Dead Node:127.0.0.1:09:30:00:127.0.0.1",
])("a seed logs the report %j as it arrived", async (report) => {
  const { port, lines } = await startSeed();
  await askOnce(port, report);
  expect(lines[0]).toBe(report);
});
