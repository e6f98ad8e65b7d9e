/** How long a draining worker keeps its results while its queue has no replica. */
import { expect, test } from "vitest";
import { Directory } from "../../../../src/durable/engine/directory.ts";
import type { QueueOptions } from "../../../../src/durable/queue/index.ts";
import { DirectoryWorld } from "../support/directory-world.ts";
import { sleep } from "../support/world.ts";

/** A worker whose job ends 3 s after the holder has drained. */
async function deployment(options: QueueOptions = {}, isOptedOut = false) {
  const world = new DirectoryWorld();
  const api = await world.start();
  await world.until((await api.open()).add("invoice"));
  await world.advance(6_000);
  const worker = await world.start();
  if (isOptedOut) Directory.optOut(worker.peer);
  (await worker.open("mail", options)).work(() => sleep(worker.peer, 4_000));
  await world.advance(1_000);
  const drain = (timeoutMs: number) => {
    const begunAt = world.now;
    const end = (outcome: string) => ({ outcome, tookS: Math.floor((world.now - begunAt) / 1_000) });
    return worker.peer.drain({ timeoutMs }).then(
      () => end("drained"),
      ({ code }) => end(code),
    );
  };
  return { world, api, drain };
}

/** Lets a new process take the lock, which needs 18 s to read the files. */
async function slowSuccessor({ world, api }: Awaited<ReturnType<typeof deployment>>) {
  const next = await world.start();
  world.volume().beforeCall = (call) => call === "open" && sleep(next.peer, 18_000);
  await world.until(api.peer.drain());
  await world.advance(1_000);
  world.volume().beforeCall = undefined;
  return next;
}

test.each([
  ["may hold the files", {}, false],
  ["does not ask for the queue to be stored", { store: false }, false],
  ["never holds the files", { store: false }, true],
])("a worker that %s waits while the next holder reads them", async (_name, options, isOptedOut) => {
  const setup = await deployment(options, isOptedOut);
  const { world } = setup;
  const draining = setup.drain(25_000);
  const next = await slowSuccessor(setup);
  expect(await world.until(draining)).toEqual({ outcome: "drained", tookS: 18 });
  expect(await world.until((await next.open()).counts())).toMatchObject({ waiting: 0, delayed: 0, running: 0 });
});

test("the wait for the next holder ends at the deadline, and reports the result", async () => {
  const setup = await deployment();
  const draining = setup.drain(15_000);
  await slowSuccessor(setup);
  expect(await setup.world.until(draining)).toEqual({ outcome: "storage", tookS: 15 });
});

test("a worker does not wait for its deadline if no process is left to hold the files", async () => {
  const { world, api, drain } = await deployment({ store: false }, true);
  await world.until(api.peer.drain());
  expect(await world.until(drain(60_000))).toEqual({ outcome: "storage", tookS: 8 });
});
