/** The machines of a service are replaced and restarted at random, and each opens a tenant's queue only to use it. */
import { expect } from "vitest";
import { seededRandom } from "../../src/core/random.js";
import { seededRuns } from "../support/seeded.js";
import { serviceWorld } from "./services.js";

/** Enough for an announcement and a merge. */
const mergeMs = 100;

seededRuns("graceful deployments neither lose a job nor restore a removed one", 8, async (randomSeed) => {
  const random = seededRandom(randomSeed);
  const { service, until, network } = await serviceWorld(randomSeed);
  const copies = 1 + random.below(2);
  const name = [undefined, undefined, "shop"][random.below(3)];
  const reports = [];
  let disks = 0;
  let wasDown = false;
  const boot = async (disk = `disk${++disks}`) => ({
    ...(await service(disk, `own-${disk}`, { copies, service: name })),
    diskName: disk,
  });
  const running = [];
  for (let count = copies + random.below(2); count > 0; count--) running.push(await boot());
  const tenants = [0, 1, 2].map((index) => ({ name: `tenant${index}`, ids: [], createdAt: undefined }));

  async function visit(tenant) {
    const process = running[random.below(running.length)];
    await process.open(tenant.name);
    // Two processes can create a queue before either has heard of the other. With `copies: 1`, each is then a quorum, and
    // has only its own jobs until they have merged: see `test/tools/checker/known-failures.long.test.ts`.
    if (copies === 1 && network.now < tenant.createdAt + mergeMs) await network.advance(mergeMs);
    tenant.createdAt ??= network.now;
    const queue = process.queue(tenant.name);
    expect((await until(queue.getRanges(["waiting"], 0, -1, true))).sort()).toEqual(tenant.ids.toSorted());
    if (tenant.ids.length > 0 && random.below(2) === 0) await until(queue.remove(tenant.ids.shift()));
    tenant.ids.push((await until(queue.add("job", 0))).id);
    await until(queue.close());
  }

  for (let step = 0; step < 14; step++) {
    const action = ["visit", "visit", "replace", "replace all", "restart"][random.below(5)];
    if (action === "visit") await visit(tenants[random.below(tenants.length)]);
    else {
      const old = action === "replace all" ? running.splice(0) : running.splice(random.below(running.length), 1);
      if (action !== "restart") for (const _ of old) running.push(await boot());
      await until(Promise.all(old.map(({ peer }) => peer.drain())));
      reports.push(...old.flatMap(({ warnings }) => warnings));
      wasDown ||= running.length === 0;
      if (action === "restart") running.push(await boot(old[0].diskName));
    }
    await network.advance([0, 100, 5_000][random.below(3)]);
  }
  for (const tenant of tenants) await visit(tenant);
  const messages = [...reports, ...running.flatMap(({ warnings }) => warnings)].map(({ message }) => message);
  // Nobody can tell whether a queue has run on another disk while all of these processes were down.
  expect(messages.filter((message) => !(wasDown && message.includes("copy that may be outdated")))).toEqual([]);
});
