/** Drains with awaited jobs, while the worker or the queue's leader runs the last release. */
import { beforeAll, describe, expect, test } from "vitest";
import { buildRelease, hasRelease, lastRelease } from "../../../../tools/build/release.ts";
import { tempFolder } from "../../../support/cleanup.ts";
import { kept } from "../support/shop.ts";
import { start } from "../support/two-releases.ts";
import { numbers } from "../support/world.ts";

/**
 * Drains the worker's process during a request, whose responder calls `ship` once the drain has begun.
 *
 * @returns the jobs that have started, and the drain's error code
 */
async function drainDuring(library: string, older: "leader" | "worker", ship) {
  const { peer, oldPeer, open, openOld } = await start(library);
  const [openLeader, openWorker, app] = older === "leader" ? [openOld, open, peer] : [open, openOld, oldPeer];
  const stored = await openLeader({ store: true, copies: 1 });
  const queue = await openWorker({});
  const starts = [];
  queue.work((job) => void starts.push(job.text()));
  await expect.poll(async () => (await stored.status()).workers).toBe(1);
  const [started, begun] = [Promise.withResolvers(), Promise.withResolvers()];
  app.onDrain(() => begun.resolve());
  app.answer("ship", async () => {
    started.resolve();
    await begun.promise;
    await ship(queue);
  });
  app.request("ship", "", { timeoutMs: 60_000 }).catch(() => {});
  await started.promise;
  const error = await app.drain({ timeoutMs: 60_000 }).catch(({ code }) => code);
  return { starts, error };
}

async function steps(queue): Promise<void> {
  await queue.add("create");
  await queue.add("charge");
  await queue.waitFor(await queue.add("send", kept));
}

async function loop(queue): Promise<void> {
  for (const id of await Promise.all(numbers(5).map((text) => queue.add(text, kept)))) await queue.waitFor(id);
}

describe.runIf(process.env.CI || hasRelease(lastRelease))(`with a process of release ${lastRelease.version}`, () => {
  let library: string;
  beforeAll(async () => {
    library = await buildRelease(lastRelease, tempFolder());
  });

  const roles = ["leader", "worker"] as const;

  test.each(roles)("a drain finishes a handler that awaits its last step, if the %s is older", async (older) => {
    expect(await drainDuring(library, older, steps)).toEqual({
      starts: ["create", "charge", "send"],
      error: undefined,
    });
  });

  test.each(roles)("a drain finishes a loop of waitFor, if the %s is older", async (older) => {
    expect(await drainDuring(library, older, loop)).toEqual({ starts: numbers(5), error: undefined });
  });
});
