/** The whole network, as one peer has asked it together. */
import { expect, test } from "vitest";
import { type OverviewAnswer, overviewSchema } from "../../../src/operate/http/schemas.ts";
import { journalOf } from "../../../src/peer/observe/peer-journal.ts";
import { startPeer } from "../../../src/runtime/start/start-peer.ts";
import { atEnd } from "../../support/cleanup.ts";
import { freePort } from "../../support/ports.ts";
import { json, networkScene, peerScene } from "./endpoints.ts";

test("any peer reports the views of all peers, and a kill appears as one change seen by all", async () => {
  const { first, second, get } = await peerScene();
  const victim = await startPeer({
    listen: { host: "127.0.0.1", port: await freePort() },
    peers: [first.peer.address],
  });
  atEnd(() => victim.crash());
  await victim.join();
  await second.peer.ready({ atLeast: 3 });
  const read = async (): Promise<OverviewAnswer> => overviewSchema.parse(await json(await get("/api/v1/overview")));
  const before = await read();
  expect(before.peers.map(({ report }) => report?.alive)).toEqual([3, 3, 3]);
  expect(before.disagreements).toEqual([]);

  const deaths = [first, second].map(({ peer }) => peer.once("dead"));
  victim.crash();
  await Promise.all(deaths);
  const short = victim.peer.id.slice(0, 12);
  const dead = async () => (await read()).changes.find(({ type }) => type === "dead")?.count;
  await expect.poll(dead, { interval: 200 }).toBe(2);
  const after = await read();
  const about = after.changes.filter(({ peer, type }) => peer === short && type !== "join");
  expect(about.map(({ type }) => type)).toEqual(["unlink", "suspect", "dead"]);
  expect(about.at(-1)).toMatchObject({ isGone: true, count: 2 });
  expect(after.peers.find(({ id }) => id === victim.peer.id)).toMatchObject({
    status: "dead",
    port: "refused",
    report: null,
  });
  expect(after.disagreements).toEqual([]);
});

test("a killed observer is not an incident in the overview, the member list or the log", async () => {
  const own = await peerScene();
  const { peer } = own.first;
  await peer.ready();
  const lines: string[] = [];
  journalOf(peer, { onLine: (line) => lines.push(line), onWarning: (line) => lines.push(line) });
  const joined = peer.once("join");
  const tool = await startPeer({ observer: true, peers: [peer.address] });
  atEnd(() => tool.crash());
  await Promise.all([tool.join(), joined]);
  tool.crash();
  await peer.once("dead");
  const overview = overviewSchema.parse(await json(await own.get("/api/v1/overview")));
  expect(overview.peers).toHaveLength(2);
  expect([...overview.changes, ...overview.disagreements].filter((one) => tool.peer.id.startsWith(one.peer))).toEqual(
    [],
  );
  expect(await json(await own.get("/api/v1/directory?status=left"))).toMatchObject({ peers: [{ isObserver: true }] });
  expect(lines.filter((line) => !/linked/i.test(line))).toEqual([`Observer -- ${tool.peer.address}`]);
});

test("in a local network, a peer behind a partition is silent and sends no report, and a frozen one has an open port", async () => {
  const { get, post } = await networkScene(4);
  await post("/api/v1/partition", { groups: [["p4"]] });
  await post("/api/v1/peers/p3/freeze");
  const seen = async () => {
    const { peers } = overviewSchema.parse(await json(await get("/api/v1/overview")));
    return Object.fromEntries(peers.map(({ name, port, report }) => [name, report === null ? port : "reports"]));
  };
  await expect.poll(seen).toEqual({ p1: "reports", p2: "reports", p3: "open", p4: "silent" });
});
