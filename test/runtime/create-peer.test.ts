import { chmod, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { type CreateSeedOptions, createSeed } from "../../src/runtime/create-seed.ts";
import type { PeerOptions } from "../../src/runtime/peer-options.ts";
import { startTestPeer } from "../support/api/loopback.ts";
import { atEnd, tempFolder } from "../support/cleanup.ts";
import { patienceMs } from "../support/patience.ts";

const start = (options: PeerOptions) => startTestPeer({ listen: { host: "127.0.0.1" }, ...options });

test.each([
  [{ seeds: ["nonsense"] }, `"nonsense" is not an address: write ip:port or name:port`],
  [{ peers: [5001] }, `"5001" is not an address: write ip:port or name:port`],
  [{ seeds: "127.0.0.1:5001" }, `seeds must be a list of addresses: ["ip:port"]`],
  [{ listen: { port: 70_000 } }, "listen.port must be an integer from 0 to 65535, not 70000"],
  [{ network: "" }, "a network's name must have 1 to 255 bytes of UTF-8"],
  [{ history: "all" }, `history must be one of retained, none; not "all"`],
  [{ config: { reconcile: { history: "all" } } }, `history must be one of retained, none; not "all"`],
  [
    { advertise: { port: 5001 } },
    "advertise is not an address that others could reach: write an IP, a name, or either with a port",
  ],
  [{ joinTimeoutMs: -1 }, "joinTimeoutMs must be 0 or more, not -1"],
  [{ joinTimeoutMs: Number.NaN }, "joinTimeoutMs must be 0 or more, not NaN"],
  [{ signal: true }, "signal must be an AbortSignal"],
  [{ tags: ["worker"] }, "tags must be an object of strings"],
  [{ tags: { weight: 3 } }, `the tag "weight" is a number, not a string`],
  [{ preset: "moon" }, `preset must be one of lan, wan, local, classic; not "moon"`],
  [{ directory: "half" }, `directory must be one of full, neighbors; not "half"`],
  [{ config: { directory: { directory: "half" } } }, `directory must be one of full, neighbors; not "half"`],
  [{ config: { directory: { sweepMs: 1 } } }, expect.stringContaining("there is no option config.directory.sweepMs;")],
  [{ identity: "" }, "identity must be the path of a file"],
  [
    { seed: "127.0.0.1:5001" },
    "there is no option seed (did you mean seeds?); there are dataDir, service, stableName, zone, seeds, peers, listen, advertise, network, secret, tls, insecure, classic, history, tags, observer, maxPauseMs, preset, directory, identity, config, joinTimeoutMs, logger, signal, randomSeed",
  ],
  [{ listen: "127.0.0.1:79460" }, expect.stringContaining("expected a port, an IP, ip:port, or ip:first-last")],
  [{ listen: { address: "127.0.0.1" } }, expect.stringContaining("there is no option listen.address;")],
])("an invalid option is named in the error: %j", async (options, message) => {
  await expect(start(options as unknown as PeerOptions)).rejects.toMatchObject({ code: "bad-option", message });
});

test("a peer with a saved identity restarts with the same id and a new epoch", async () => {
  const folder = tempFolder();
  const identity = join(folder, "peer.pem");
  const elder = await start({});
  const options = { peers: [elder.address], identity, tags: { role: "worker" } };
  const first = await start(options);
  await elder.ready();
  await first.close();
  const again = elder.once("join", { signal: AbortSignal.timeout(patienceMs) });
  const second = await start(options);
  expect(second.id).toBe(first.id);
  expect((await again).peer).toMatchObject({ id: first.id, address: second.address, tags: { role: "worker" } });
  const others = elder.peers({ where: { isSelf: false } });
  expect(others).toMatchObject([{ id: first.id, status: "alive" }]);
});

test("a saved identity's epoch increases regardless of the clock, and an invalid saved epoch is ignored", async () => {
  const folder = tempFolder();
  const identity = join(folder, "peer.pem");
  const epochOf = async () => (await start({ identity })).peers()[0]!.epoch;
  const first = await epochOf();
  expect(await epochOf()).toBeGreaterThan(first);
  const tomorrow = Date.now() + 86_400_000;
  await writeFile(`${identity}.epoch`, `${tomorrow}\n`);
  expect(await epochOf()).toBe(tomorrow + 1);
  expect(await epochOf()).toBe(tomorrow + 2);
  for (const nonsense of ["", "soon", `${2 ** 53}`]) {
    await writeFile(`${identity}.epoch`, nonsense);
    expect(await epochOf()).toBeLessThan(tomorrow);
  }
});

test("an identity file that other users can read is refused, and nothing is left open", async () => {
  const folder = tempFolder();
  const identity = join(folder, "peer.pem");
  await (await start({ identity })).close();
  await chmod(identity, 0o644);
  await expect(start({ identity })).rejects.toMatchObject({ name: "IdentityError", code: "exposed" });
});

test("history can also be set in the tunables, but the top-level option takes precedence", async () => {
  const elder = await start({});
  await elder.publish("news", "old", { allowAlone: true });
  const peers = [elder.address];
  const config = { reconcile: { history: "none" as const } };
  const without = await start({ peers, config });
  const withAll = await start({ peers, config, history: "retained" });
  expect((await withAll.subscribe("news").next()).value?.text()).toBe("old");
  await elder.publish("news", "new");
  expect((await without.subscribe("news").next()).value?.text()).toBe("new");
});

test("a listener added right after the start gets all earlier events, including the first neighbor", async () => {
  const elder = await start({});
  const peer = await start({ peers: [elder.address] });
  const heard: string[] = [];
  peer.on("join", ({ peer: other }) => heard.push(`join ${other.id}`));
  peer.on("joined", ({ alone }) => heard.push(`joined ${alone}`));
  peer.on("link", ({ neighbor }) => heard.push(`link ${neighbor.id}`));
  await elder.publish("news", "by now all is told");
  await peer.subscribe("news").next();
  await expect.poll(() => heard.sort()).toEqual([`join ${elder.id}`, "joined false", `link ${elder.id}`]);
});

test("a peer can join with an infinite joinTimeoutMs", async () => {
  const elder = await start({});
  const peer = await start({ peers: [elder.address], joinTimeoutMs: Number.POSITIVE_INFINITY });
  expect(peer.neighbors()).toHaveLength(1);
});

test("a peer that is alone because a seed does not answer reports that cause", async () => {
  const peer = await start({ seeds: ["127.0.0.1:1"] });
  expect(peer.isAlone).toBe(true);
  await expect(peer.publish("t", "x")).rejects.toMatchObject({
    code: "alone",
    message: expect.stringMatching(/; 127\.0\.0\.1:1 refuses connections$/),
  });
});

test("the alone event and its error say how the last address failed", async () => {
  const peer = await start({ peers: ["127.0.0.1:1"] });
  const message = expect.stringMatching(/; 127\.0\.0\.1:1 refuses connections$/);
  await expect(peer.publish("t", "x")).rejects.toMatchObject({ code: "alone", message });
});

test("a seed that is listed as a peer is still used as a seed, and vice versa", async () => {
  const seed = await createSeed({ listen: { host: "127.0.0.1" } });
  atEnd(() => seed.close());
  const address = `127.0.0.1:${seed.port}`;
  const first = await start({ peers: [address] });
  expect(first.isAlone).toBe(true);
  expect(seed.peers()).toEqual([first.address]);
  const second = await start({ peers: [address] });
  const third = await start({ seeds: [first.address] });
  expect(third.isAlone).toBe(false);
  for (const peer of [first, second, third]) await peer.ready({ atLeast: 3, signal: AbortSignal.timeout(patienceMs) });
  expect(seed.peers()).toEqual([first.address, second.address]);
});

test("a seed refuses options that it doesn't know", async () => {
  await expect(createSeed({ port: 5001 } as CreateSeedOptions)).rejects.toMatchObject({
    code: "bad-option",
    message: expect.stringMatching(/^there is no option port; there are listen, network, /),
  });
});

test.each([0, 10, 5_000, 200_000])("a payload of %i bytes is a Buffer that its reader may overwrite", async (bytes) => {
  const expected = Buffer.alloc(bytes, "abc");
  const value = expected.subarray(0, 5_000);
  const read = async (peer: Awaited<ReturnType<typeof start>>) => {
    const message = (await peer.subscribe("t").next()).value!;
    await peer.latest("map").ready();
    const payloads = [message.payload, message.copy().payload, peer.latest("map").get("key")!.payload];
    expect([expected, expected, value].map((one, i) => payloads[i]!.equals(one))).toEqual([true, true, true]);
    for (const { buffer } of payloads) new Uint8Array(buffer).fill(0);
  };
  const first = await start({});
  first.latest("map").set("key", value);
  await first.publish("t", expected, { allowAlone: true });
  await read(first);
  const second = await start({ peers: [first.address] });
  await read(second);
  await first.close();
  await read(await start({ peers: [second.address] }));
});
