/** A route that gets no option behaves like the library's call without one. */
import { expect, test, vi } from "vitest";
import { openQueue } from "../../../src/durable/queue/index.ts";
import type { Peer } from "../../../src/index.ts";
import { serveAdmin } from "../../../src/operate/admin/index.ts";
import { linkedPeers, startTestPeer } from "../../support/api/loopback.ts";
import { tempFolder } from "../../support/cleanup.ts";

async function post(peer: Peer, route: string, body: object): Promise<[status: number, answer: unknown]> {
  const { url } = await serveAdmin(peer);
  const headers = { "Content-Type": "application/json", Connection: "close" };
  const response = await fetch(`${url}api/v1/${route}`, { method: "POST", headers, body: JSON.stringify(body) });
  return [response.status, await response.json()];
}

const alone = [503, { error: { code: "alone" } }];

test("the only process of a data directory publishes to its own listeners, unless allowAlone is false", async () => {
  const peer = await startTestPeer({ dataDir: tempFolder() });
  const news = peer.subscribe("news");
  expect(await post(peer, "publish", { topic: "news", text: "no", allowAlone: false })).toMatchObject(alone);
  expect(await post(peer, "publish", { topic: "news", text: "yes" })).toMatchObject([200, { neighbors: 0 }]);
  expect((await news.next()).value?.text()).toBe("yes");
});

test("a lone peer without a data directory does not publish", async () => {
  expect(await post(await startTestPeer({}), "publish", { topic: "news", text: "x" })).toMatchObject(alone);
});

test("a job for a queue that nobody has opened is stored in the data directory, and outlives a restart", async () => {
  const dataDir = tempFolder();
  const peer = await startTestPeer({ dataDir });
  for (const text of ["one", "two"]) expect((await post(peer, "queues/add", { queue: "mail", text }))[0]).toBe(200);
  await peer.close();
  const mail = await openQueue(await startTestPeer({ dataDir }), "mail");
  expect(await mail.counts()).toMatchObject({ waiting: 2 });
});

test("ask leaves the timeout to the library", async () => {
  const [peer] = await linkedPeers(2);
  const ask = vi.spyOn(peer!, "ask");
  expect((await post(peer!, "ask", { topic: "load" }))[0]).toBe(200);
  expect(ask).toHaveBeenCalledWith("load", "", { timeoutMs: undefined });
});

test("another peer has a value by the time that set answers", async () => {
  const [peer, other] = await linkedPeers(2);
  const values = other!.latest("config");
  await values.ready();
  expect(await post(peer!, "set", { map: "config", key: "color", text: "green" })).toEqual([200, { done: true }]);
  expect(values.get("color")?.text()).toBe("green");
});
