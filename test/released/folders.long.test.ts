/** The plain folders that BullMQ's factories wrote in releases 0.9 to 1.2 open whole as data directories. */
import { cpSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { Directory } from "../../src/durable/engine/directory.ts";
import { openQueue, recoverQueue } from "../../src/durable/queue/index.ts";
import { json, type Peer, type PeerOptions } from "../../src/index.ts";
import { startTestPeer } from "../support/api/loopback.ts";
import { tempFolder } from "../support/cleanup.ts";
import { secret } from "./contents.ts";
import { expectOrders } from "./expected-queues.ts";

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

  /** Any replica of a plain folder may have continued its queue alone, so only an operator can give up a missing one. */
  async function recoverAfterWait(peer: Peer): Promise<void> {
    const queue = await openQueue(peer, "bull:orders");
    await expect.poll(() => queue.get("last", { waitMs: 500 }).catch(String)).toContain("its import waits for");
    await recoverQueue(queue);
  }

  /** Only release 1.2 lowered the count of replicas when they handed their jobs over. */
  const knowsOthers = (name: string) => name === "a" || (name === "dormant-2" && version !== "1.2");

  test.each(["a", "dormant-1", "dormant-2"])("%s has its jobs on one machine", async (name) => {
    const peer = await start(name);
    if (knowsOthers(name)) await recoverAfterWait(peer);
    await expectOrders(peer);
  });

  test.each(["dormant-1", "dormant-2"])("%s serves its dormant copy to a client of another machine", async (name) => {
    const client = await startTestPeer(options);
    const peers = [client.address];
    const holder = await start(name, { peers });
    await start(undefined, { peers: [holder.address] });
    if (knowsOthers(name)) await recoverAfterWait(holder);
    await expectOrders(client);
    expect(await (await openQueue(client, "bull:own")).count("waiting")).toBe(1);
  });

  test("the outdated replica waits alone, and has every confirmed job together with the others", async () => {
    const peers = [(await startTestPeer(options)).address];
    const outdated = await start("c", { peers });
    const queue = await openQueue(outdated, "bull:orders");
    await expect(queue.pause({ waitMs: 1_000 })).rejects.toMatchObject({ code: "timeout" });
    await expect(queue.get("last", { waitMs: 1_000 })).rejects.toMatchObject({ code: "timeout" });
    for (const name of ["b", "a"]) await start(name, { peers });
    await expectOrders(outdated);
    expect(await queue.get("last")).toMatchObject({ key: "last" });
  });
});

describe.each([1, 2])(
  "with %i copies, a new directory waits for a dormant copy that release 1.2 announces",
  (copies) => {
    async function waiting() {
      const older = await startTestPeer(options);
      const announcements = older.presence("\u0001hearsay/storage");
      announcements.track("queue/bull:orders", json({ dormantIn: 1 }));
      async function start(dataDir: string) {
        const peer = await startTestPeer({ ...options, dataDir, peers: [older.address] });
        for (const type of ["storage", "queue-trouble"] as const) peer.on(type, () => {});
        return peer;
      }
      const peer = await start(tempFolder());
      const queue = await openQueue(peer, "bull:orders", { copies });
      await expect(queue.get("failed-job", { waitMs: 1_000 })).rejects.toThrow("an earlier release of Hearsay");
      return { peer, start, queue, stopOlder: () => announcements.untrack("queue/bull:orders") };
    }

    test("and answers with its jobs", async () => {
      const { peer, start, queue, stopOlder } = await waiting();
      const dataDir = tempFolder();
      cpSync(`test/released/1.2/folders/dormant-${copies}`, dataDir, { recursive: true });
      const { id } = await start(dataDir);
      // With one copy, a directory waits only for the directories that it has heard of.
      await expect.poll(() => Directory.of(peer)!.requests.processes.map((one) => one.id)).toContain(id);
      stopOlder();
      expect(await queue.get("failed-job")).toMatchObject({ state: "failed" });
    });

    test("and continues if it is deleted instead", async () => {
      const { start, queue, stopOlder } = await waiting();
      await start(tempFolder());
      stopOlder();
      expect(await queue.get("failed-job")).toBeUndefined();
    });
  },
);
