/** The plain folders that `write-folders.ts` has let each release write open whole as data directories. */
import { cpSync } from "node:fs";
import { describe, expect, test } from "vitest";
import type { PeerOptions } from "../../src/index.js";
import { openQueue } from "../../src/queue/index.js";
import { startTestPeer } from "../support/api/loopback.js";
import { tempFolder } from "../support/cleanup.js";
import { secret } from "./contents.js";
import { expectOrders } from "./expected-queues.js";

const options = { network: "shop", secret, listen: { host: "127.0.0.1" }, maxPauseMs: 60_000 };

describe.each(["0.9", "1.0", "1.1", "1.2"])("the plain folders of release %s", (version) => {
  /** Starts a peer on a copy of a folder, or on an empty directory. */
  async function start(name: string | undefined, more: PeerOptions = {}) {
    const dataDir = tempFolder();
    if (name !== undefined) cpSync(`test/released/${version}/folders/${name}`, dataDir, { recursive: true });
    const peer = await startTestPeer({ ...options, dataDir, ...more });
    peer.on("storage", () => {});
    return peer;
  }

  test.each(["a", "dormant-1", "dormant-2"])("%s has its jobs on one machine", async (name) => {
    await expectOrders(await start(name));
  });

  test.each(["dormant-1", "dormant-2"])("%s serves its dormant copy to a client of another machine", async (name) => {
    const client = await startTestPeer(options);
    const peers = [client.address];
    const holder = await start(name, { peers });
    await start(undefined, { peers: [holder.address] });
    await expectOrders(client);
    expect(await (await openQueue(client, "bull:own")).count("waiting")).toBe(1);
  });

  test("the outdated replica waits alone, and has every confirmed job together with another", async () => {
    const peers = [(await startTestPeer(options)).address];
    const outdated = await start("c", { peers });
    const queue = await openQueue(outdated, "bull:orders");
    await expect(queue.pause({ waitMs: 1_000 })).rejects.toMatchObject({ code: "timeout" });
    await expect(queue.get("last", { waitMs: 1_000 })).rejects.toMatchObject({ code: "timeout" });
    await start("b", { peers });
    await expectOrders(outdated);
    expect(await queue.get("last")).toMatchObject({ key: "last" });
  });
});
