/** What `hearsay doctor` says about the number of a queue's data directories, and about other services' queues. */
import { randomUUID } from "node:crypto";
import { expect, test } from "vitest";
import { openQueue, type Queue } from "../../src/durable/queue/index.ts";
import { createPeer, type Peer } from "../../src/index.ts";
import { diagnosisOf } from "../operate/cli/doctor-findings.ts";
import { Workshop } from "../operate/cli/running.ts";
import { closedAtEnd, tempFolder } from "../support/cleanup.ts";

/** Starts one machine for each name. It opens the queue of that name. A name such as `shop@a` also gives its zone. */
async function deployment(...names: string[]) {
  const services = names.map((name) => name.split("@")[0]!);
  const access = { network: randomUUID(), secret: randomUUID(), listen: { host: "127.0.0.1" } };
  const machines: { dataDir: string; peer: Peer; queue: Queue }[] = [];
  for (const [service, zone] of names.map((name) => name.split("@"))) {
    const [dataDir, peers] = [tempFolder(), machines.map(({ peer }) => peer.address)];
    const peer = closedAtEnd(await createPeer({ ...access, dataDir, service, zone, peers }));
    peer.on("queue-trouble", () => {});
    machines.push({ dataDir, peer, queue: await openQueue(peer, service, { copies: Math.min(services.length, 2) }) });
  }
  for (const [index, { queue }] of machines.entries()) {
    const own = services.filter((service) => service === services[index]).length;
    await expect.poll(async () => (await queue.status()).voting?.voters.length).toBe(own);
  }
  const variables = { HEARSAY_NETWORK: access.network, HEARSAY_SECRET: access.secret };
  const words = ["doctor", "--json", "--host", "127.0.0.1", "--timeout", "60s", "--data-dir", machines[0]!.dataDir];
  return { machines, doctor: () => diagnosisOf(new Workshop().run(words, "", variables)) };
}

test.each([[["shop"]], [["shop", "shop", "shop"]]])("doctor has no warning for the machines %j", async (services) => {
  const { doctor } = await deployment(...services);
  expect(await doctor()).toMatchObject({ exitCode: 0, causes: [] });
});

test("doctor warns of a zone that has two of three voters, and exits with 0", async () => {
  const { doctor } = await deployment("shop@a", "shop@b", "shop@b");
  const text = expect.stringMatching(/the zone "b" has a majority.*"shop".*in at least three zones/);
  expect(await doctor()).toEqual({ exitCode: 0, causes: ["warning queues zone-majority"], text });
});

test("doctor warns two machines that one crash stops their queue, and exits with 0", async () => {
  const { doctor } = await deployment("shop", "shop");
  const text = expect.stringMatching(/the queue "shop" has fewer than three voters.*run three data directories/);
  expect(await doctor()).toEqual({ exitCode: 0, causes: ["warning queues few-voters"], text });
});

test("doctor names the queue of a small service, and does not advise another service to recover it", async () => {
  const { machines, doctor } = await deployment("shop", "shop", "shop", "billing", "billing");
  const text = expect.stringContaining('the queue "billing" has fewer than three voters');
  expect(await doctor()).toEqual({ exitCode: 0, causes: ["warning queues few-voters"], text });
  await machines[3]!.peer.close();
  const stopped = await doctor();
  expect(stopped.text).toContain('it belongs to another service ("billing")');
  expect(stopped.text).not.toContain("recover");
});
