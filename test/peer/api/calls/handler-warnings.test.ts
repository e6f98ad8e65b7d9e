/** The warnings about errors and results of handlers that nothing else would show. */
import { Readable } from "node:stream";
import { inspect } from "node:util";
import { describe, expect, test, vi } from "vitest";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { AnswerError, createPeer, createTestNetwork, json } from "../../../../src/index.ts";
import { hooksOf } from "../../../durable/queue/support/world.ts";
import { closedAtEnd } from "../../../support/cleanup.ts";

async function scene() {
  const network = closedAtEnd(await createTestNetwork({ peers: 2 }));
  const [caller, server] = network.peers;
  const warnings: string[] = [];
  vi.spyOn(hooksOf(server).handlerWarnings, "print").mockImplementation((message) => void warnings.push(message));
  const settle = (call: Promise<unknown>) => network.until(call.catch(({ code }) => code));
  return { network, caller, server, warnings, settle };
}

async function* chunks(...values: unknown[]) {
  yield* values;
}

describe("peer.work", () => {
  test("a worker that throws warns without the payload, once a minute, even if a retry succeeds", async () => {
    const { network, caller, server, warnings, settle } = await scene();
    server.work("mail", (job) => {
      if (job.attempt < 3) throw new Error(`no mailbox for ${job.text()}`);
    });
    await settle(caller.dispatch("mail", "ann@example.com"));
    expect(warnings).toEqual([expect.stringMatching(/"mail" has failed: no mailbox for \[payload\].*handler-error/)]);
    await network.advance(60_000);
    await settle(caller.dispatch("mail", "ann@example.com"));
    expect(warnings.slice(1)).toEqual([expect.stringContaining("(1 more since")]);
  });

  test("an AnswerError, and an error that has a listener, do not warn", async () => {
    const { caller, server, warnings, settle } = await scene();
    server.work("refused", () => Promise.reject(new AnswerError("no")));
    server.work("mail", () => Promise.reject(new Error("bug")));
    expect(await settle(caller.dispatch("refused"))).toBe("failed");
    server.on("handler-error", () => {});
    expect(await settle(caller.dispatch("mail"))).toBe("failed");
    expect(warnings).toEqual([]);
  });

  test.each([
    ["an object", () => ({ width: 3 })],
    ["a number", () => 7],
    ["a stream", () => chunks("a")],
  ])(
    "%s as a result warns once, and the job succeeds without an event, but reading its answer throws",
    async (what, handler) => {
      const { network, caller, server, warnings } = await scene();
      const listener = vi.fn();
      server.on("handler-error", listener);
      server.work("resize", handler);
      for (let count = 0; count < 2; count++) {
        const answer = await network.until(caller.dispatch("resize"));
        for (const read of [() => answer.text(), () => answer.json(), () => answer.payload])
          expect(read).toThrow(
            expect.objectContaining({ code: "bad-payload", message: expect.stringContaining("is done") }),
          );
        expect(JSON.parse(JSON.stringify(answer)).peer.id).toBe(server.id);
        expect(inspect(answer)).toContain(server.id);
        await network.advance(60_000);
      }
      expect(warnings).toEqual([expect.stringMatching(new RegExp(`"resize".*no result.*can't be ${what}`))]);
      expect(listener).not.toHaveBeenCalled();
    },
  );

  test("a worker that returns nothing gives an empty answer", async () => {
    const { network, caller, server, warnings } = await scene();
    server.work("resize", () => {});
    expect((await network.until(caller.dispatch("resize"))).text()).toBe("");
    expect(warnings).toEqual([]);
  });

  test("a logger gets a failure once", async () => {
    const lines: string[] = [];
    const note = (line: string) => void lines.push(line);
    const logger = { debug() {}, info() {}, warn: note, error: note };
    const peer = closedAtEnd(await createPeer({ logger, listen: { host: "127.0.0.1" } }));
    peer.work("mail", () => Promise.reject(new Error("a bug")));
    await expect(peer.dispatch("mail", "", { attempts: 1 })).rejects.toThrow("a bug");
    await expect.poll(() => lines.filter((line) => line.includes("a bug"))).toHaveLength(1);
    expect(lines.join()).not.toContain("To see every failure");
  });
});

describe("responders", () => {
  test.each([
    ["an object", () => ({ price: 3 }), "can't be an object"],
    ["too many bytes", () => new Uint8Array(2_000_000), "the limit is"],
    ["a stream of objects", () => chunks("a", { price: 3 }), "can't be an object"],
    ["bad headers", () => ({ payload: "", headers: { size: 3 } }), "must be a string"],
  ])("%s as an answer warns, for request and for ask", async (_what, handler, reason) => {
    const { caller, server, warnings, settle } = await scene();
    server.answer("price/*", handler);
    expect(await settle(caller.request("price/tea"))).toBe("failed");
    expect((await settle(caller.ask("price/jam"))).missing).toMatchObject([{ reason: "failed" }]);
    expect(warnings).toEqual([expect.stringContaining(reason), expect.stringContaining(reason)]);
  });

  test("a stream that is too long for ask warns", async () => {
    const { caller, server, warnings, settle } = await scene();
    server.answer("file", () => chunks(new Uint8Array(600_000), new Uint8Array(600_000)));
    await settle(caller.ask("file"));
    expect(warnings).toEqual([expect.stringContaining("use request")]);
  });

  test("a thrown error, which the caller gets, does not warn", async () => {
    const { caller, server, warnings, settle } = await scene();
    server.answer("price", () => Promise.reject(new Error("bug")));
    expect(await settle(caller.request("price"))).toBe("failed");
    expect(warnings).toEqual([]);
  });
});

describe("queues", () => {
  async function warningsOf(value: unknown, listener = () => {}) {
    const { network, server, warnings } = await scene();
    const queue = await network.until(openQueue(server, "mail", { store: true, copies: 1 }));
    await network.until(Promise.all([queue.listen(listener), queue.configure({ keepCompleted: { count: 9 } })]));
    queue.work(() => value);
    await network.until(Promise.all([queue.add("ann"), queue.add("bob")]));
    await network.advance(1_000);
    expect((await network.until(queue.status())).totals).toMatchObject({ completed: 2, retried: 0 });
    return warnings;
  }

  test.each([
    ["a BigInt", 1n, "without its result"],
    ["a huge string", "x".repeat(2_000_000), "without its result"],
    ["a Map", new Map([[1, 2]]), "hold the Map"],
    ["a nested Set", { tags: [new Set([1])] }, "hold the Set"],
    ["a stream", Readable.from([]), "its result"],
    ["a generator", chunks(), "hold the stream"],
  ])("%s as a result warns, and the job completes", async (_what, value, text) => {
    expect(await warningsOf(value)).toEqual([expect.stringContaining(text)]);
  });

  test.each([[{ empty: {}, none: [], at: new Date(0) }], ["{}"], [json({})], [null]])(
    "a result that JSON holds does not warn (%#)",
    async (value) => expect(await warningsOf(value)).toEqual([]),
  );

  test("a listener that throws warns", async () => {
    const warnings = await warningsOf(undefined, () => Promise.reject(new Error("bug")));
    expect(warnings).toEqual([expect.stringContaining('a listener of the queue "mail"')]);
  });
});
