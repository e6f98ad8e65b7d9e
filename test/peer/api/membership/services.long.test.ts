/** `elect`, `host` and node-cron in named services, each of which has its own store of locks. */
import { expect, onTestFinished, test, vi } from "vitest";
import { listStores } from "../../../../src/durable/keys/index.ts";
import { openShards } from "../../../../src/durable/shards/index.ts";
import { createTestNetwork, type Peer } from "../../../../src/index.ts";
import { HearsayRunCoordinator } from "../../../../src/integrations/adapters/node-cron.ts";
import { aborted, Runs } from "./runs.ts";

const byDefault = { atLeast: undefined };

async function start() {
  const network = await createTestNetwork({ peers: 0, seeds: 1, latencyMs: [1, 3] });
  onTestFinished(() => network.close());
  const deploy = (service: string) => [1, 2, 3].map((n) => network.addPeer({ service, dataDir: `${service}-${n}` }));
  const [shop, mail] = [deploy("shop"), deploy("mail")];
  await network.advance(10_000);
  return { network, deploy, shop, mail };
}

test("a service keeps its task when the machines of the one that elected first are gone", async () => {
  const { network, shop, mail } = await start();
  for (const peer of shop) peer.elect("prices", aborted);
  await network.advance(10_000);
  const runs = new Runs();
  for (const peer of mail) runs.elect(peer, aborted, byDefault);
  await network.advance(10_000);
  const stores = await network.until(listStores(shop[0]!));
  expect(stores.map(({ name }) => name)).toEqual(["hearsay/leaders/mail", "hearsay/leaders/shop"]);
  for (const peer of shop) network.crash(peer);
  await network.advance(120_000);
  expect([runs.started.length, runs.running.length]).toEqual([1, 1]);
});

test("a run goes on when another service begins to elect its name, and no partition runs it twice", async () => {
  const { network, shop, mail } = await start();
  const runs = new Runs();
  for (const peer of shop) runs.elect(peer, aborted, byDefault);
  await network.advance(10_000);
  for (const peer of mail) runs.elect(peer, aborted, byDefault);
  await network.advance(30_000);
  expect([runs.started.length, runs.running.length]).toEqual([1, 1]);
  network.partition(shop);
  await network.advance(120_000);
  expect([runs.running.length, runs.most]).toEqual([1, 1]);
});

test.each(["shop", "mail"] as const)("nor does a restart of %s while the services are apart", async (name) => {
  const { network, deploy, ...services } = await start();
  const runs = new Runs();
  for (const peer of [...services.shop, ...services.mail]) runs.elect(peer, aborted, byDefault);
  await network.advance(30_000);
  await network.until(Promise.all(services[name].map((peer) => peer.close())), { limitMs: 120_000 });
  const restarted = deploy(name);
  network.partition(restarted);
  for (const peer of restarted) runs.elect(peer, aborted, byDefault);
  await network.advance(120_000);
  expect(runs.most).toBe(1);
  network.heal();
  await network.advance(120_000);
  expect([runs.running.length, runs.most]).toEqual([1, 1]);
});

test("two services that host the same shards never open one twice in a partition", async () => {
  const { network, shop, mail } = await start();
  const open: number[] = [];
  let overlaps = 0;
  const host = (peer: Peer) =>
    openShards(peer, "rooms", { count: 6 }).host(
      (shard, { signal }) => {
        if (open.includes(shard)) overlaps++;
        open.push(shard);
        signal.addEventListener("abort", () => open.splice(open.indexOf(shard), 1));
        return { answer: () => "" };
      },
      { onError: () => {} },
    );
  for (const peers of [shop, mail]) {
    for (const peer of peers) host(peer);
    await network.advance(30_000);
    expect(open).toHaveLength(6);
  }
  network.partition(shop);
  await network.advance(120_000);
  expect([open.length, overlaps]).toEqual([6, 0]);
});

test("two services with node-cron give a run to one process in a partition", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const { network, shop, mail } = await start();
  const coordinators = [...shop, ...mail].map((peer) => new HearsayRunCoordinator(peer));
  await network.advance(30_000);
  vi.advanceTimersByTime(1_000);
  network.partition(shop);
  await network.advance(200_000);
  const answers = Promise.all(coordinators.map((one) => one.shouldRun("nightly").catch(() => false)));
  expect((await network.until(answers, { limitMs: 300_000 })).filter(Boolean)).toHaveLength(1);
});
