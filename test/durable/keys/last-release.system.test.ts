/** A store whose replicas and callers run the last release and the working tree. */
import { dirname, join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import * as keys from "../../../src/durable/keys/index.ts";
import * as today from "../../../src/index.ts";
import { createSecret } from "../../../src/peer/net/security/secret.ts";
import { buildRelease, hasRelease, lastRelease } from "../../../tools/build/release.ts";
import { closedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { patienceMs } from "../../support/patience.ts";

const patient = { waitMs: patienceMs };

describe.runIf(process.env.CI || hasRelease(lastRelease))(`with release ${lastRelease.version}`, () => {
  const libraries = { old: { ...today, ...keys }, new: { ...today, ...keys } };
  let index: string;
  beforeAll(async () => {
    index = await buildRelease(lastRelease, tempFolder());
  });

  // This comes first, because the import of `keys.js` would hide a build that can't load that code by itself.
  test("a process of that release serves the store of its directory, although it has not imported hearsay/keys", async () => {
    const { createPeer }: typeof today = await import(index);
    const dataDir = tempFolder();
    const before = closedAtEnd(await today.createPeer({ dataDir }));
    await (await keys.openKeys(before, "app")).set("x", 1, patient);
    await before.close();
    const access = { secret: createSecret(), listen: { host: "127.0.0.1" } };
    const holder = closedAtEnd(await createPeer({ ...access, dataDir }));
    const client = closedAtEnd(await today.createPeer({ ...access, peers: [holder.address] }));
    expect(await (await keys.openKeys(client, "app")).increment("x", patient)).toBe(2);
  });

  test("three directories keep their counter and exclude each other with a lock, through an upgrade and a rollback", async () => {
    libraries.old = { ...(await import(index)), ...(await import(join(dirname(index), "keys.js"))) };
    const access = { secret: createSecret(), listen: { host: "127.0.0.1" }, maxPauseMs: 60_000 };
    const running: { dataDir: string; peer: today.Peer; store: keys.Keys }[] = [];
    async function start(release: "old" | "new", dataDir: string): Promise<void> {
      const { createPeer, openKeys } = libraries[release];
      const peers = running.map(({ peer }) => peer.address);
      const peer = closedAtEnd(await createPeer({ ...access, dataDir, peers }));
      running.push({ dataDir, peer, store: await openKeys(peer, "app") });
    }
    const tolerated = () =>
      running.flatMap(({ peer }) =>
        Object.values(libraries).flatMap(({ localStores }) =>
          localStores(peer).flatMap(({ role, status }) => (role === "leader" ? status?.voting?.failuresTolerated : [])),
        ),
      );
    for (const _machine of [1, 2, 3]) await start("old", tempFolder());

    let [count, token] = [0, 0];
    for (const release of ["new", "new", "new", "old", "old", "old"] as const) {
      await expect.poll(tolerated).toContain(1);
      const { peer, dataDir } = running.shift()!;
      await peer.drain();
      await start(release, dataDir);
      for (const { store } of running) {
        await using lock = await store.lock("turn", patient);
        expect(lock.token).toBeGreaterThan(token);
        token = lock.token;
        for (const other of running.filter((one) => one.store !== store))
          await expect(other.store.lock("turn", { waitMs: 0 })).rejects.toMatchObject({ code: "timeout" });
        expect(await store.increment("turns", patient)).toBe(++count);
      }
    }
  });
});
