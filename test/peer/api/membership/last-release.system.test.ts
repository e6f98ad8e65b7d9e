/** Key ownership and elections in a network that also has a peer of the last release. */
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { createPeer } from "../../../../src/index.ts";
import { createSecret } from "../../../../src/peer/net/security/secret.ts";
import { buildRelease, hasRelease, lastRelease } from "../../../../tools/build/release.ts";
import { closedAtEnd, tempFolder } from "../../../support/cleanup.ts";

const access = { listen: { host: "127.0.0.1" }, secret: createSecret() };
const keys = Array.from({ length: 100 }, (_, index) => `key ${index} 🍵`);

test.runIf(hasRelease(lastRelease))(
  `a peer of ${lastRelease.version} agrees on owners, and is not disturbed by an election or a drain`,
  async () => {
    const released = await import(pathToFileURL(await buildRelease(lastRelease, tempFolder())).href);
    const old = closedAtEnd(await released.createPeer(access));
    const one = closedAtEnd(await createPeer({ ...access, peers: [old.address] }));
    const other = closedAtEnd(await createPeer({ ...access, peers: [old.address] }));
    const peers = [old, one, other];
    for (const peer of peers) peer.answer("who", () => peer.id);
    for (const peer of peers) await expect.poll(() => peer.findPeers({ answers: "who" })).toHaveLength(3);
    const disturbances = [];
    for (const type of ["update", "turned-away"]) old.on(type, (event) => disturbances.push(event));
    const responders = () => Promise.all(keys.map(async (key) => (await old.request("who", "", { key })).text()));
    const owners = () => keys.map((key) => one.owners(key, 1)[0].id);
    expect(keys.map((key) => old.owner(key).id)).toEqual(owners());
    expect(await responders()).toEqual(owners());

    const started = [];
    other.elect("report", () => started.push(other));
    await expect.poll(() => started.length).toBe(1);
    one.elect("report", () => started.push(one));
    let release: () => void;
    other.onDrain(() => new Promise<void>((resolve) => (release = resolve)));
    const drained = other.drain({ timeoutMs: 120_000 });
    await expect.poll(() => started.map(({ id }) => id)).toEqual([other.id, one.id]);
    expect(owners()).not.toContain(other.id);
    expect(await responders()).toEqual(owners());
    expect(keys.map((key) => old.owner(key).id)).toEqual(keys.map((key) => one.owner(key).id));
    release();
    await drained;
    expect(disturbances).toEqual([]);
  },
);
