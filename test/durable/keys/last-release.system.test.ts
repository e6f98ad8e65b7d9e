/** A store whose directories are upgraded from the last release. */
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
  let index: string;
  beforeAll(async () => {
    index = await buildRelease(lastRelease, tempFolder());
  });

  test("three directories keep their counter, and their tokens rise, through a full stop", async () => {
    const old = { ...(await import(index)), ...(await import(join(dirname(index), "keys.js"))) };
    const access = { secret: createSecret(), listen: { host: "127.0.0.1" }, maxPauseMs: 60_000 };
    const folders = [tempFolder(), tempFolder(), tempFolder()];
    const contact = closedAtEnd(await today.createPeer(access));
    let [count, token] = [0, 0];
    for (const { createPeer, openKeys, localStores } of [old, { ...today, ...keys }]) {
      const running: { peer: today.Peer; store: keys.Keys }[] = [];
      for (const dataDir of folders) {
        const peer = closedAtEnd(await createPeer({ ...access, dataDir, peers: [contact.address] }));
        running.push({ peer, store: await openKeys(peer, "app") });
      }
      const statuses = () => running.flatMap(({ peer }) => localStores(peer).map(({ status }) => status));
      await expect.poll(() => statuses().map((status) => status?.voting?.failuresTolerated)).toContain(1);
      for (const { store } of running) {
        await using lock = await store.lock("turn", patient);
        expect(lock.token).toBeGreaterThan(token);
        token = lock.token;
        for (const other of running.filter((one) => one.store !== store))
          await expect(other.store.lock("turn", { waitMs: 0 })).rejects.toMatchObject({ code: "timeout" });
        expect(await store.increment("turns", patient)).toBe(++count);
      }
      await Promise.all(running.map(({ peer }) => peer.close()));
    }
  });
});
