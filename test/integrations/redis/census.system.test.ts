/** Counts and lists of the whole network are complete, or errors. */
import { setTimeout as sleep } from "node:timers/promises";
import { expect, test } from "vitest";
import { dial, type Reply, servedPeers, subscriber } from "./wire-client.ts";

const commands: readonly (readonly [words: string, reply: Reply])[] = [
  ["PUBSUB NUMSUB a", ["a", 1]],
  ["PUBSUB SHARDNUMSUB s", ["s", 1]],
  ["PUBSUB CHANNELS", ["a"]],
  ["PUBSUB SHARDCHANNELS", ["s"]],
  ["PUBSUB NUMPAT", 1],
  ["PUBLISH a x", 2],
  ["SPUBLISH s x", 1],
];
const complete = commands.map(([, reply]) => reply);

/** Subscribers at one peer, and a function that runs all commands at another. */
async function start() {
  const [here, there] = await servedPeers(2, { publishCount: "network" });
  await subscriber(there!, "SUBSCRIBE", "a");
  await subscriber(there!, "PSUBSCRIBE", "a*");
  await subscriber(there!, "SSUBSCRIBE", "s");
  const runAll = () => Promise.all(commands.map(async ([words]) => (await dial(here!)).call(...words.split(" "))));
  return { here: here!, there: there!, runAll };
}

test("a slow peer is waited for", async () => {
  const { there, runAll } = await start();
  there.peer.intercept({ handling: ({ kind }, next) => (kind === "answer" ? sleep(900).then(next) : next()) });
  expect(await runAll()).toEqual(complete);
});

test("a live peer that fails to answer causes errors, until it answers again", async () => {
  const { there, runAll } = await start();
  const stop = there.peer.intercept({
    handling: ({ kind }, next) => (kind === "answer" ? Promise.reject(new Error("out of\r\norder")) : next()),
  });
  for (const reply of await runAll())
    expect(String(reply)).toMatch(new RegExp(`ERR .*incomplete.*${there.peer.address}`));
  stop();
  expect(await runAll()).toEqual(complete);
});

test("the subscribers of a draining peer count while they are connected", async () => {
  const { here, there, runAll } = await start();
  let finish: ((result: string) => void) | undefined;
  there.peer.work("job", () => new Promise<string>((resolve) => (finish = resolve)));
  const job = here.peer.dispatch("job");
  await expect.poll(() => finish).toBeDefined();
  const drained = there.peer.drain();
  await expect.poll(() => here.peer.findPeers({ works: "job" })).toEqual([]);
  expect(await runAll()).toEqual(complete);
  finish!("");
  await Promise.all([job, drained]);
});

test("a name that is too long for other peers causes an error", async () => {
  const { here, there } = await start();
  const [name, client] = ["n".repeat(65_537), await dial(here)];
  await subscriber(there, "SUBSCRIBE", name);
  for (const words of [["NUMSUB", name], ["CHANNELS"], ["CHANNELS", name]]) {
    expect(String(await client.call("PUBSUB", ...words))).toContain("longer than 64 KiB");
  }
  expect(await client.call("PUBSUB", "CHANNELS", "a*")).toEqual(["a"]);
});
