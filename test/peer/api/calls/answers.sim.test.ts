import { getEventListeners } from "node:events";
import { describe, expect, test } from "vitest";
import type { Answers } from "../../../../src/peer/api/outbound/unicast.ts";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { createTestNetwork, type TestNetworkOptions } from "../../../../src/sim/test-network.ts";
import { ApiWorld } from "../../../support/api/api-world.ts";

async function scene(options: TestNetworkOptions = {}) {
  const network = await createTestNetwork({ peers: 3, latencyMs: [1, 2], ...options });
  await network.advance(6_000);
  const [web, worker, third] = network.peers as [Peer, Peer, Peer];
  return { network, web, worker, third };
}

/** Gives a peer a responder that repeats each request, once the returned function was called. */
function answerLater(peer: Peer): () => void {
  let finish = () => {};
  const finished = new Promise<void>((resolve) => {
    finish = resolve;
  });
  peer.answer("echo", (question) => finished.then(() => question.payload));
  return finish;
}

/** The text of the only answer, or the reason why it is missing. */
function outcomeOf({ answers, missing }: Answers): string {
  return answers[0]?.text() ?? missing[0]!.reason;
}

const keys = Array.from({ length: 60 }, (_, index) => `job-${index}`);

describe("an answer", () => {
  test("does not reach the asker's next process, even if it is addressed only by the peer's ID", async () => {
    const world = new ApiWorld({ isSigning: false });
    const [bank, asker] = [world.start(0), world.start(1)];
    const numbers: number[] = [];
    bank.peer.answer("echo", ({ seq }) => new Promise(() => numbers.push(seq)));
    await world.run(1_000);
    void asker.peer.ask("echo");
    await world.run(500);
    const { peer } = world.start(1);
    await world.run(500);
    const asking = peer.ask("echo");
    await world.run(500);
    for (const [index, about] of numbers.entries()) {
      const contents = [{ topic: "echo", payload: Buffer.from(`for process ${index + 1}`) }];
      bank.process.call((core, now) =>
        core.send(now, {
          token: 0,
          to: peer.id,
          kind: "answer",
          orderingKey: "none",
          about,
          contents,
          publishedAt: now,
        }),
      );
    }
    await world.run(500);
    expect(outcomeOf(await asking)).toBe("for process 2");
  });

  test("reaches a newcomer that the responder has not heard of", async () => {
    const { network } = await scene({ peers: 20 });
    for (const peer of network.peers) peer.answer("load", () => "low");
    for (let count = 20; count < 23; count++) {
      const late = network.addPeer();
      late.answer("load", () => "low");
      await network.until(late.ready({ atLeast: count + 1 }));
      expect((await network.until(late.ask("load"))).answers).toHaveLength(count);
    }
  });

  test.each([
    [5_000, "hello"],
    [60_000, "failed"],
    [900_000, "failed"],
  ])("to a caller that stays marked dead for another %i ms has the outcome %s", async (forMs, outcome) => {
    const { network, web, worker } = await scene();
    const finish = answerLater(worker);
    const asking = web.ask("echo", "hello", { to: worker.id, timeoutMs: 3_600_000 });
    await network.advance(500);
    network.freeze(web);
    await network.until(worker.once("dead"));
    finish();
    await network.advance(forMs);
    network.thaw(web);
    expect(outcomeOf(await network.until(asking))).toBe(outcome);
  });

  test.each(["crash", "freeze"] as const)("to a dead caller does not delay a drain (%s)", async (fault) => {
    const { network, web, worker } = await scene();
    const finish = answerLater(worker);
    for (const text of "abc") void web.ask("echo", text, { to: worker.id, timeoutMs: 3_600_000 });
    await network.advance(500);
    network[fault](web);
    await network.until(worker.once("dead"));
    finish();
    await network.advance(1);
    const start = network.now;
    await network.until(worker.drain());
    expect(network.now - start).toBeLessThan(2_000);
  });

  test("waits under backpressure, and fails if 256 MiB are already queued", async () => {
    const { network, web, worker } = await scene();
    const page = new Uint8Array(2 ** 20);
    worker.answer("page", () => page);
    const ask = async () => (await web.ask("page", "", { to: worker.id })).missing.map(({ message }) => message);
    const missing = (await network.until(Promise.all(Array.from({ length: 300 }, ask)))).flat();
    expect(new Set(missing)).toEqual(new Set(["its answer was dropped: too many answers wait"]));
    expect(missing.length).toBeLessThanOrEqual(300 - 256);
  });

  test("is reported as failed, whatever value the responder throws", async () => {
    const { network, web, worker, third } = await scene({ config: { maxPayloadBytes: 1_024 } });
    worker.answer("q", () => Promise.reject(Object.create(null)));
    third.answer("q", () => Promise.reject(new Error("€".repeat(1_000))));
    expect((await network.until(web.ask("q"))).missing).toMatchObject([{ reason: "failed" }, { reason: "failed" }]);
  });
});

test("a peer's requests to itself time out independently, and share one listener on their signal", async () => {
  const { network, web } = await scene();
  answerLater(web);
  web.answer("quick", () => "");
  const stop = new AbortController();
  const { signal } = stop;
  const start = network.now;
  const limits = Array.from({ length: 300 }, (_, index) => 1 + ((index * 7_919) % 500));
  const ends = limits.map(async (timeoutMs, index) => {
    await web.ask(index % 3 === 0 ? "quick" : "echo", "", { to: web.id, timeoutMs, signal });
    return network.now - start;
  });
  expect(getEventListeners(signal, "abort")).toHaveLength(1);
  expect(await network.until(Promise.all(ends))).toEqual(limits.map((ms, index) => (index % 3 === 0 ? 0 : ms)));
  expect(getEventListeners(signal, "abort")).toEqual([]);
  const aborted = [1, 2].map(() => web.ask("echo", "", { to: web.id, signal }).catch(({ code }) => code));
  stop.abort();
  expect(await Promise.all(aborted)).toEqual(["aborted", "aborted"]);
});

describe("close", () => {
  test("lets a running responder finish and use the peer, and starts no other", async () => {
    const { network, web, worker, third } = await scene();
    const finish = answerLater(third);
    const started: string[] = [];
    worker.answer("price", async (question) => {
      started.push(question.text());
      await worker.ask("echo", "", { to: third.id });
      await worker.publish("sold", "");
      return "5";
    });
    const early = web.ask("price", "early", { to: worker.id });
    await network.advance(100);
    const closing = worker.close({ timeoutMs: 20_000 });
    const late = web.ask("price", "late", { to: worker.id });
    await network.advance(3_000);
    finish();
    await network.until(closing, { limitMs: 1_000 });
    expect((await network.until(Promise.all([early, late]))).map(outcomeOf)).toEqual(["5", "left"]);
    expect(started).toEqual(["early"]);
  });

  test.each([0, 2_000, undefined])("abandons a responder after timeoutMs: %s", async (timeoutMs) => {
    const { network, web, worker } = await scene();
    const finish = answerLater(worker);
    const asking = web.ask("echo", "", { to: worker.id });
    await network.advance(100);
    const start = network.now;
    await network.until(worker.close({ timeoutMs }));
    expect(network.now - start).toBe(timeoutMs ?? 500);
    finish();
    expect(outcomeOf(await network.until(asking))).toBe("left");
  });

  test("refuses invalid options, but can be used directly as a signal handler", async () => {
    const { web } = await scene();
    for (const options of [{ timeoutMs: -1 }, { timeoutMs: Number.NaN }, { timeoutMs: "1" }, { timeout: 1 }]) {
      await expect(web.close(options as never)).rejects.toMatchObject({ code: "bad-option" });
    }
    expect(web.peers()).toHaveLength(3);
    await web.close("SIGTERM" as never);
    expect(web.peers()).toEqual([]);
  });
});

test("an observer owns no key, whatever its tags, and gets only requests that select observers", async () => {
  const { network, web } = await scene();
  const ownersAt = (peer: Peer) => keys.map((key) => peer.owner(key)!.id);
  const before = ownersAt(web);
  const tool = network.addPeer({ observer: true });
  tool.answer("who", () => "tool");
  tool.setTags({ user: "ann" });
  await network.advance(1_000);
  for (const peer of [web, tool]) expect(ownersAt(peer)).toEqual(before);
  const where = { isObserver: true };
  expect(web.peers({ where }).map(({ tags }) => tags)).toEqual([{ user: "ann" }]);
  expect((await network.until(web.ask("who"))).answers).toEqual([]);
  for (const how of [{ where }, { to: tool.id }])
    expect(outcomeOf(await network.until(web.ask("who", "", how)))).toBe("tool");
  expect(() => web.setTags({ "hearsay.observer": "true" })).toThrow("is reserved");
  expect(() => network.addPeer({ observer: "yes" as never })).toThrow("observer");
});

test.each([
  { peers: 3, seeds: 0, starting: 1 },
  { peers: 12, seeds: 0, starting: 1 },
  { peers: 4, seeds: 1, starting: 4 },
])("a starting peer never claims a key that an older peer keeps: %o", async ({ peers, seeds, starting }) => {
  const { network } = await scene({ peers, seeds, latencyMs: [1, 40] });
  const elders = new Set<string | undefined>(network.peers.map(({ id }) => id));
  const claimed = new Set<string>();
  for (let i = 0; i < starting; i++) {
    const late = network.addPeer();
    for (const key of keys) late.follow(key, (owner) => owner?.isSelf && claimed.add(key));
  }
  await network.advance(5_000);
  expect(claimed).toEqual(new Set(keys.filter((key) => !elders.has(network.peers[0]!.owner(key)!.id))));
});

test("a follow whose filter throws on the first call is not evaluated again", async () => {
  const { network, web } = await scene();
  let calls = 0;
  const where = () => {
    calls++;
    throw new Error("no filter");
  };
  expect(() => web.follow("key", () => {}, { where })).toThrow("no filter");
  network.addPeer();
  await network.advance(3_000);
  expect(calls).toBe(1);
});
