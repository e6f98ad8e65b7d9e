/** What the endpoint of a local network tells about classic peers. */
import { createHash } from "node:crypto";
import { connect } from "node:net";
import { expect, test } from "vitest";
import type { NetworkAnswer } from "../../../src/operate/http/schemas.ts";
import { LocalNetwork } from "../../../src/operate/local-network/local-network.ts";
import { NetworkSubject } from "../../../src/operate/local-network/subject.ts";
import { closedAtEnd } from "../../support/cleanup.ts";
import { until } from "../../support/patience.ts";
import { eventsUntil, json, networkScene } from "./endpoints.ts";

const classicScene = (peers: number, livenessMs?: number) => networkScene(peers, {}, {}, "classic", livenessMs);

test("a Message List has the latest texts, with their hashes and first senders", async () => {
  const { get, post, network } = await classicScene(2);
  const texts: string[] = [];
  for (const peer of ["p1", "p1", "p2"]) {
    texts.push((await json(await post("/api/v1/publish", { peer, text: `number ${texts.length}` }))).id);
    await until(() => network.counts().missing === 0, "the other peer has it");
  }
  const { observer, neighbors, messageList } = await json(await get("/api/v1/classic?peer=p2&messages=2"));
  expect(observer.name).toBe("p2");
  expect(neighbors).toMatchObject([{ name: "p1", address: network.find("p1")!.address }]);
  const entry = (text: string, from: string | null) => ({
    text,
    from,
    hash: createHash("sha256").update(text).digest("hex"),
  });
  expect(messageList).toMatchObject({ size: 3, entries: [entry(texts[2]!, null), entry(texts[1]!, "p1")] });
  expect((await json(await get("/api/v1/network"))).peers).toMatchObject([{ published: 2 }, { published: 1 }]);
});

test("a native, ended or unknown peer has no Message List", async () => {
  const { get, network } = await networkScene(2, {}, {}, "mixed");
  expect((await json(await get("/api/v1/classic"))).observer.name).toBe("p2");
  network.kill("p2");
  for (const name of ["p1", "p2", "p9"]) {
    const answer = await get(`/api/v1/classic?peer=${name}`);
    expect([answer.status, (await json(answer)).error.message]).toEqual([
      404,
      `no classic peer called ${name} is running here`,
    ]);
  }
});

test("a killed peer misses three tests, is reported, and leaves the seed's list", async () => {
  const { get, network, subject } = await classicScene(2, 1_000);
  const stream = await get("/api/v1/events?types=notice,registration");
  const atMisses: NetworkAnswer[] = [];
  network.listen((event) => void (event.type === "silent" && atMisses.push(subject.network!(0))));
  network.kill("p2");
  const events = await eventsUntil(stream, (all) => all.some(({ type }) => type === "registration"));
  const notices = events.map(({ body }) => body).filter(({ about }) => about?.name === "p2");
  expect(notices.map(({ code, misses }) => [code, misses])).toEqual([
    ["silent", 1],
    ["silent", 2],
    ["silent", 3],
    ["reported", undefined],
  ]);
  expect(atMisses[1]).toMatchObject({
    misses: [{ peer: "p2", observer: "p1", count: 2 }],
    links: [{ a: "p1", b: "p2", isTwoWay: false }],
  });
  expect(atMisses[1]!.seedLists![0]!.peers.toSorted()).toEqual(["p1", "p2"]);
  expect(subject.network!(0)).toMatchObject({ misses: [], links: [], seedLists: [{ seed: "s1", peers: ["p1"] }] });
});

test("a peer that misses the tests of one neighbor stays silent while it answers another", async () => {
  const { network, subject } = await classicScene(3, 1_000);
  await until(() => network.links().length === 3, "each peer has two neighbors");
  network.faults.cut("p1", "p2");
  const seen = await new Promise<NetworkAnswer>((resolve) =>
    network.listen((event) => {
      if (event.type !== "silent" || event.peer !== "p2" || event.observer !== "p1") return;
      // This is what an answer to p3 does at this moment.
      network.peerNamed("p2")!.liveness = { type: "ok", roundTripMs: 1 };
      resolve(subject.network!(0));
    }),
  );
  expect(seen.peers[1]!.liveness.type).toBe("silent");
  expect(seen.links).toContainEqual(expect.objectContaining({ a: "p1", b: "p2", isCut: true }));
});

test("a killed peer without classic neighbors counts as dead once no seed lists it", async () => {
  const network = closedAtEnd(await LocalNetwork.start({ seeds: 1, peers: 1, dialect: "classic" }));
  const subject = new NetworkSubject(network, { dialect: "classic", onAdded: () => {} });
  await until(() => network.connected, "the peer has joined");
  network.kill("p1");
  expect(subject.network(0).peers[0]!.liveness.type).toBe("untested");
  const seedPort = network.running.seeds[0]!.seed.port;
  connect(seedPort, "127.0.0.1")
    .end(`Dead Node:${network.find("p1")!.address}:1:127.0.0.1`)
    .resume();
  await until(() => network.seeds()[0]!.registered === 0, "the seed has removed it");
  expect(subject.network(0).peers[0]!.liveness.type).toBe("dead");
});
