/** `request`, streams and `drain`, in virtual time. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { Question } from "../../../../src/peer/api/calls/inbound-call.ts";
import { RunQueue } from "../../../../src/peer/api/calls/run-queue.ts";
import { stateOf } from "../../../support/api/api-world.ts";
import { codeOf, pause, peersOf } from "./scene.ts";

const never = () => new Promise<never>(() => {});

describe("request", () => {
  test("it goes to one responder, with headers both ways, and all responders get a share", async () => {
    const { world, peers } = await peersOf(5);
    const runs = [0, 0, 0];
    for (const index of runs.keys()) {
      peers[index]!.answer("price/*", ({ payload, headers }) => {
        runs[index]!++;
        return { payload, headers: { seen: headers.user } };
      });
    }
    const ask = (i: number) => peers[0].request("price/tea", `${i}`, { headers: { user: `u${i}` } });
    const answers = await world.until(Promise.all(Array.from({ length: 300 }, (_, i) => ask(i))));
    expect(answers.map((answer) => [answer.text(), answer.headers.seen])).toEqual(
      answers.map((_, i) => [`${i}`, `u${i}`]),
    );
    expect(runs[0]! + runs[1]! + runs[2]!).toBe(300);
    expect(Math.min(...runs)).toBeGreaterThan(80);
  });

  test("a responder that does not answer gets no further request while another one is free", async () => {
    const { world, peers } = await peersOf(3);
    let stuck = 0;
    peers[1].answer("t", () => (++stuck > 0 ? never() : ""));
    peers[2].answer("t", () => "");
    for (let i = 0; i < 50; i++) {
      void codeOf(peers[0].request("t"));
      await world.until(world.sleep(50));
    }
    expect(stuck).toBe(1);
  });

  test("a request that waits for a handshake moves to a connected responder, and runs only there", async () => {
    const { world, peers } = await peersOf(30);
    await world.run(15_000);
    const caller = peers[0];
    const near = world.peers.find(({ id }) => id === caller.neighbors()[0]!.id)!;
    const far = world.strangerTo(caller);
    const runs = { near: 0, far: 0 };
    near.answer("t", () => void runs.near++);
    far.answer("t", () => void runs.far++);
    await world.run(2_000);
    const { process } = world.of(far);
    process.freeze();
    const answers = Promise.all(Array.from({ length: 20 }, () => caller.request("t", "", { timeoutMs: 1_500 })));
    await world.until(answers);
    process.thaw();
    await world.run(5_000);
    expect(runs).toEqual({ near: 20, far: 0 });
    await world.until(Promise.all(Array.from({ length: 20 }, () => caller.request("t"))));
    expect(runs.far).toBeGreaterThan(5);
  });

  test("while all responders are overloaded, a request asks only two of them", async () => {
    const { world, peers } = await peersOf(9);
    for (const peer of peers.slice(1)) peer.answer("t", () => "");
    // In virtual time no handler is slow.
    const add = vi.spyOn(RunQueue.prototype, "add").mockImplementation((task) => void task.refuse());
    onTestFinished(() => add.mockRestore());
    const asked = [];
    for (let i = 0; i < 4; i++) {
      add.mockClear();
      expect(await world.until(codeOf(peers[0].request("t")))).toBe("busy");
      asked.push(add.mock.calls.length);
    }
    expect(asked).toEqual([8, 2, 2, 2]);
    add.mockRestore();
    expect(await world.until(codeOf(peers[0].request("t")))).toBe("resolved");
  });

  test("a key has the same responder for all callers, and only the keys of a departing peer move", async () => {
    const { world, peers } = await peersOf(5);
    for (const peer of peers.slice(2)) peer.answer("t", () => peer.id);
    const keys = Array.from({ length: 60 }, (_, i) => `key ${i}`);
    const owners = (caller: number) =>
      world.until(Promise.all(keys.map(async (key) => (await peers[caller]!.request("t", "", { key })).text())));
    const before = await owners(0);
    expect([await owners(1), new Set(before).size]).toEqual([before, 3]);
    await peers[4].drain();
    const after = await owners(0);
    expect(after.map((owner, i) => owner === before[i])).toEqual(before.map((owner) => owner !== peers[4].id));
  });

  test("no-responder is reported within a round trip, and a responder is available as soon as it registers", async () => {
    const { world, peers } = await peersOf(3);
    await world.until(world.sleep(1_000));
    for (const peer of [peers[1], peers[0]]) {
      const start = world.network.now;
      expect(await world.until(codeOf(peers[0].request("t")))).toBe("no-responder");
      expect(world.network.now - start).toBeLessThanOrEqual(30);
      const stop = peer.answer("t", async () => {});
      expect((await world.until(peers[0].request("t"))).peer.id).toBe(peer.id);
      stop();
    }
    world.of(peers[2]).process.freeze();
    const start = world.network.now;
    expect(await world.until(codeOf(peers[0].request("t")))).toBe("no-responder");
    expect(world.network.now - start).toBeLessThanOrEqual(270);
  });

  test("no-responder also comes while requests keep coming", async () => {
    const { world, peers } = await peersOf(5);
    await world.until(codeOf(peers[0].request("t")));
    const waitsMs: Promise<number>[] = [];
    for (let i = 0; i < 200; i++) {
      const start = world.network.now;
      waitsMs.push(codeOf(peers[0].request("t")).then(() => world.network.now - start));
      await world.until(world.sleep(3));
    }
    expect(Math.max(...(await world.until(Promise.all(waitsMs))))).toBeLessThanOrEqual(30);
  });

  test("where follows the tags of all peers, also the caller's own", async () => {
    const { world, peers } = await peersOf(2);
    for (const peer of peers) peer.answer("t", () => peer.id);
    for (const primary of peers) {
      for (const peer of peers) peer.setTags({ isPrimary: `${peer === primary}` });
      await world.until(world.sleep(1_000));
      const ask = async () => (await peers[0].request("t", "", { where: { tags: { isPrimary: "true" } } })).text();
      expect(new Set(await world.until(Promise.all(Array.from({ length: 10 }, ask))))).toEqual(new Set([primary.id]));
    }
  });

  test("a peer that has not joined yet waits for the member list", async () => {
    const { world, peers } = await peersOf(2);
    peers[0].answer("t", () => "here");
    expect((await world.until(world.add().request("t"))).text()).toBe("here");
  });

  test.each([
    [false, "gone", 1],
    [true, "resolved", 2],
  ])("with retry %s, the death of its responder means: %s", async (retry, outcome, runs) => {
    const { world, peers } = await peersOf(3);
    const begun: number[] = [];
    for (const index of [1, 2]) peers[index]!.answer("t", () => (begun.push(index) === 1 ? never() : ""));
    const result = codeOf(peers[0].request("t", "", { retry }));
    await world.until(world.sleep(200));
    world.members[begun[0]!]!.crash();
    expect([await world.until(result), begun.length]).toEqual([outcome, runs]);
  });

  test("an error response is final, and the request is not retried on another responder", async () => {
    const { world, peers } = await peersOf(3);
    let runs = 0;
    for (const peer of peers.slice(1)) peer.answer("t", () => Promise.reject(new Error(`no tea ${++runs}`)));
    const error = await world.until(peers[0].request("t", "", { retry: true }).catch((error) => error));
    expect([error.code, error.message, runs]).toEqual(["failed", "no tea 1", 1]);
  });

  test.each(["timeout", "aborted", "closed"])("the responder's signal fires when the caller ends: %s", async (how) => {
    const { world, peers } = await peersOf(2);
    let question: Question | undefined;
    peers[1].answer("t", (one) => {
      question = one;
      return never();
    });
    const controller = new AbortController();
    const result = codeOf(peers[0].request("t", "", { timeoutMs: 1_000, signal: controller.signal }));
    await world.until(world.sleep(500));
    expect(question!.signal.aborted).toBe(false);
    if (how === "aborted") controller.abort();
    if (how === "closed") world.of(peers[0]).crash();
    expect(await world.until(result)).toBe(how);
    await world.until(world.sleep(5_000));
    expect(question!.signal.aborted).toBe(true);
  });

  test("an expired request is not started, and an expired answer is ignored", async () => {
    const { world, peers } = await peersOf(2, { latencyMs: [20, 20] });
    let runs = 0;
    peers[1].answer("t", () => ({ payload: `${++runs}`, expiresInMs: 5 }));
    expect([await world.until(codeOf(peers[0].request("t", "", { expiresInMs: 5 }))), runs]).toEqual(["expired", 0]);
    expect([await world.until(codeOf(peers[0].request("t"))), runs]).toEqual(["expired", 1]);
    expect((await world.until(peers[0].ask("t"))).missing).toMatchObject([{ reason: "timeout" }]);
  });

  test("responders are found again after both sides have declared each other dead", async () => {
    const { world, peers } = await peersOf(3);
    peers[1].answer("old", () => "");
    await world.until(peers[0].request("old"));
    world.network.partition([[peers[1].address]]);
    await world.run(60_000);
    expect(await world.until(codeOf(peers[0].request("old")))).toBe("no-responder");
    peers[1].work("new", () => "done");
    const job = peers[0].dispatch("new");
    world.network.heal();
    expect((await world.until(job)).text()).toBe("done");
    expect(await world.until(codeOf(peers[0].request("old")))).toBe("resolved");
  });
});

describe("streams", () => {
  async function streaming(count: number, fails = false, options = {}) {
    const { world, peers } = await peersOf(2, options);
    const made = { pieces: 0, isEnded: false };
    peers[1].answer("t", async function* () {
      try {
        while (made.pieces < count) yield `${made.pieces++},`;
        if (fails) throw new Error("broken");
      } finally {
        made.isEnded = true;
      }
    });
    return { world, caller: peers[0], responder: peers[1], made };
  }

  test.each([0, 1, 100])("%i chunks arrive in order, and request and ask concatenate them", async (count) => {
    const { world, caller, made } = await streaming(count);
    const pieces: string[] = [];
    const read = async () => {
      for await (const piece of caller.requestStream("t")) pieces.push(piece.text());
    };
    await world.until(read());
    expect(pieces).toEqual(Array.from({ length: count }, (_, i) => `${i},`));
    made.pieces = 0;
    expect((await world.until(caller.request("t"))).text()).toBe(pieces.join(""));
    made.pieces = 0;
    expect((await world.until(caller.ask("t"))).answers[0]!.text()).toBe(pieces.join(""));
  });

  test("a slow reader applies backpressure to the responder, and a break ends the generator", async () => {
    const { world, caller, made } = await streaming(1_000);
    const pieces = caller.requestStream("t");
    await world.until(pieces.next());
    await world.until(world.sleep(1_000));
    expect(made).toEqual({ pieces: 16, isEnded: false });
    await pieces.return();
    await world.until(world.sleep(100));
    expect(made).toEqual({ pieces: 16, isEnded: true });
  });

  test("a quick reader gets many chunks for each credit and each round trip", async () => {
    const { world, caller } = await streaming(3_000, false, { latencyMs: [50, 50] });
    const began = world.network.now;
    const answer = await world.until(caller.request("t"));
    expect(answer.text()).toBe(Array.from({ length: 3_000 }, (_, i) => `${i},`).join(""));
    expect(world.frames.filter(({ message }) => message.kind === "question").length).toBeLessThan(30);
    expect(world.network.now - began).toBeLessThan(2_000);
  });

  test("stream credit is counted in bytes, even when the chunks grow", async () => {
    const { world, peers } = await peersOf(2);
    let large = 0;
    peers[1].answer("t", async function* () {
      yield "head";
      for (; ; large++) yield new Uint8Array(1_000_000);
    });
    const pieces = peers[0].requestStream("t");
    for (let read = 0; read < 8; read++) {
      await world.until(pieces.next());
      await world.until(world.sleep(1_000));
      expect(large - read).toBeLessThanOrEqual(2);
    }
  });

  test("a reader that was declared dead gets no chunk twice", async () => {
    const { world, peers } = await peersOf(2);
    peers[1].answer("t", async function* () {
      // So slowly that the credit is still open when the unconfirmed pieces come again.
      for (let i = 0; ; i++) yield world.sleep(800).then(() => `${i}`);
    });
    const got: number[] = [];
    const read = async () => {
      for await (const piece of peers[0].requestStream("t", "", { timeoutMs: 60_000 })) got.push(Number(piece.text()));
    };
    const reading = codeOf(read());
    await world.until(world.sleep(1_000));
    const before = got.length;
    await pause(world, 0, 15_000);
    expect(await world.until(reading)).toBe("gone");
    expect(got.length).toBeGreaterThan(before);
    expect(got).toEqual([...got.keys()]);
  });

  test("a responder that was declared dead ends its stream when it is back", async () => {
    const { world, caller, responder, made } = await streaming(1_000);
    const pieces = caller.requestStream("t");
    await world.until(pieces.next());
    await world.until(world.sleep(100));
    world.of(responder).process.freeze();
    const read = async () => {
      for await (const _piece of pieces);
    };
    expect(await world.until(codeOf(read()))).toBe("gone");
    world.of(responder).process.thaw();
    await world.until(world.sleep(10_000));
    expect(made.isEnded).toBe(true);
  });

  test.each(["failed", "gone"])("a stream that breaks off ends with an error: %s", async (code) => {
    const { world, caller, responder, made } = await streaming(code === "failed" ? 3 : 1_000, true);
    let count = 0;
    const read = async () => {
      for await (const _piece of caller.requestStream("t")) if (++count === 20) world.of(responder).crash();
    };
    expect(await world.until(codeOf(read()))).toBe(code);
    expect(code === "failed" ? count === 3 : count >= 20 && count <= made.pieces).toBe(true);
  });
});

describe("drain", () => {
  test("a draining peer gets a message from its neighbors if the publisher can't reach it", async () => {
    const { world, peers } = await peersOf(8);
    const heard: string[] = [];
    const leaver = world.strangerTo(peers[0]);
    leaver.listen("t", (message) => void heard.push(message.text()));
    await world.until(peers[0].publish("t", "first"));
    await world.run(5_000);
    world.separate(peers[0], leaver);
    await world.until(peers[0].publish("t", "last"));
    await world.run(100);
    expect(heard).toEqual(["first"]);
    await leaver.drain();
    expect(heard).toEqual(["first", "last"]);
  });

  test("it finishes running work, accepts no new work, and closes the peer", async () => {
    const { world, peers } = await peersOf(3, { isSettlingByItself: false });
    const [caller, leaver, other] = peers;
    const gate = Promise.withResolvers();
    leaver.answer("t", () => gate.promise.then(() => leaver.request("helper")));
    leaver.answer("helper", () => "helped");
    leaver.listen("news", () => gate.promise);
    const first = caller.request("t");
    await world.until(caller.publish("news", ""));
    await world.until(world.sleep(100));
    other.answer("t", () => "other");
    const drained = leaver.drain();
    const later = Array.from({ length: 20 }, () => caller.request("t"));
    expect((await world.until(Promise.all(later))).map((answer) => answer.text())).toEqual(later.map(() => "other"));
    await world.run(10_000);
    expect([leaver.isDraining, await stateOf(drained)]).toEqual([true, "pending"]);
    gate.resolve();
    expect((await world.until(first)).text()).toBe("helped");
    await world.until(drained);
    expect(await codeOf(leaver.publish("t", ""))).toBe("closed");
  });

  test("it does not wait for a confirmation when all others have left", async () => {
    const { world, peers } = await peersOf(2, { isSettlingByItself: false });
    const left = peers[1].close();
    void peers[0].enqueue("t", "").then(({ sent }) => sent.catch(() => {}));
    const start = world.network.now;
    await world.until(Promise.all([left, peers[0].drain()]));
    expect(world.network.now - start).toBeLessThan(100);
  });

  test("at its timeout it closes the peer, aborts the handlers, and reports unfinished work", async () => {
    const { world, peers } = await peersOf(2, { isSettlingByItself: false });
    let signal: AbortSignal | undefined;
    peers[1].answer("t", (question) => {
      signal = question.signal;
      return never();
    });
    const result = codeOf(peers[0].request("t"));
    await world.until(world.sleep(100));
    expect(await world.until(codeOf(peers[1].drain({ timeoutMs: 1_000 })))).toBe("timeout");
    expect([signal!.aborted, await world.until(result)]).toEqual([true, "gone"]);
  });
});

test("a call with an invalid option is not counted in the topic statistics", async () => {
  const { peers } = await peersOf(2);
  for (const options of [{ timeoutMs: -1 }, { retry: "yes" }]) {
    expect(await codeOf(peers[0].request("t", "", options as never))).toBe("bad-option");
  }
  expect(peers[0].ownTopics()).toEqual([]);
});

test("requests are counted by topic, even if the topic begins with hearsay/", async () => {
  const { world, peers } = await peersOf(2);
  await world.until(Promise.all([peers[0].ask("hearsay/mine"), peers[0].findPeers({ answers: "t" })]));
  expect(peers[0].ownTopics()).toMatchObject([{ topic: "hearsay/mine", requested: 1 }]);
});
