/** A first start on real sockets, where a peer's addresses need not be those that the others name. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { openQueue } from "../../../src/durable/queue/index.ts";
import type { PeerOptions } from "../../../src/index.ts";
import { serveAdmin } from "../../../src/operate/admin/index.ts";
import { startTestPeer } from "../../support/api/loopback.ts";
import { tempFolder } from "../../support/cleanup.ts";
import { patienceMs } from "../../support/patience.ts";
import { freePorts } from "../../support/ports.ts";

const patient = { waitMs: patienceMs };

async function machines(count: number, host = "127.0.0.1") {
  const [root, ports] = [tempFolder(), await freePorts(count)];
  const peers = ports.map((port) => `${host}:${port}`);
  async function start(index: number, dataDir: string | undefined, options: PeerOptions = {}) {
    const listen = { host: "127.0.0.1", port: ports[index] };
    const peer = await startTestPeer({ listen, peers, ...(dataDir && { dataDir: join(root, dataDir) }), ...options });
    peer.on("queue-trouble", () => {});
    return peer;
  }
  return { root, ports, peers, start };
}

test.each([
  ["localhost", "127.0.0.1"],
  ["127.0.0.1", "localhost"],
])("directories that name %s and advertise %s recognize each other and themselves", async (named, advertised) => {
  const { ports, start } = await machines(3, named);
  const [first] = await Promise.all(
    ports.map((port, index) => start(index, `${index}`, { advertise: `${advertised}:${port}` })),
  );
  const queue = await openQueue(first, "mail");
  await queue.add("first", patient);
  expect((await queue.status()).voting?.voters).toHaveLength(3);
});

test("the readiness probe names the address that a first start waits for, until a peer without a directory answers there", async () => {
  const { peers, start } = await machines(3);
  const [first] = await Promise.all([start(0, "a"), start(1, "b")]);
  const queue = await openQueue(first, "mail");
  const { url } = await serveAdmin(first);
  const probe = async () => {
    const response = await fetch(`${url}readyz`);
    return `${response.status} ${await response.text()}`;
  };
  await expect.poll(probe).toMatch(new RegExp(`^503 .*waits for ${peers[2]}, .*hearsay queue recover mail`, "s"));
  await start(2, undefined);
  await queue.add("first", patient);
  await expect.poll(probe).toMatch(/^200/);
});

test("the deployment follows a network that is renamed", async () => {
  const { root, start } = await machines(2);
  for (const [round, network] of ["old", "new"].entries()) {
    const peers = await Promise.all(["a", "b"].map((name, index) => start(index, name, { network })));
    const queue = await openQueue(peers[0], "mail", network === "new" ? { adoptFrom: "old" } : {});
    await queue.add("first", patient);
    expect(await queue.count("waiting", patient)).toBe(round + 1);
    await Promise.all(peers.map((peer) => peer.close()));
    for (const name of ["a", "b"]) {
      const path = join(root, name, "hearsay.json");
      writeFileSync(path, JSON.stringify({ ...JSON.parse(readFileSync(path, "utf8")), network: "new" }));
    }
  }
});

test("an address counts as answered if another process of its directory holds the files", async () => {
  const { start } = await machines(2);
  const holder = await start(0, "a", { listen: { host: "127.0.0.1" } });
  const queue = await openQueue(holder, "mail");
  await Promise.all([start(0, "a"), start(1, "b")]);
  await queue.add("first", patient);
  expect((await queue.status()).replicas.map(({ id }) => id)).toContain(holder.id);
});
