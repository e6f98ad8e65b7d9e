import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { beforeAll, describe, expect, test } from "vitest";
import { listStores, openKeys } from "../../../src/durable/keys/index.ts";
import { buildRelease, hasRelease, lastRelease } from "../../../tools/build/release.ts";
import { startTestPeer } from "../../support/api/loopback.ts";
import { closedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { patienceMs } from "../../support/patience.ts";
import { start } from "../queue/support/two-releases.ts";

const patient = { waitMs: patienceMs };

describe.runIf(process.env.CI || hasRelease(lastRelease))(`a process of release ${lastRelease.version}`, () => {
  let library: string;
  let old: Record<string, CallableFunction>;
  beforeAll(async () => {
    library = await buildRelease(lastRelease, tempFolder());
    old = { ...(await import(library)), ...(await import(join(dirname(library), "queue.js"))) };
  });

  test("does not store, list or join a store, even if it opens the queue of that name", async () => {
    const directories = { current: tempFolder(), old: tempFolder() };
    const { peer, oldPeer, open } = await start(library, directories);
    const keys = await openKeys(peer, "app");
    await keys.set("x", 1, patient);
    // The requests of one peer arrive in order, so once it stores this queue, it has seen that for the store.
    await open({});
    await expect.poll(() => readdirSync(directories.old)).toContain("mail.queue");
    expect(readdirSync(directories.old).filter((file) => file.includes("app"))).toEqual([]);
    expect((await old.listQueues(oldPeer)).filter(({ name }) => name.includes("app"))).toEqual([]);

    const namesake = await old.openQueue(oldPeer, "hearsay/keys/app", { copies: 1 });
    await namesake.add("job", patient);
    expect(await keys.increment("x", patient)).toBe(2);
    expect(await listStores(peer)).toEqual([{ name: "app", replicas: 1 }]);
  });

  test("leaves the file of a store as it is while it holds the directory, and calls go on after it", async () => {
    const dataDir = tempFolder();
    const before = await startTestPeer({ dataDir, network: "shop" });
    await (await openKeys(before, "app")).set("x", 1, patient);
    await before.close();
    const bytes = readFileSync(join(dataDir, "app.keys"));

    const holder = closedAtEnd(await old.createPeer({ dataDir, network: "shop", listen: { host: "127.0.0.1" } }));
    await (await old.openQueue(holder, "mail")).add("job", patient);
    const keys = await openKeys(await startTestPeer({ dataDir, network: "shop" }), "app");
    await expect(keys.get("x", { waitMs: 1_000 })).rejects.toThrow("stop any process of release 1.2");
    expect(readFileSync(join(dataDir, "app.keys"))).toEqual(bytes);
    const counted = keys.increment("x", patient);
    await holder.drain();
    expect(await counted).toBe(2);
  });
});
