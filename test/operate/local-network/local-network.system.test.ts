import { afterEach, describe, expect, test, vi } from "vitest";
import { eventLine, type NetworkEvent } from "../../../src/operate/local-network/events.ts";
import { LocalNetwork } from "../../../src/operate/local-network/local-network.ts";
import { StatusViews } from "../../../src/operate/local-network/status-views.ts";
import { createSecret } from "../../../src/peer/net/security/secret.ts";
import { until } from "../cli/running.ts";

let network: LocalNetwork | undefined;
afterEach(async () => {
  vi.unstubAllEnvs();
  await network?.close();
  network = undefined;
});

function linesOf(events: readonly NetworkEvent[]): string[] {
  return events.flatMap((event) => eventLine(event) ?? []);
}

describe("a killed peer of a local network", () => {
  test("is declared dead by all other peers, and this is reported once with the detection time", async () => {
    const events: NetworkEvent[] = [];
    const options = {
      seeds: 1,
      peers: 5,
      dialect: "native",
      onEvent: (event: NetworkEvent) => events.push(event),
    } as const;
    const local = await LocalNetwork.start(options);
    network = local;
    await until(() => local.connected, "all are linked");
    const stateOf = (name: string) => local.peers().find((peer) => peer.name === name)!;
    await until(() => stateOf("p1").liveness.type === "ok", "a round trip");
    local.kill("p2");
    const deaths = () => events.filter((event) => event.type === "dead");
    await until(() => deaths().length > 0, "all know");
    expect(deaths()).toEqual([{ type: "dead", peer: "p2", afterMs: expect.any(Number) }]);
    expect(stateOf("p2")).toMatchObject({ status: "killed", neighbors: [], liveness: { type: "dead", by: 4, of: 4 } });
    const words = events.filter((event) => event.type === "status" && event.status === "dead" && event.peer === "p2");
    expect(words).toHaveLength(4);
    const lines = linesOf(events);
    expect(lines).toContain("p2 was killed");
    expect(lines.filter((line) => /^p\d says that p2 is dead$/.test(line))).toHaveLength(1);
    expect(
      lines.filter((line) => /^all peers know that p2 is dead, \d+\.\d s after it was killed$/.test(line)),
    ).toHaveLength(1);
    await local.addPeer();
    await until(() => local.connected, "a newcomer is linked");
    expect(stateOf("p2").liveness).toEqual({ type: "dead", by: 4, of: 4 });
  });

  test("is reported as dead to all peers even if a newcomer had not joined before the kill", async () => {
    const deaths: string[] = [];
    const onEvent = (event: NetworkEvent) => void (event.type === "dead" && deaths.push(event.peer));
    const local = await LocalNetwork.start({ seeds: 1, peers: 4, dialect: "native", onEvent });
    network = local;
    await until(() => local.connected, "all are linked");
    const knowsAll = ({ peer }: (typeof local.running.peers)[number]) => peer.native!.peer.peers().length === 4;
    await until(() => local.running.peers.every(knowsAll), "everybody knows everybody");
    // A newcomer is in no group, so it reaches nobody.
    local.faults.partition([["s1", "p1", "p2", "p3", "p4"]]);
    await local.addPeer();
    local.kill("p2");
    await until(() => deaths.length > 0, "all know");
    expect(deaths).toEqual(["p2"]);
  });
});

test("classic peers take part where the environment has a secret", async () => {
  vi.stubEnv("HEARSAY_SECRET", createSecret());
  const local = await LocalNetwork.start({ seeds: 1, peers: 4, dialect: "mixed" });
  network = local;
  await until(() => local.connected, "all are linked");
});

test("status views count only the given observers, and forget peers that are alive again", () => {
  const opinions = new StatusViews();
  expect(opinions.of("x", () => ["a", "b"])).toBeUndefined();
  expect(opinions.record("a", "x", "suspect")).toBe(true);
  expect(opinions.record("b", "x", "suspect")).toBe(false);
  expect(opinions.record("a", "x", "dead")).toBe(true);
  expect(opinions.of("x", () => ["a", "b", "c"])).toEqual({ suspect: 1, dead: 1, of: 3 });
  expect(opinions.of("x", () => ["b"])).toEqual({ suspect: 1, dead: 0, of: 1 });
  opinions.record("a", "x", "alive");
  opinions.record("b", "x", "alive");
  expect(opinions.of("x", () => ["a", "b"])).toBeUndefined();
});
