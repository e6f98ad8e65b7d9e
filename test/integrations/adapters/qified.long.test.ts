import { Cacheable } from "cacheable";
import { type Message, Qified } from "qified";
import { afterEach, beforeAll, describe, expect, test, vi } from "vitest";
import type { Peer } from "../../../src/index.ts";
import { HearsayMessageProvider } from "../../../src/integrations/adapters/qified.ts";
import { linkedPeers } from "../../support/api/loopback.ts";
import { virtualStage } from "./stages.ts";

let here: Peer;
let there: Peer;
beforeAll(async () => {
  [here, there] = (await linkedPeers(2)) as [Peer, Peer];
});

const providers: HearsayMessageProvider[] = [];
afterEach(() => Promise.all(providers.splice(0).map((provider) => provider.disconnect())));

function providerAt(peer: Peer, id?: string): HearsayMessageProvider {
  const provider = new HearsayMessageProvider(peer, id === undefined ? {} : { id });
  providers.push(provider);
  return provider;
}

/** A subscriber that keeps what it hears. */
function listener(id?: string) {
  const heard: Message[] = [];
  const subscriber = { ...(id !== undefined && { id }), handler: async (message: Message) => void heard.push(message) };
  return { heard, subscriber };
}

const message = { id: "1", data: { some: "text" } };

describe("the provider", () => {
  test("delivers to its own and other processes, with the provider's id", async () => {
    const [near, far] = [listener(), listener()];
    const provider = providerAt(here);
    await provider.subscribe("news", near.subscriber);
    await providerAt(there, "other").subscribe("news", far.subscriber);
    await provider.publish("news", message);
    await expect.poll(() => near.heard).toEqual([{ ...message, providerId: "hearsay" }]);
    await expect.poll(() => far.heard).toEqual([{ ...message, providerId: "other" }]);
  });

  test("ends one subscription by its id, or all of a topic", async () => {
    const provider = providerAt(here);
    const [one, other] = [listener("one"), listener("other")];
    await provider.subscribe("news", one.subscriber);
    await provider.subscribe("news", other.subscriber);
    await provider.unsubscribe("news", "one");
    await provider.publish("news", message);
    await expect.poll(() => other.heard).toHaveLength(1);
    expect(one.heard).toEqual([]);
    await provider.unsubscribe("news");
    expect(provider.subscriptions.has("news")).toBe(false);
    await provider.subscribe("news", one.subscriber);
    await provider.publish("news", message);
    await expect.poll(() => one.heard).toHaveLength(1);
    expect(other.heard).toHaveLength(1);
  });

  test("treats a trailing * in a topic literally", async () => {
    const provider = providerAt(here);
    const { heard, subscriber } = listener();
    await provider.subscribe("rooms/*", subscriber);
    for (const topic of ["rooms/7", "rooms/*"]) await providerAt(there).publish(topic, { id: topic, data: 1 });
    await expect.poll(() => heard.map(({ id }) => id)).toEqual(["rooms/*"]);
  });

  test("skips malformed messages with a warning, and survives a failing subscriber", async () => {
    const warned = vi.spyOn(process, "emitWarning").mockImplementation(() => {});
    const provider = providerAt(here);
    const { heard, subscriber } = listener();
    const failing = { handler: () => Promise.reject(new Error("it failed for zoe")) };
    await provider.subscribe("news", failing);
    await provider.subscribe("news", subscriber);
    await there.publish("qified/news", "not-json{");
    await providerAt(there).publish("news", { ...message, data: { user: "zoe" } });
    await expect.poll(() => heard).toHaveLength(1);
    await expect
      .poll(() => warned.mock.calls.map(([text]) => String(text)))
      .toEqual([
        expect.stringContaining("can't be read: SyntaxError: [payload] is not valid JSON"),
        expect.stringContaining("it failed for [payload]"),
      ]);
    warned.mockRestore();
  });

  test("works through Qified, and leaves the peer open", async () => {
    const { heard, subscriber } = listener();
    const qified = new Qified({ messageProviders: [new HearsayMessageProvider(here)] });
    await qified.subscribe("news", subscriber);
    await qified.publish("news", message);
    await expect.poll(() => heard).toHaveLength(1);
    await qified.disconnect();
    await here.publish("still", "open");
  });
});

test("a set or delete in one cache is applied to the other", async () => {
  const caches = [here, there].map((peer) => new Cacheable({ sync: { qified: new HearsayMessageProvider(peer) } }));
  const [one, other] = caches as [Cacheable, Cacheable];
  await one.set("user:42", "Ann");
  await expect.poll(() => other.get("user:42")).toBe("Ann");
  await other.set("user:42", "Bob");
  await expect.poll(() => one.get("user:42")).toBe("Bob");
  await one.delete("user:42");
  await expect.poll(() => other.get("user:42")).toBeUndefined();
  await Promise.all(caches.map((cache) => cache.disconnect()));
});

describe("caches on both sides of a partition", () => {
  async function start() {
    const stage = await virtualStage();
    const places = [await stage.add(), await stage.add()];
    const peers = places.map(({ carrier }) => carrier as Peer);
    const caches = peers.map(
      (peer) => new Cacheable({ namespace: "n", sync: { qified: new HearsayMessageProvider(peer) } }),
    );
    const [one, other] = caches as [Cacheable, Cacheable];
    const read = (key: string) => Promise.all(caches.map((cache) => cache.get(key)));
    return { stage, away: places[1]!, one, other, read };
  }

  test("keep the last write, be it a value or a deletion", async () => {
    const { stage, away, one, other, read } = await start();
    for (const key of ["deleted", "revived"]) await one.set(key, "first");
    await stage.pass(1_000);
    away.cut();
    for (const key of ["price", "deleted"]) await one.set(key, "old");
    await one.delete("revived");
    await stage.pass(10_000);
    for (const key of ["price", "revived"]) await other.set(key, "new");
    await other.delete("deleted");
    away.restore();
    await stage.pass(30_000);
    expect(await read("price")).toEqual(["new", "new"]);
    expect(await read("revived")).toEqual(["new", "new"]);
    expect(await read("deleted")).toEqual([undefined, undefined]);
  });

  test("keep a write that followed another, though its clock is behind", async () => {
    const { stage, one, other, read } = await start();
    vi.setSystemTime(Date.now() + 3_600_000);
    await one.set("price", "old");
    await stage.pass(1_000);
    await other.set("price", "new");
    await stage.pass(1_000);
    expect(await read("price")).toEqual(["new", "new"]);
  });

  test("forget their keys after a gap", async () => {
    const { stage, away, one, other, read } = await start();
    await one.set("theirs", "old");
    await other.set("own", "old");
    await stage.pass(1_000);
    away.cut();
    for (const key of ["theirs", "own"]) await one.set(key, "new");
    await stage.pass(660_000);
    away.restore();
    await stage.until((away.carrier as Peer).once("gap"));
    expect([await read("theirs"), await read("own")]).toEqual(Array(2).fill(["new", undefined]));
  });
});
