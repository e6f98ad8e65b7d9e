/** Handlers that fail, and the streams that they return. */
import { PassThrough } from "node:stream";
import { describe, expect, test } from "vitest";
import { AnswerError } from "../../../../src/peer/api/errors.ts";
import type { HandlerErrorEvent } from "../../../../src/peer/api/events/call-events.ts";
import { codeOf, peersOf } from "./scene.ts";

async function twoPeers(options: Parameters<typeof peersOf>[1] = {}) {
  const { world, peers } = await peersOf(2, options);
  const events: HandlerErrorEvent[] = [];
  peers[1].on("handler-error", (event) => events.push(event));
  return { world, caller: peers[0], server: peers[1], events };
}

describe("errors", () => {
  test("a handler's exception causes a local event, unless the handler was aborted by its signal", async () => {
    const { world, caller, server, events } = await twoPeers();
    const bug = new TypeError("x is undefined");
    server.answer("price/*", () => Promise.reject(bug));
    server.work("mail", () => Promise.reject(bug));
    server.answer(
      "slow",
      ({ signal }) => new Promise((_, fail) => signal.addEventListener("abort", () => fail(signal.reason))),
    );
    const error = await world.until(caller.request("price/tea").catch((error) => error));
    expect([error.code, error.detail]).toEqual(["failed", undefined]);
    await world.until(codeOf(caller.dispatch("mail", "", { attempts: 1 })));
    await world.until(codeOf(caller.request("slow", "", { timeoutMs: 100 })));
    await world.run(100);
    expect(events).toMatchObject([
      { kind: "answer", topic: "price/tea", origin: caller.id, error: bug },
      { kind: "work", topic: "mail", error: bug },
    ]);
  });

  test("the code and data of an AnswerError reach every kind of caller, with no event and no second attempt", async () => {
    const { world, caller, server, events } = await twoPeers();
    let runs = 0;
    const refuse = () => {
      runs++;
      throw new AnswerError("unknown-item", "no thé", { item: "thé" });
    };
    server.answer("t", refuse);
    server.work("t", refuse);
    server.answer("rows", async function* () {
      yield "row";
      refuse();
    });
    const calls = [caller.request("t"), caller.dispatch("t"), caller.request("rows")];
    const errors = await world.until(Promise.all(calls.map((call) => call.catch((error) => error))));
    const wanted = { message: "no thé", detail: { code: "unknown-item", data: { item: "thé" } } };
    for (const error of errors) expect(error).toMatchObject({ code: "failed", ...wanted });
    expect((await world.until(caller.ask("t"))).missing).toMatchObject([{ reason: "failed", ...wanted }]);
    expect([runs, events]).toEqual([4, []]);
  });

  test("an AnswerError refuses values that can't be sent", () => {
    expect(() => new AnswerError(404 as never)).toThrow(/code must be a string/);
    expect(() => new AnswerError("big", "", 1n)).toThrow(/can't be serialized as JSON/);
    expect(() => new AnswerError("big", "", "é".repeat(2_000))).toThrow(/the limit is 8192/);
  });

  test("the stack of an error names the function that has awaited the call", async () => {
    const { world, caller, server } = await twoPeers();
    server.answer("rows", async function* () {
      yield "row";
      throw new Error("broken");
    });
    async function checkout(call: () => Promise<unknown>) {
      await call();
    }
    const stackOf = async (call: () => Promise<unknown>) => (await world.until(checkout(call).catch((e) => e))).stack;
    expect(await stackOf(() => caller.request("t"))).toContain("checkout");
    expect(await stackOf(() => caller.request("rows"))).toContain("checkout");
    expect(await stackOf(() => caller.dispatch("t", "", { timeoutMs: 100 }))).toContain("checkout");
    await world.until(server.close());
    await world.run(1_000);
    expect(await stackOf(() => caller.send(server.id, "t", ""))).toContain("checkout");
    expect(await stackOf(() => caller.publish("t", ""))).toContain("checkout");
  });

  test.each([
    ["an Error", () => new Error("no database"), 1, 20],
    ["an AnswerError", () => new AnswerError("unknown-item"), 150, 300],
  ])("load balancing adapts when a replica throws %s, and when it recovers", async (_name, errorOf, least, most) => {
    const { world, peers } = await peersOf(3);
    let isBroken = true;
    peers[1].answer("price/*", () => (isBroken ? Promise.reject(errorOf()) : world.sleep(50)));
    peers[2].answer("price/*", () => world.sleep(50));
    const load = async (count: number, pauseMs: number) => {
      const answers: Promise<string | undefined>[] = [];
      for (let i = 0; i < count; i++) {
        answers.push(
          peers[0].request(`price/${i}`).then(
            ({ peer }) => peer.id,
            () => "failed",
          ),
        );
        await world.until(world.sleep(pauseMs));
      }
      return world.until(Promise.all(answers));
    };
    await world.until(peers[0].ask("links"));
    const failed = (await load(300, 10)).filter((one) => one === "failed").length;
    expect(failed).toBeGreaterThanOrEqual(least);
    expect(failed).toBeLessThanOrEqual(most);
    isBroken = false;
    await world.run(8_000);
    expect((await load(60, 20)).filter((one) => one === peers[1].id).length).toBeGreaterThan(20);
  });
});

describe("returned streams", () => {
  test.each(["request", "dispatch"] as const)("a stream returned after %s times out is destroyed", async (call) => {
    const { world, caller, server, events } = await twoPeers();
    // As a file that is missing: the error comes although the stream was destroyed.
    const stream = new PassThrough({ destroy: (_error, done) => done(new Error("no such file")) });
    server[call === "request" ? "answer" : "work"]("t", (() => world.sleep(300).then(() => stream)) as never);
    expect(await world.until(codeOf(caller[call]("t", "", { timeoutMs: 100 })))).toBe("timeout");
    await world.run(500);
    expect([stream.destroyed, events.map(({ error }) => `${error}`)]).toEqual([true, ["Error: no such file"]]);
  });

  test.each(["break", "ask"])("an idle Node.js or web stream is ended after %s", async (how) => {
    const { world, caller, server, events } = await twoPeers();
    const node = new PassThrough();
    node.write("line");
    let isCancelled = false;
    const cancel = () => {
      isCancelled = true;
    };
    server.answer("node", () => node);
    server.answer("web", () => new ReadableStream({ start: (control) => control.enqueue("line"), cancel }));
    for (const topic of ["node", "web"]) {
      const read = async () => {
        for await (const _ of caller.requestStream(topic)) break;
      };
      await world.until<unknown>(how === "ask" ? caller.ask(topic, "", { timeoutMs: 200 }) : read());
    }
    await world.run(200);
    expect([node.destroyed, isCancelled, events]).toEqual([true, true, []]);
  });

  test.each([
    ["has expired in flight", "expired"],
    ["can't be delivered", "failed"],
  ])("a stream is ended if its first piece %s", async (_how, code) => {
    const { world, caller, server } = await twoPeers({ latencyMs: [5, 5] });
    let isEnded = false;
    server.answer("t", async function* () {
      try {
        for (;;) yield { payload: "tick", expiresInMs: 1 };
      } finally {
        isEnded = true;
      }
    });
    // The caller drops what is meant for an earlier process.
    world.alter = (frame) =>
      code === "failed" && frame.type === "direct" && frame.kind === "answer" ? { ...frame, toEpoch: 1 } : frame;
    expect(await world.until(codeOf(caller.request("t", "", { timeoutMs: 110_000 })))).toBe(code);
    await world.run(200);
    expect([isEnded, server.ownTopics()[0]!.running]).toEqual([true, 0]);
  });

  test("drainSignal lets an endless stream end gracefully", async () => {
    const { world, caller, server } = await twoPeers({ isSettlingByItself: false });
    server.answer("t", async function* ({ drainSignal }) {
      yield "first ";
      await new Promise((resolve) => drainSignal.addEventListener("abort", resolve));
      yield "last";
    });
    const answer = caller.request("t");
    await world.run(500);
    await world.until(server.drain());
    expect((await world.until(answer)).text()).toBe("first last");
  });

  test("one stream continues and another can be cancelled while requests fill the outbox", async () => {
    const { world, caller, server } = await twoPeers();
    let open = 0;
    server.answer("t", () => "");
    server.answer("rows", async function* () {
      open++;
      try {
        for (;;) yield "row";
      } finally {
        open--;
      }
    });
    const [kept, dropped] = [caller.requestStream("rows"), caller.requestStream("rows")];
    await world.until(Promise.all([kept.next(), dropped.next()]));
    await world.run(100);
    const burst = Array.from({ length: 17 }, () => codeOf(caller.request("t", new Uint8Array(1_048_576))));
    await dropped.return();
    for (let i = 0; i < 40; i++) expect((await world.until(kept.next())).done).toBe(false);
    expect(await world.until(Promise.all(burst))).toContain("busy");
    await world.run(1_000);
    expect(open).toBe(1);
  });

  test("two dozen streams with maximum-size chunks get backpressure, and none fails", async () => {
    const { world, caller, server } = await twoPeers();
    const piece = new Uint8Array(1_048_576);
    server.answer("file", async function* () {
      yield* [piece, piece, piece];
    });
    const downloads = Array.from({ length: 24 }, () => caller.request("file").then(({ payload }) => payload.length));
    expect(await world.until(Promise.all(downloads))).toEqual(Array(24).fill(3 * piece.length));
  });

  test("large chunks are produced only as fast as the link sends them", async () => {
    const { world, caller, server } = await twoPeers({ bandwidth: { linkBytesPerS: 10_000_000 } });
    const counts = { made: 0, read: 0, aheadMax: 0 };
    server.answer("file", async function* () {
      for (let i = 0; i < 8; i++) {
        counts.aheadMax = Math.max(counts.aheadMax, ++counts.made - counts.read);
        yield new Uint8Array(800_000);
      }
    });
    const download = async () => {
      for await (const _ of caller.requestStream("file")) counts.read++;
    };
    await world.until(Promise.all([download(), download(), download()]));
    // One in each stream, and one under way.
    expect(counts).toEqual({ made: 24, read: 24, aheadMax: 4 });
  });
});
