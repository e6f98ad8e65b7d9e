import { dirname, join } from "node:path";
import { expect } from "vitest";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { createSecret } from "../../../../src/peer/net/security/secret.ts";
import { linkedPeers } from "../../../support/api/loopback.ts";
import { closedAtEnd } from "../../../support/cleanup.ts";

/** Starts one peer of the current code and one of a release, in the same network, and each on its directory if it has one. */
export async function start(library: string, directories: { current?: string; old?: string } = {}) {
  const common = { listen: { host: "127.0.0.1" }, secret: createSecret(), maxPauseMs: 60_000 };
  const [peer] = await linkedPeers(1, { ...common, dataDir: directories.current });
  const oldPeer = closedAtEnd(
    await (await import(library)).createPeer({
      ...common,
      network: peer.network,
      dataDir: directories.old,
      peers: [peer.address],
    }),
  );
  const old = await import(join(dirname(library), "queue.js"));
  const warnings = [];
  peer.on("storage", (event) => warnings.push(event));
  oldPeer.on("storage", () => {});
  for (const one of [peer, oldPeer]) one.on("handler-error", () => {});
  return {
    peer,
    oldPeer,
    warnings,
    open: (options) => openQueue(peer, "mail", options),
    openOld: (options) => old.openQueue(oldPeer, "mail", options),
  };
}

/** The basic calls, with a worker of the same process. */
export async function expectPlainCalls(queue) {
  await queue.pause();
  const id = await queue.add("bad", { attempts: 1, dedupeKey: "d" });
  expect(await queue.add("duplicate", { dedupeKey: "d" })).toBe(id);
  const runs = [];
  queue.work((job) => Promise.reject(new Error(`run ${runs.push(job.text())}`)));
  await queue.resume();
  const error = async () => (await queue.failed().next()).value?.error;
  await expect.poll(error).toBe("run 1");
  expect(await queue.retry(id)).toBe(true);
  await expect.poll(error).toBe("run 2");
  expect([await queue.remove(id), await queue.remove(id), await queue.retry(id)]).toEqual([true, false, false]);
  expect(await queue.counts()).toEqual({ waiting: 0, delayed: 0, running: 0, failed: 0 });
}
