import { expect, test } from "vitest";
import { ProcessStatuses } from "../../../src/durable/engine/process-status.ts";
import { createTestNetwork, type TestNetworkOptions } from "../../../src/index.ts";
import { processName } from "../../../src/peer/api/data-directory.ts";
import { type ExtensionHooks, extensionKey } from "../../../src/peer/api/extension.ts";
import { atEnd } from "../../support/cleanup.ts";

/** The first peer watches the second. */
async function watched(options: TestNetworkOptions) {
  const network = await createTestNetwork({ latencyMs: [1, 2], ...options });
  atEnd(() => network.close());
  const [peer, other] = [network.peers[0]!, network.peers[1]!];
  const hooks: ExtensionHooks = Reflect.get(peer, extensionKey);
  const name = processName(hooks.peer(other.id)!);
  const seen: string[] = [];
  const statuses = new ProcessStatuses(peer, hooks, (process, status) => process === name && seen.push(status));
  return { network, other, seen, statuses, statusNow: () => statuses.statusOf(`${name}-7`) };
}

const layouts: [string, TestNetworkOptions][] = [
  ["in the same directory", { dataDir: "a", peers: 2 }],
  ["on another machine", { peers: 3 }],
];

test.each(layouts)("a killed process %s has exited", async (_where, layout) => {
  const { network, other, seen, statusNow } = await watched(layout);
  network.crash(other);
  await network.advance(5_000);
  expect([seen, statusNow()]).toEqual([["running", "exited"], "exited"]);
});

test.each(layouts)("a frozen process %s is only silent, and may return", async (_where, layout) => {
  const { network, other, seen } = await watched(layout);
  network.freeze(other);
  await network.advance(180_000);
  network.thaw(other);
  await network.advance(60_000);
  expect(seen).toEqual(["running", "silent", "running"]);
});

test("a frozen process of the same directory has exited once it is killed", async () => {
  const { network, other, seen } = await watched(layouts[0]![1]);
  network.freeze(other);
  await network.advance(180_000);
  network.crash(other);
  await network.advance(1_000);
  expect(seen).toEqual(["running", "silent", "exited"]);
});

test("a process that is cut off is only silent", async () => {
  const { network, other, seen } = await watched({ peers: 3 });
  network.partition([other]);
  await network.advance(60_000);
  expect(seen).toEqual(["running", "silent"]);
});

test("a process that closes has left", async () => {
  const { network, other, seen } = await watched({ peers: 3 });
  await network.until(other.close());
  await network.advance(60_000);
  expect(seen).toEqual(["running", "left"]);
});

test("nothing is reported after the end", async () => {
  const { network, other, seen, statuses } = await watched(layouts[0]![1]);
  statuses.end();
  network.crash(other);
  await network.advance(5_000);
  expect(seen).toEqual(["running"]);
});
