import { AsyncLocalStorage } from "node:async_hooks";
import { expect, onTestFinished, test, vi } from "vitest";
import { createPeer } from "../../../../src/index.ts";
import { Messenger } from "../../../../src/integrations/adapters/messenger.ts";

test("responders and listeners inherit no async context from a request or from each other", async () => {
  const storage = new AsyncLocalStorage<string>();
  const seen = new Set<string>();
  const note = (who: string) => (): undefined => {
    seen.add(`${who}: ${storage.getStore()}`);
    storage.enterWith(who);
  };
  const peer = await storage.run("start", () => createPeer());
  onTestFinished(() => peer.close());
  peer.answer("stock", note("responder"));
  for (const type of ["link", "join", "leave"] as const) peer.on(type, note("listener"));
  peer.follow("job", (owner) => owner && note("follower")(), { where: { tags: { role: "worker" } } });
  const other = await createPeer({ peers: [peer.address] });
  onTestFinished(() => other.close());
  await peer.ready();
  await storage.run("request", async () => {
    new Messenger(peer).listen("news", () => note("adapter"));
    peer.setTags({ role: "worker" });
    await peer.ask("stock", "", { to: [other.id, peer.id] });
  });
  for (let i = 0; i < 2; i++) await Promise.all([other.send(peer.id, "news", ""), other.ask("stock")]);
  await Promise.all([peer.once("leave"), other.close()]);
  expect([...seen].sort()).toEqual(["adapter", "follower", "listener", "responder"].map((who) => `${who}: undefined`));
});

test("handlers do not see the context of a request that has loaded the package", async () => {
  const storage = new AsyncLocalStorage<string>();
  vi.resetModules();
  const { isolated } = await storage.run(
    "first request",
    () => import("../../../../src/peer/net/platform/async-context.ts"),
  );
  expect(storage.run("second request", () => isolated(() => storage.getStore()))).toBeUndefined();
});
