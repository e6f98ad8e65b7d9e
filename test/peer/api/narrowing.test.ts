/** An explicit `undefined` or `null` never widens a call. */
import { describe, expect, test } from "vitest";
import { openQueue, type Queue } from "../../../src/durable/queue/index.ts";
import type { Peer } from "../../../src/peer/api/peer.ts";
import { createTestNetwork } from "../../../src/sim/test-network.ts";

type Call = (subjects: { readonly peer: Peer; readonly queue: Queue }, missing: never) => unknown;
type Row = [name: string, call: Call, message: RegExp, code?: string];

const noop = (): void => {};
const leaveOut = (name: string) => new RegExp(`^${name} is (undefined|null): .* leave the option out for `);

/** The calls that have the option `where`. */
const filtered: Record<string, (peer: Peer, options: object) => unknown> = {
  request: (peer, options) => peer.request("a", "", options),
  requestStream: (peer, options) => peer.requestStream("a", "", options).next(),
  ask: (peer, options) => peer.ask("a", "", options),
  findPeers: (peer, options) => peer.findPeers(options),
  peers: (peer, options) => peer.peers(options),
  owner: (peer, options) => peer.owner("a", options),
  owners: (peer, options) => peer.owners("a", 2, options),
  follow: (peer, options) => peer.follow("a", noop, options),
};

const rows: Row[] = [
  ["subscribe", ({ peer }, topic) => peer.subscribe(topic), /pass "\*" for all topics/, "bad-topic"],
  ["subscribe with options", ({ peer }, topic) => peer.subscribe(topic, {}), /pass "\*"/, "bad-topic"],
  ["listen", ({ peer }, topic) => peer.listen(topic, noop), /must be a string/, "bad-topic"],
  ["listen to a list", ({ peer }, topic) => peer.listen(["a", topic], noop), /must be a string/, "bad-topic"],
  ["answer", ({ peer }, topic) => peer.answer(topic, () => ""), /must be a string/, "bad-topic"],
  ["mayAnswer", ({ peer }, topic) => peer.mayAnswer(topic), /must be a string/, "bad-topic"],
  ["latest", ({ peer }, name) => peer.latest(name), /must be a string/, "bad-topic"],
  ["presence", ({ peer }, name) => peer.presence(name), /must be a string/, "bad-topic"],
  ["a map's delete", ({ peer }, key) => peer.latest("a").delete(key), /must be a string/, "bad-topic"],
  ["untrack", ({ peer }, key) => peer.presence("a").untrack(key), /must be a string/, "bad-topic"],
  ["a map's set", ({ peer }, value) => peer.latest("a").set("b", value), /call delete/, "bad-payload"],
  ["setDefault", ({ peer }, value) => peer.latest("a").setDefault("b", value), /call delete/, "bad-payload"],
  ["send", ({ peer }, to) => peer.send(to, "a", ""), /must be the id/, "gone"],
  ["enqueue: to", ({ peer }, to) => peer.enqueue("a", "", { to }), leaveOut("to")],
  ["ask: to", ({ peer }, to) => peer.ask("a", "", { to }), leaveOut("to")],
  ["ask: a list in to", ({ peer }, to) => peer.ask("a", "", { to: [to] }), /no peer/, "gone"],
  ["request: key", ({ peer }, key) => peer.request("a", "", { key }), leaveOut("key")],
  ["requestStream: key", ({ peer }, key) => peer.requestStream("a", "", { key }).next(), leaveOut("key")],
  ...["subscribes", "answers", "works"].map(
    (name): Row => [`findPeers: ${name}`, ({ peer }, topic) => peer.findPeers({ [name]: topic }), leaveOut(name)],
  ),
  ...Object.entries(filtered).flatMap(([method, call]): Row[] => [
    [`${method}: where`, ({ peer }, where) => call(peer, { where }), leaveOut("where")],
    [`${method}: a tag`, ({ peer }, role) => call(peer, { where: { tags: { role } } }), /the tag "role"/],
    ...["status", "dialect", "tags", "isSelf", "isObserver", "isDraining"].map(
      (name): Row => [
        `${method}: where.${name}`,
        ({ peer }, value) => call(peer, { where: { [name]: value } }),
        leaveOut(`where.${name}`),
      ],
    ),
  ]),
  ["purge: olderThanMs", ({ queue }, olderThanMs) => queue.purge("waiting", { olderThanMs }), leaveOut("olderThanMs")],
  ["purge: limit", ({ queue }, limit) => queue.purge("waiting", { limit }), leaveOut("limit")],
  ["purge", ({ queue }, state) => queue.purge(state), /state must be one of/],
  ["list", ({ queue }, state) => queue.list(state).next(), /state must be one of/],
  ["count", ({ queue }, state) => queue.count(state), /state must be one of/],
  ["unschedule", ({ queue }, name) => queue.unschedule(name), /name of a schedule/],
  ...(["get", "remove", "retry", "promote", "logs", "waitFor"] as const).flatMap((method): Row[] => [
    [method, ({ queue }, job) => queue[method](job), /id of a job/],
    [`${method}: key`, ({ queue }, key) => queue[method]({ key }), /id of a job/],
  ]),
];

describe.each([undefined, null])("%s is refused, and no job is removed", (missing) => {
  test("in each option and argument that narrows a call", async () => {
    await using network = await createTestNetwork({ peers: 2, dataDir: "data" });
    const peer = network.peers[0]!;
    const queue = await network.until(openQueue(peer, "mail"));
    await network.until(queue.add("kept"));
    for (const [name, call, message, code = "bad-option"] of rows) {
      const outcome = network.until((async () => call({ peer, queue }, missing as never))());
      await expect.soft(outcome, name).rejects.toMatchObject({ code, message: expect.stringMatching(message) });
    }
    expect(await network.until(queue.count("waiting"))).toBe(1);
  });
});

test("a call that leaves the selection out applies to all, and undefined still picks other defaults", async () => {
  await using network = await createTestNetwork({ peers: 3, dataDir: "data" });
  const peer = network.peers[0]!;
  const waiting = { timeoutMs: undefined, signal: undefined };
  for (const one of network.peers) one.answer("a", () => "yes");
  const subscriptions = [peer.subscribe(), peer.subscribe("*", undefined)];
  await network.until(peer.publish("news", "hello", { signal: undefined, expiresInMs: undefined }));
  for (const all of subscriptions) expect((await network.until(all.next())).value?.topic).toBe("news");
  expect(peer.peers(undefined)).toHaveLength(3);
  expect(await network.until(peer.findPeers(waiting))).toHaveLength(3);
  expect((await network.until(peer.ask("a", undefined, waiting))).answers).toHaveLength(2);
  expect((await network.until(peer.request("a", undefined, { ...waiting, retry: undefined }))).text()).toBe("yes");
  const queue = await network.until(openQueue(peer, "mail"));
  await network.until(queue.add("", { ...waiting, key: undefined, dedupeKey: undefined, delayMs: undefined }));
  expect(await network.until(queue.purge("waiting", { waitMs: undefined }))).toBe(1);
});
