/** Native peers with their generated secret, among the original programs. */
import { expect, test } from "vitest";
import { startTestPeer } from "../support/api/loopback.ts";
import { freePorts } from "../support/ports.ts";
import { Programs } from "./programs.ts";

const pace = { messages: 1_000, everyMs: 200, livenessMs: 1_000 };

async function classicNetwork(make: "ours" | "theirs") {
  const programs = new Programs();
  const [seedPort, peerPort] = await freePorts(2);
  const seed = await programs.seed(make, seedPort!);
  return { seeds: [seed.address], classic: await programs.peer("theirs", peerPort!, [seed], pace) };
}

test.each(["ours", "theirs"] as const)("a bridge gossips with an original peer, if the seed is %s", async (make) => {
  const { seeds, classic } = await classicNetwork(make);
  const bridge = await startTestPeer({ seeds, classic: true });
  expect((await bridge.subscribe("classic").next()).value.text()).toContain(`${classic.address}:GOSSIP`);
  await bridge.publish("news", "tea is ready", { allowAlone: true });
  await expect.poll(() => classic.log().join("\n")).toContain("GOSSIP tea is ready");
});

test("a peer that is no bridge says that it ignores the seed's classic peers", async () => {
  const { seeds } = await classicNetwork("ours");
  const warnings: string[] = [];
  const ignore = () => {};
  const warn = (...parts: unknown[]) => warnings.push(JSON.stringify(parts));
  const peer = await startTestPeer({ seeds, logger: { debug: ignore, info: ignore, warn, error: warn } });
  await expect.poll(() => warnings.join()).toContain("set classic: true");
  expect(peer.neighbors()).toEqual([]);
});

test("a peer that is no bridge says how to use an original seed", async () => {
  const peer = await startTestPeer({ seeds: (await classicNetwork("theirs")).seeds });
  await expect(peer.publish("news", "tea")).rejects.toThrow("for an original seed, set classic: true");
});
