/** What waits for the promises of `whenStored`, and what does not. */
import { expect, test } from "vitest";
import { openKeys } from "../../../src/durable/keys/index.ts";
import { openQueue } from "../../../src/durable/queue/index.ts";
import type { KeyHandler } from "../../../src/durable/shards/index.ts";
import type { Peer } from "../../../src/index.ts";
import { counter, keyAt, networkOf, outcomeOf, type Server, serve } from "./served.ts";

/** Counts, and runs `effect` after each call that says `announce`. */
function announcing(effect: () => unknown): KeyHandler<number> {
  return (call) => {
    if (call.text() === "announce") call.whenStored(effect);
    return counter(call);
  };
}

test.each([
  ["alone", ["a"]],
  ["in a shared directory", ["a", "a"]],
  ["on three directories", ["a", "b", "c"]],
])("a drain %s waits for a function, whose calls still work", async (_where, directories) => {
  const network = await networkOf(...directories);
  const peer = network.peers[0]!;
  const heard: string[] = [];
  await network.until(
    network.peers
      .at(-1)!
      .listen("moved", (message) => heard.push(message.text()))
      .ready(),
  );
  const opened = network.peers.map((one) => Promise.all([openKeys(one, "scores"), openQueue(one, "mail")]));
  const [[scores, mail]] = (await network.until(Promise.all(opened))) as [Awaited<(typeof opened)[0]>];
  let results: unknown[] | undefined;
  const effect = async (): Promise<void> => {
    await server.sleep(12_000);
    await peer.publish("moved", "ann");
    await mail.add("ann");
    await scores.set("ann", 7);
    results = [
      (await scores.get("ann")).value,
      (await mail.counts()).waiting,
      await outcomeOf(server.rooms.request(key)),
    ];
  };
  const [server] = network.peers.map((one) => serve(one, announcing(effect))) as [Server];
  await network.advance(15_000);
  const key = keyAt(server);
  await network.until(server.rooms.request(key, "announce"));
  await network.until(peer.drain(), { limitMs: 20_000 });
  expect([results, heard, server.errors]).toEqual([[7, 1, 2], ["ann"], []]);
});

test("a drain also waits for the function of a call that was still running when the drain began", async () => {
  const network = await networkOf("data");
  let isAnnounced = false;
  const server: Server = serve<number>(network.peers[0]!, async (call) => {
    const drained = server.peer.drain();
    drained.then(() => resolve(isAnnounced), reject);
    await server.sleep(1_000);
    call.whenStored(() => server.sleep(4_000).then(() => (isAnnounced = true)));
    return counter(call);
  });
  const { promise, resolve, reject } = Promise.withResolvers<boolean>();
  expect(await network.until(Promise.all([outcomeOf(server.rooms.request("room")), promise]))).toEqual([1, true]);
});

test("a drain that a function outlasts rejects, and names it", async () => {
  const network = await networkOf("data");
  const { rooms, peer } = serve(
    network.peers[0]!,
    announcing(() => new Promise(() => {})),
  );
  await network.until(rooms.request("room", "announce"));
  await expect(network.until(peer.drain({ timeoutMs: 2_000 }))).rejects.toMatchObject({
    code: "timeout",
    message: expect.stringContaining(`functions of whenStored of the shards "rooms" (1): don't return a promise`),
  });
});

test.each([
  ["close", 300],
  ["stop", 4_000],
])("%s waits for a function that takes %i ms", async (how, takesMs) => {
  const network = await networkOf("data", "data");
  const [peer, web] = network.peers as [Peer, Peer];
  const heard: string[] = [];
  await network.until(web.listen("moved", (message) => heard.push(message.text())).ready());
  const effect = (): Promise<unknown> => server.sleep(takesMs).then(() => peer.publish("moved", "ann"));
  const server: Server = serve(peer, announcing(effect));
  await network.until(server.rooms.request("room", "announce"));
  if (how === "stop") await network.until(server.stop());
  await network.until(peer.close());
  await network.advance(100);
  expect([heard, server.errors]).toEqual([["ann"], []]);
});

test.each([
  ["its timeout, which is reported", ["timeout"]],
  ["the end of the peer", []],
])("stopping waits for a hung function until %s", async (_what, codes) => {
  const network = await networkOf("data");
  const { rooms, peer, stop, errors } = serve(
    network.peers[0]!,
    announcing(() => new Promise(() => {})),
  );
  await network.until(rooms.request("room", "announce"));
  const stopped = stop();
  await network.advance(1_000);
  await network.until(Promise.all([stopped, codes.length === 0 && peer.close()]), { limitMs: 10_000 });
  expect(errors.map(({ code }) => code)).toEqual(codes);
});

test("a move does not wait for a function, which can call its own key at the next host", async () => {
  const network = await networkOf("data", "data");
  let result: unknown;
  const effect = async (): Promise<void> => {
    await server.sleep(3_000);
    result = await outcomeOf(server.rooms.request(key));
  };
  const [server, next] = network.peers.map((peer) => serve(peer, announcing(effect))) as [Server, Server];
  await network.advance(5_000);
  const key = keyAt(server);
  await network.until(server.rooms.request(key, "announce"));
  const stopped = server.stop();
  expect(await network.until(outcomeOf(next.rooms.request(key)), { limitMs: 1_000 })).toBe(2);
  await network.until(stopped, { limitMs: 4_000 });
  expect([result, server.errors]).toEqual([3, []]);
});
