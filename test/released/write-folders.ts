/** Lets a release write the plain folders of BullMQ's factories. `write-files.ts` calls this for releases 0.9 to 1.2. */
import { cpSync, existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { Queue } from "bullmq";
import type { Peer } from "../../src/index.ts";
import { secret } from "./contents.ts";
import { fillOrders } from "./write-extended-queues.ts";

/**
 * - `a`, `b` and `c` are three replicas of `orders`. `c` stops first, so it lacks the job `last`.
 * - `dormant-1` and `dormant-2` belong to a factory that has never opened `orders`. It got a dormant copy, with that
 *   many `copies`, when the queue's own factories drained.
 */
export async function writeFolders(checkout: string, target: string): Promise<void> {
  const load = (entry: string) => import(resolve(checkout, "lib", entry, "index.js"));
  const [{ createPeer }, { openQueue }, { createBackendFactory }] = await Promise.all(
    ["", "queue", "bullmq"].map(load),
  );
  const root = mkdtempSync(join(tmpdir(), "hearsay-released-"));
  const copy = (name: string) =>
    cpSync(join(root, name), join(target, name), { recursive: true, filter: (path) => !path.endsWith(".lock") });

  async function start(name: string, copies: number, opens: string, others: readonly { peer: Peer }[]) {
    const peers = others.map(({ peer }) => peer.address);
    const peer: Peer = await createPeer({ network: "shop", secret, listen: { host: "127.0.0.1" }, peers });
    const queue = new Queue(
      opens,
      { connection: {} },
      createBackendFactory(peer, { copies, dataDir: join(root, name) }),
    );
    await queue.waitUntilReady();
    return { peer, queue };
  }
  async function startOwners(names: readonly string[], copies: number) {
    const owners = [];
    for (const name of names) owners.push(await start(name, copies, "orders", owners));
    await fillOrders(checkout, owners[0].peer, {});
    const orders = await openQueue(owners[0].peer, "bull:orders");
    while ((await orders.status()).replicas.filter(({ isSynced }) => isSynced).length < names.length) await sleep(50);
    await orders.close();
    return owners;
  }

  const [a, b, c] = await startOwners(["a", "b", "c"], 2);
  await sleep(1_000);
  copy("c");
  await c.peer.close();
  await a.queue.add("ship", {}, { jobId: "last" });
  for (const name of ["a", "b"]) copy(name);
  await Promise.all([a.peer.close(), b.peer.close()]);

  for (const copies of [1, 2]) {
    const name = `dormant-${copies}`;
    const owners = await startOwners([`${name}-x`, `${name}-y`].slice(0, copies), copies);
    const holder = await start(name, 1, "own", owners);
    await holder.queue.add("own", {});
    while (!existsSync(join(root, name, "foreign", "bull%3aorders"))) await sleep(50);
    await Promise.all(owners.map(({ peer }) => peer.drain()));
    await sleep(3_000);
    copy(name);
    await holder.peer.close();
  }
  rmSync(root, { recursive: true });
}
