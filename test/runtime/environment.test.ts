import { afterEach, expect, onTestFinished, test, vi } from "vitest";
import { type Contacts, readContacts } from "../../src/operate/cli/options/contacts.ts";
import { createPeer } from "../../src/runtime/create-peer.ts";
import { createSeed } from "../../src/runtime/create-seed.ts";
import { environment, listenPlace, readListenPlace } from "../../src/runtime/environment.ts";

afterEach(() => void vi.unstubAllEnvs());

function setVariables(values: Readonly<Record<string, string>>): void {
  for (const [name, value] of Object.entries(values)) vi.stubEnv(`HEARSAY_${name}`, value);
}

test("environment variables supply the missing options of a seed and of a peer", async () => {
  setVariables({ LISTEN: "127.0.0.1:0", NETWORK: "staging" });
  await using seed = await createSeed();
  expect(seed).toMatchObject({ network: "staging", address: `127.0.0.1:${seed.port}` });
  setVariables({ SEEDS: ` 127.0.0.1:${seed.port},\n`, ADVERTISE: "localhost" });
  await using peer = await createPeer();
  expect(peer).toMatchObject({ network: "staging", address: expect.stringMatching(/^localhost:\d+$/) });
  expect(seed.peers()).toEqual([peer.address]);
  setVariables({ SEEDS: "", PEERS: peer.address });
  await using other = await createPeer();
  expect(other.neighbors()).toMatchObject([{ id: peer.id }]);
  await using stranger = await createPeer({ peers: [], network: "other", advertise: "127.0.0.1" });
  expect(stranger).toMatchObject({ network: "other", isAlone: true, address: expect.stringMatching(/^127\.0\.0\.1:/) });
});

test("HEARSAY_STABLE_NAME names a peer, unless it has the option or is an observer", async () => {
  setVariables({ STABLE_NAME: "cache-0" });
  const names = [];
  for (const options of [{}, { stableName: "cache-1" }, { observer: true }]) {
    await using peer = await createPeer(options);
    peer.setTags({ role: "cache" });
    names.push(peer.peers()[0]!.stableName);
  }
  expect(names).toEqual(["cache-0", "cache-1", undefined]);
  setVariables({ STABLE_NAME: "n".repeat(256) });
  await expect(createPeer()).rejects.toThrow("the variable HEARSAY_STABLE_NAME is");
});

test("HEARSAY_ZONE gives a peer its zone, unless it has the option or the variable is empty", async () => {
  const zones = [];
  for (const [ZONE, options] of [
    ["eu-1a", {}],
    ["eu-1a", { zone: "eu-1b" }],
    ["", {}],
  ] as const) {
    setVariables({ ZONE });
    await using peer = await createPeer(options);
    peer.setTags({ role: "cache" });
    zones.push(peer.peers()[0]!.zone);
  }
  expect(zones).toEqual(["eu-1a", "eu-1b", undefined]);
});

test("a program that uses HEARSAY_ZONE for something else starts without a zone, and is warned", async () => {
  const warn = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  setVariables({ ZONE: "projects/7/zones/us-east1-b" });
  await using peer = await createPeer();
  expect("zone" in peer.peers()[0]!).toBe(false);
  expect(warn).toHaveBeenCalledWith(expect.stringContaining("the variable HEARSAY_ZONE is ignored"), "HearsayWarning");
});

test("without a variable or an option, the network is called hearsay", async () => {
  setVariables({ NETWORK: "" });
  await using seed = await createSeed();
  await using peer = await createPeer();
  expect([seed.network, peer.network]).toEqual(["hearsay", "hearsay"]);
});

test("an invalid variable is named in an error, but only if its value is needed", async () => {
  setVariables({ SEEDS: "10.0.0.1", LISTEN: "70000", ADVERTISE: "0.0.0.0", NETWORK: "n".repeat(256) });
  for (const name of ["seeds", "listen", "advertise", "network"] as const) {
    expect(() => environment[name]).toThrow(`the variable HEARSAY_${name.toUpperCase()} is "`);
  }
  expect(listenPlace({ port: 0, host: "::1" })).toEqual({ port: 0, host: "::1" });
  await expect(createPeer()).rejects.toMatchObject({ code: "bad-option" });
});

test("the listen address may be a port, a host, or both", () => {
  const places = ["7946", "0", "10.0.0.1", "10.0.0.1:0", "[::1]:80", "::1", "name:80"];
  expect(places.map(readListenPlace)).toEqual([
    { port: 7946 },
    { port: 0 },
    { host: "10.0.0.1" },
    { host: "10.0.0.1", port: 0 },
    { host: "::1", port: 80 },
    { host: "::1" },
    { host: "name", port: 80 },
  ]);
  for (const text of ["", ":", "65536", "a b", "tcp://10.0.0.1:80"]) expect(readListenPlace(text)).toBeUndefined();
});

test("the command line takes seeds and peers from options, then variables, then config.txt", async () => {
  setVariables({ SEEDS: "10.0.0.1:1 10.0.0.2:1", PEERS: "10.0.0.3:1" });
  const contacts: Contacts = { seeds: environment.seeds!, peers: environment.peers! };
  expect(contacts).toEqual({ seeds: ["10.0.0.1:1", "10.0.0.2:1"], peers: ["10.0.0.3:1"] });
  expect(await readContacts({})).toEqual(contacts);
  expect(await readContacts({ seed: contacts.peers })).toEqual({ seeds: contacts.peers, peers: contacts.peers });
  expect(await readContacts({ peer: [] })).toEqual({ seeds: contacts.seeds, peers: [] });
});
