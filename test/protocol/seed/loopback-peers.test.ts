/** Peers that have registered over loopback with a seed at 10.1.0.1, as other machines see and report them. */
import { expect, test } from "vitest";
import type { Address } from "../../../src/protocol/core/model/address.ts";
import { helloOf, peerAddress } from "./registering-peers.ts";
import { ScriptedSeed } from "./scripted-seed.ts";

const local = "127.0.0.1:6001" as Address;
const outer = "10.1.0.1:6001" as Address;
const asker = peerAddress(1);

const listFor = (seed: ScriptedSeed) => seed.say(asker, { type: "registration", address: asker });

test.each([local, "[::1]:6001" as Address])("%s is listed and reported under the seed's IP", (address) => {
  const seed = new ScriptedSeed().register(address, "refused");
  expect(listFor(seed)).toMatchObject([{ peers: [outer, asker] }]);
  seed.report(outer).report(outer);
  expect(seed.eventsOf("removed")).toMatchObject([{ peer: address }]);
  expect(seed.eventsOf("reported").map(({ wasRemoved }) => wasRemoved)).toEqual([undefined, true]);
});

test("a native peer of another machine gets them under the seed's IP too", () => {
  const seed = new ScriptedSeed().register(local, "answers");
  expect(seed.say(asker, ...helloOf(1, {}, { type: "register" })).at(-1)).toMatchObject({ classic: [outer] });
});

test("a peer that has registered under both IPs is listed once", () => {
  const seed = new ScriptedSeed().register(local, "answers").register(outer, "answers");
  expect(listFor(seed)).toMatchObject([{ peers: [outer, asker] }]);
});

test("the list stays within the original's read of 10,240 bytes if the seed's IP is longer", () => {
  const seed = new ScriptedSeed();
  for (let port = 6_000; port < 6_600; port++) seed.register(`127.0.0.1:${port}` as Address, "answers");
  seed.localIp = "192.168.100.100";
  const [{ peers }] = listFor(seed) as [{ peers: Address[] }];
  expect(peers.join(",").length).toBeLessThanOrEqual(10_240);
  expect(peers.slice(-2)).toEqual(["192.168.100.100:6599", asker]);
});

test("only the test for a report from another machine names the address that was reported", () => {
  const seed = new ScriptedSeed().register(local, "answers").report(outer);
  seed.say(local, { type: "death-report", dead: local, timestamp: "1700000000.5", reporterIp: "127.0.0.1" });
  expect(seed.eventsOf("kept").map(({ reportedAs }) => reportedAs)).toEqual([outer, undefined]);
});

test("a reported loopback peer is tested although its predecessor was removed under the seed's IP", () => {
  const seed = new ScriptedSeed().register(outer, "refused").report(outer);
  seed.register(local, "refused").report(outer);
  expect(seed.core.peers()).toEqual([]);
});
