import { networkInterfaces } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import * as fc from "fast-check";
import { beforeEach, describe, expect, test } from "vitest";
import { until } from "../../support/patience.ts";
import {
  askOnce,
  type Listener,
  listenAsPeer,
  listenAsSeed,
  openWire,
  type PeerOnStage,
  type SeedOnStage,
  startClassicPeer,
  startSeed,
} from "../../support/sockets.ts";

const ts = "1731234567.1234567890123456789";
const hasIPv6 = Object.values(networkInterfaces()).some((list) => list?.some(({ address }) => address === "::1"));

describe("a seed, byte for byte", () => {
  let stage: SeedOnStage;
  beforeEach(async () => {
    stage = await startSeed();
  });

  test("a registration is answered with the list: comma-separated, the asker last, nothing after it", async () => {
    expect(await askOnce(stage.port, "127.0.0.1:6001")).toBe("127.0.0.1:6001");
    expect(await askOnce(stage.port, "127.0.0.1:6002")).toBe("127.0.0.1:6001,127.0.0.1:6002");
    expect(await askOnce(stage.port, "127.0.0.1:6003")).toBe("127.0.0.1:6001,127.0.0.1:6002,127.0.0.1:6003");
    expect(await askOnce(stage.port, "127.0.0.1:6001")).toBe("127.0.0.1:6002,127.0.0.1:6003,127.0.0.1:6001");
    expect(stage.seed.peers()).toEqual(["127.0.0.1:6001", "127.0.0.1:6002", "127.0.0.1:6003"]);
  });

  test("a seed lists a peer by its source IP, whatever IP it has registered", async () => {
    expect(await askOnce(stage.port, "0.0.0.0:6001")).toBe("127.0.0.1:6001");
    expect(await askOnce(stage.port, "10.9.8.7:6002")).toBe("127.0.0.1:6001,127.0.0.1:6002");
  });

  test("a client that keeps its side open, as the original does, is answered and not disconnected", async () => {
    const wire = await openWire(stage.port);
    await wire.say("127.0.0.1:6001").hears("127.0.0.1:6001");
    await sleep(100);
    expect([wire.ended, wire.closed]).toEqual([false, false]);
    wire.end();
    await wire.isHungUp();
    expect([wire.text, wire.error]).toEqual(["127.0.0.1:6001", undefined]);
  });

  test("on all interfaces, IPv4 askers are listed as such, IPv6 ones in brackets", async () => {
    const wide = await startSeed({ host: undefined, insecure: true });
    expect(await askOnce(wide.port, "0.0.0.0:6001")).toBe("127.0.0.1:6001");
    if (!hasIPv6) return;
    expect(await askOnce(wide.port, "[::]:6002", "::1")).toBe("127.0.0.1:6001,[::1]:6002");
    expect(await askOnce(wide.port, "0.0.0.0:6003", "::1")).toBe("127.0.0.1:6001,[::1]:6002,[::1]:6003");
  });

  test("a death report gets no reply, and is logged verbatim", async () => {
    expect(await askOnce(stage.port, `Dead Node:127.0.0.1:6009:${ts}:127.0.0.1`)).toBe("");
    expect(stage.lines).toEqual([
      `Dead Node:127.0.0.1:6009:${ts}:127.0.0.1`,
      "Not on the list -- 127.0.0.1:6009 (it did not register with this seed)",
    ]);
  });

  test("a seed verifies a death report by sending the accused a peer's liveness request", async () => {
    const accused = await listenAsPeer();
    await askOnce(stage.port, `127.0.0.1:${accused.port}`);
    await askOnce(stage.port, `Dead Node:127.0.0.1:${accused.port}:${ts}:127.0.0.1`);
    expect(await accused.hears("Liveness")).toMatch(/^Liveness Request:\d{10}\.\d{6}:127\.0\.0\.1$/);
    await until(() => stage.events.some(({ type }) => type === "kept"), "the accused is kept");
    expect(stage.seed.peers()).toEqual([accused.address]);
  });

  test("a registration is parsed wherever the stream is split", async () => {
    const slow = await startSeed({ settleMs: 500 });
    const cuts = await fc.sample(fc.array(fc.nat(1_000), { minLength: 1, maxLength: 4 }), { numRuns: 12, seed: 1 });
    const answers = await Promise.all(
      cuts.map(async (places, index) => {
        const wire = await openWire(slow.port);
        await wire.sayInPieces(pieces(`127.0.0.1:${6001 + index}`, places), 30);
        return (await wire.end().isHungUp()).text.split(",").at(-1);
      }),
    );
    expect(answers).toEqual(cuts.map((_, index) => `127.0.0.1:${6001 + index}`));
    expect(slow.seed.size).toBe(cuts.length);
    expect(slow.warnings).toEqual([]);
  });

  test("concatenated registrations are handled separately", async () => {
    await askOnce(stage.port, "127.0.0.1:6001127.0.0.1:6002127.0.0.1:6003");
    expect(stage.seed.peers()).toEqual(["127.0.0.1:6001", "127.0.0.1:6002", "127.0.0.1:6003"]);
    await askOnce(stage.port, `127.0.0.1:6004Dead Node:127.0.0.1:6099:${ts}:127.0.0.1`);
    expect(stage.seed.peers()).toContain("127.0.0.1:6004");
    expect(stage.lines.at(-1)).toBe("Not on the list -- 127.0.0.1:6099 (it did not register with this seed)");
    expect(await askOnce(stage.port, "127.0.0.1:6005")).toMatch(/^(127\.0\.0\.1:600[1-4],){4}127\.0\.0\.1:6005$/);
  });
});

describe("a peer, byte for byte", () => {
  test("registers with its connection's source IP, although it listens on all interfaces", async () => {
    const seed = await listenAsSeed([]);
    const { port, peer, lines } = await startClassicPeer([seed.address], { host: undefined });
    expect(await seed.hears(/./)).toBe(`127.0.0.1:${port}`);
    await until(() => peer.joined, "it has joined");
    expect(lines).toEqual([`List of seed ${seed.address}: 0 peers`, `Joined as 127.0.0.1:${port}, the first here`]);
  });

  test.skipIf(process.platform !== "linux")("dials from its advertised address", async () => {
    const seed = await startSeed();
    const { port, peer } = await startClassicPeer([seed.address], { host: undefined, advertiseIp: "127.0.0.2" });
    await until(() => peer.joined, "it has joined");
    expect(seed.seed.peers()).toEqual([`127.0.0.2:${port}`]);
    expect(peer.own).toBe(`127.0.0.2:${port}`);
    expect(await askOnce(port, "Liveness Request:1:127.0.0.1", "127.0.0.2")).toBe(
      "Liveness Reply:1:127.0.0.1:127.0.0.2",
    );
  });

  test("sends connect, liveness, gossip and death messages in the exact format, each on its own connection", async () => {
    const neighbor = await listenAsPeer();
    const seed = await listenAsSeed([neighbor.address]);
    const { peer, port } = await startClassicPeer([seed.address], {
      config: { messages: 2, messageIntervalMs: 50, probeIntervalMs: 200 },
    });
    expect(await neighbor.hears("New")).toBe(`New Connect Request From:127.0.0.1:${port}`);
    expect(await neighbor.hears("Live")).toMatch(/^Liveness Request:\d{10}\.\d{6}:127\.0\.0\.1$/);
    expect(await neighbor.hears(/GOSSIP1$/)).toMatch(new RegExp(`^\\d{10}\\.\\d{6}:127\\.0\\.0\\.1:${port}:GOSSIP1$`));
    expect(await neighbor.hears(/GOSSIP2$/)).toMatch(new RegExp(`^\\d{10}\\.\\d{6}:127\\.0\\.0\\.1:${port}:GOSSIP2$`));
    const said = peer.say("  Grüße: an alle! 🎉 ").text;
    expect(said).toMatch(new RegExp(`^\\d{10}\\.\\d{6}:127\\.0\\.0\\.1:${port}:GOSSIP Grüße: an alle! 🎉$`));
    expect(await neighbor.hears(/GOSSIP G/)).toBe(said);
    const { address } = neighbor;
    neighbor.close();
    expect(await seed.hears("Dead")).toMatch(new RegExp(`^Dead Node:${address}:\\d{10}\\.\\d{6}:127\\.0\\.0\\.1$`));
  });

  test("accepts a link in the exact format, whether or not the requester has half-closed", async () => {
    const { port, peer } = await startClassicPeer([(await listenAsSeed([])).address]);
    expect(await askOnce(port, "New Connect Request From:127.0.0.1:6001")).toBe("New Connect Accepted");
    const wire = await openWire(port);
    await wire.say("New Connect Request From:0.0.0.0:6002").hears("New Connect Accepted");
    expect(peer.neighbors()).toEqual(["127.0.0.1:6001", "127.0.0.1:6002"]);
  });

  test("refuses a fifth neighbor by closing, without a reply or a reset", async () => {
    const { port, peer } = await startClassicPeer([(await listenAsSeed([])).address]);
    for (const asker of [6001, 6002, 6003, 6004]) {
      expect(await askOnce(port, `New Connect Request From:127.0.0.1:${asker}`)).toBe("New Connect Accepted");
    }
    const wire = await openWire(port);
    await wire.say("New Connect Request From:127.0.0.1:6005").isHungUp();
    expect([wire.text, wire.ended, wire.error]).toEqual(["", true, undefined]);
    expect(await askOnce(port, "New Connect Request From:127.0.0.1:6006")).toBe("");
    expect(peer.neighbors()).toHaveLength(4);
  });

  test.each([
    [ts, "127.0.0.1"],
    ["1731234567", "10.0.0.9"],
    ["0001731234567.10", "somewhere"],
    ["1731234567.", "[::1]"],
  ])("answers a liveness request of %s:%s with both fields unchanged", async (when, ip) => {
    const { peer, port } = await startClassicPeer([(await listenAsSeed([])).address]);
    await until(() => peer.own !== undefined, "the peer knows its address");
    expect(await askOnce(port, `Liveness Request:${when}:${ip}`)).toBe(`Liveness Reply:${when}:${ip}:127.0.0.1`);
    const wire = await openWire(port);
    await wire.say(`Liveness Request:${when}:${ip}`).hears(`Liveness Reply:${when}:${ip}:127.0.0.1`);
    expect([wire.ended, wire.closed]).toEqual([false, false]);
  });

  describe("gossip is relayed byte for byte, to every neighbor, a connection each", () => {
    let stage: PeerOnStage;
    let neighbors: Listener[];
    beforeEach(async () => {
      neighbors = [await listenAsPeer(), await listenAsPeer(), await listenAsPeer()];
      const seed = await listenAsSeed([]);
      stage = await startClassicPeer([seed.address], { settleMs: 400 });
      for (const { port } of neighbors) await askOnce(stage.port, `New Connect Request From:127.0.0.1:${port}`);
    });

    const head = "1731234567.8901:127.0.0.1:6001:";
    const texts = [
      `${head}GOSSIP1`,
      `${head}GOSSIP10`,
      `${head}GOSSIP7\n`,
      `${head}GOSSIP7\r\n`,
      `${head}GOSSIP7~`,
      `${head}GOSSIP7\0`,
      `${head}GOSSIP1:with:more:fields`,
      `${head}GOSSIP Grüße, 世界 🎉`,
      `${head}GOSSIP: , ;  \t`,
      "1731234567:127.0.0.1:6001:GOSSIP1",
      `${ts}:[::1]:6001:GOSSIP3`,
      `${head}GOSSIP${"x".repeat(1024 - head.length - 6)}`,
    ];
    test.each(texts.map((text) => [JSON.stringify(text).slice(0, 80), text]))("%s", async (_name, text) => {
      expect(await askOnce(stage.port, text)).toBe("");
      for (const neighbor of neighbors) expect(await neighbor.hears(ours)).toBe(text);
      // Once seen, it is dropped; and the next one needs a connection of its own.
      await askOnce(stage.port, text);
      await askOnce(stage.port, "1731234599.5:127.0.0.1:6002:GOSSIP2");
      for (const neighbor of neighbors) expect(await neighbor.hears(/GOSSIP2$/)).toMatch(/^1731234599\.5:/);
      for (const neighbor of neighbors) expect(gossipHeard(neighbor)).toEqual([text, gossipHeard(neighbor)[1]]);
      expect(stage.warnings).toEqual([]);
    });

    test("a message is parsed after a short silence if its sender keeps the connection open", async () => {
      const wire = await openWire(stage.port);
      wire.say(`${head}GOSSIP1`);
      for (const neighbor of neighbors) expect(await neighbor.hears(ours)).toBe(`${head}GOSSIP1`);
      expect([wire.text, wire.ended]).toEqual(["", false]);
    });

    test("classic gossip is parsed wherever the stream is split", async () => {
      const cuts = await fc.sample(fc.array(fc.nat(1_000), { minLength: 1, maxLength: 4 }), { numRuns: 12, seed: 2 });
      const sent = cuts.map((_, index) => `${head}GOSSIP ${index} Grüße 🎉`);
      await Promise.all(
        cuts.map(async (places, index) => {
          const wire = await openWire(stage.port);
          await wire.sayInPieces(pieces(sent[index]!, places), 30);
          // Half of them keep their side open.
          if (index % 2 === 0) wire.end();
        }),
      );
      await until(() => neighbors.every((neighbor) => gossipHeard(neighbor).length >= sent.length), "all are relayed");
      for (const neighbor of neighbors) expect(gossipHeard(neighbor).sort()).toEqual(sent.sort());
      expect(stage.warnings).toEqual([]);
    });

    test("concatenated gossip messages are relayed separately, and requests between them are answered", async () => {
      const one = "1731234567.8901:127.0.0.1:6001:GOSSIP1";
      const two = "1731234568.8901:127.0.0.1:6001:GOSSIP2";
      const request = "Liveness Request:1731234567:127.0.0.1";
      expect(await askOnce(stage.port, `${one}${two}${request}${one}`)).toBe(
        "Liveness Reply:1731234567:127.0.0.1:127.0.0.1",
      );
      await until(() => neighbors.every((neighbor) => gossipHeard(neighbor).length >= 2), "both are relayed");
      for (const neighbor of neighbors) expect(gossipHeard(neighbor).sort()).toEqual([one, two]);
    });

    test("a message with three fields is relayed with four, because three would break the original's connection", async () => {
      expect(await askOnce(stage.port, "1731234567:127.0.0.1:Msg1")).toBe("");
      for (const neighbor of neighbors) {
        expect(await neighbor.hears("1731234567:")).toBe("1731234567:127.0.0.1:9:GOSSIP Msg1");
      }
      expect(stage.warnings).toEqual([]);
    });
  });
});

/**
 * Matches the messages of these tests. Their port may just have belonged to another peer, whose neighbors still gossip
 * to it.
 */
const ours = /^17312345/;

function gossipHeard(listener: Listener): string[] {
  return listener.texts().filter((text) => ours.test(text) && text.includes(":GOSSIP"));
}

function pieces(text: string, places: readonly number[]): Uint8Array[] {
  const bytes = Buffer.from(text);
  const cuts = [...new Set(places.map((place) => place % bytes.length))].filter((at) => at > 0).sort((a, b) => a - b);
  return [0, ...cuts].map((start, index) => bytes.subarray(start, cuts[index] ?? bytes.length));
}
