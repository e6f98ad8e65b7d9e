/** Handlers run in slices. The clock is the test's own: only handlers move it. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import type { SubscribeOptions } from "../../../../src/peer/api/subscribe/subscription.ts";
import type { PeerId } from "../../../../src/protocol/core/model/identity.ts";
import { linkedPeers } from "../../../support/api/loopback.ts";
import { envelopeOf, envelopes, id, scene, settled } from "../../../support/api/stand-in-core.ts";

function slicedScene() {
  const all = scene();
  const loop = { ms: 0, turnedAt: 0, longestMs: 0, turns: 0, handled: 0 };
  Object.assign(all.runner, {
    monotonicMs: () => loop.ms,
    async nextTurn() {
      await nextTurn();
      loop.turnedAt = loop.ms;
      loop.turns++;
    },
    async settle(isSettled: () => boolean) {
      while (!isSettled()) await nextTurn();
      return 0;
    },
  });
  const compute = (ms = 40): void => {
    loop.ms += ms;
    loop.handled++;
    loop.longestMs = Math.max(loop.longestMs, loop.ms - loop.turnedAt);
  };
  const handled = async (count: number) => {
    for (let turn = 0; loop.handled < count && turn < 10_000; turn++) await nextTurn();
    expect(loop.handled).toBe(count);
  };
  return { ...all, loop, compute, handled };
}

test.each([
  [2_000, 0, [2_000, 2_000, 2_000]],
  [40, 0, []],
  [200, 1_000, []],
])(
  "handlers of %i ms, with %i ms of other work in a turn, wait for these read breaks: %j",
  async (ms, otherMs, all) => {
    const { peer, runner, hear, loop, compute, handled } = slicedScene();
    const [breaks, turn] = [[], runner.nextTurn];
    runner.nextTurn = async () => {
      await turn();
      loop.ms += otherMs;
    };
    runner.readBreak = async (blockedMs) => {
      const before = loop.handled;
      for (let i = 0; i < 3; i++) await nextTurn();
      breaks.push(loop.handled === before && blockedMs);
    };
    peer.listen("news", () => compute(ms));
    hear(...envelopes(1, 4));
    await handled(4);
    expect(breaks).toEqual(all);
  },
);

test("the time for which a loop awaits I/O causes no read break", async () => {
  const { peer, runner, hear, loop, compute, handled } = slicedScene();
  const breaks = [];
  runner.readBreak = async (blockedMs) => void breaks.push(blockedMs);
  void (async () => {
    for await (const _message of peer.subscribe("news")) {
      await nextTurn();
      await nextTurn();
      loop.ms += 20_000;
      compute(0);
      await undefined;
    }
  })();
  for (const seq of [1, 2, 3]) {
    hear(...envelopes(seq, seq));
    await handled(seq);
    for (let i = 0; i < 5; i++) await nextTurn();
  }
  expect(breaks).toEqual([]);
});

const gap = { type: "gap", origin: id, epoch: 1, first: 1, last: 1, count: 1 } as const;

const readers: Record<string, (peer: Peer, handle: (seq: number) => void) => unknown> = {
  "a listener": (peer, handle) => peer.listen("news", ({ seq }) => handle(seq)),
  "a listener that computes after an await": (peer, handle) =>
    peer.listen("news", async ({ seq }) => {
      await undefined;
      handle(seq);
    }),
  async "a subscriber"(peer, handle) {
    for await (const { seq } of peer.subscribe("news")) handle(seq);
  },
};

for (const [name, read] of Object.entries(readers)) {
  test.each(["in one input", "in many inputs of one turn"])(`${name} gets a burst %s in slices`, async (how) => {
    const { peer, hear, loop, compute, handled } = slicedScene();
    const seen: number[] = [];
    read(peer, (seq) => compute(seen.push(seq) && 40));
    for (const envelope of envelopes(1, 100)) {
      hear(envelope);
      if (how !== "in one input") await settled();
    }
    await handled(100);
    expect(seen).toEqual(envelopes(1, 100).map(({ seq }) => seq));
    expect(loop.longestMs).toBeLessThanOrEqual(80);
  });

  test(`${name} that takes longer than a slice gets one message per turn, from the first one on`, async () => {
    const { peer, hear, loop, compute, handled } = slicedScene();
    read(peer, () => compute(2_000));
    hear(...envelopes(1, 3));
    await handled(3);
    expect(loop.longestMs).toBe(2_000);
  });

  test(`${name} gets a single message without a turn of the event loop, and causes none`, async () => {
    const { peer, hear, loop, compute } = slicedScene();
    read(peer, () => compute(0.01));
    for (const envelope of envelopes(1, 10)) {
      loop.ms += 1_000;
      hear(envelope);
      await settled();
      expect(loop.handled).toBe(envelope.seq);
      await nextTurn();
    }
    expect(loop.turns).toBe(0);
  });

  test(`one message is delivered to 100 readers in time slices: ${name}`, async () => {
    const { peer, hear, loop, compute, handled } = slicedScene();
    for (let i = 0; i < 100; i++) read(peer, () => compute());
    hear(envelopeOf(1));
    await handled(100);
    expect(loop.longestMs).toBeLessThanOrEqual(80);
  });
}

test("events come in slices, after earlier messages, and close waits for both", async () => {
  const { peer, hear, tell, loop, compute } = slicedScene();
  const seen: string[] = [];
  peer.listen("news", () => compute(seen.push(`message ${peer.isAlone}`) && 40));
  for (let i = 0; i < 20; i++) peer.on("gap", () => compute(seen.push("event") && 40));
  hear(...envelopes(1, 20));
  tell(gap);
  await nextTurn();
  await peer.close();
  expect(seen).toEqual([...Array(20).fill("message false"), ...Array(20).fill("event")]);
  expect(loop.longestMs).toBeLessThanOrEqual(80);
});

test("the backlog of listeners is bounded, and loses nothing", async () => {
  const { peer, hear, loop, compute, handled } = slicedScene();
  peer.listen("news", () => compute());
  hear(...envelopes(1, 80, { payload: new Uint8Array(2 ** 20) }));
  await settled();
  expect(80 - loop.handled).toBe(64);
  await handled(80);
});

test("a pause does not overflow a subscriber that keeps up with each input", async () => {
  const { peer, hear, compute, handled } = slicedScene();
  const subscription = peer.subscribe("news", { bufferMax: 10 });
  void (async () => {
    for await (const _message of subscription) compute();
  })();
  for (let input = 0; input < 20; input++) {
    hear(...envelopes(input * 9 + 1, input * 9 + 9));
    await settled();
  }
  await handled(180);
  expect(subscription.dropped).toBe(0);
});

describe("a loop that reads prices while a listener processes a backlog of rows", () => {
  const ticker = "fedcba9876543210fedcba9876543210" as PeerId;
  const range = (count: number): number[] => Array.from({ length: count }, (_, index) => index + 1);

  function following(options: SubscribeOptions, onPrice: () => unknown = () => {}) {
    const all = slicedScene();
    const prices: number[] = [];
    const rowsBefore: number[] = [];
    let rows = 0;
    all.peer.listen("rows", (row) => all.compute(++rows && Number(row.text())));
    const subscription = all.peer.subscribe("price", options);
    void (async () => {
      for await (const { seq } of subscription) {
        prices.push(seq);
        rowsBefore.push(rows);
        await onPrice();
      }
    })();
    const hearRows = (count: number, eachMs = 5): void =>
      all.hear(...envelopes(1, count, { topic: "rows", payload: Buffer.from(`${eachMs}`) }));
    const hearPrice = (seq: number, origin: PeerId): void => all.hear(envelopeOf(seq, { topic: "price", origin }));
    const turns = async (count: number): Promise<void> => {
      for (let turn = 0; turn < count; turn++) await nextTurn();
    };
    /** One price in every fourth turn. */
    const tick = async (count: number, origin: PeerId): Promise<void> => {
      for (const seq of range(count)) {
        await turns(4);
        hearPrice(seq, origin);
      }
    };
    return { ...all, subscription, prices, rowsBefore, hearRows, hearPrice, turns, tick };
  }

  const everyLimit = (["error", "drop-oldest", "drop-newest"] as const).flatMap((overflow) =>
    [{ bufferMax: 1 }, { bufferMax: 5 }, { bufferMaxBytes: 1 }].map((limit) => ({ overflow, ...limit })),
  );

  describe.each(everyLimit)("with %o", (options) => {
    test.each([
      ["the same", id],
      ["another", ticker],
    ])("loses no price of %s sender, also if it awaits I/O", async (_which, origin) => {
      for (const onPrice of [undefined, () => nextTurn()]) {
        const { subscription, prices, hearRows, tick, turns } = following(options, onPrice);
        hearRows(300);
        await tick(60, origin);
        await turns(200);
        expect([prices, subscription.dropped]).toEqual([range(60), 0]);
      }
    });

    test("loses none of the prices that have piled up in the socket during one long call", async () => {
      const { subscription, prices, hearRows, hearPrice, turns } = following(options);
      hearRows(1, 1_200);
      await turns(2);
      for (const seq of range(12)) hearPrice(seq, ticker);
      await turns(5);
      expect([prices, subscription.dropped]).toEqual([range(12), 0]);
    });
  });

  test.each(["error", "drop-newest"] as const)(
    "with %s catches up if long calls slow its I/O down",
    async (overflow) => {
      const { prices, hearRows, hearPrice, turns } = following({ overflow, bufferMax: 1 }, () => nextTurn());
      for (let call = 0; call < 5; call++) {
        hearRows(1, 300);
        await turns(1);
        for (const seq of range(6)) hearPrice(6 * call + seq, ticker);
      }
      await turns(100);
      expect(prices).toEqual(range(30));
    },
  );

  test("loses no price that arrives between two quick calls of a listener", async () => {
    const { peer, hear, prices, hearPrice, turns } = following({ overflow: "drop-oldest", bufferMax: 1 });
    peer.listen("news", ({ seq }) => hearPrice(seq, ticker));
    hear(...envelopes(1, 10));
    await turns(5);
    expect(prices).toEqual(range(10));
  });

  test("overflows if it has stopped reading", async () => {
    const { subscription, hearRows, tick } = following(
      { bufferMax: 1, overflow: "drop-newest" },
      () => new Promise(() => {}),
    );
    hearRows(300);
    await tick(5, ticker);
    expect(subscription.dropped).toBeGreaterThanOrEqual(2);
  });

  test.each(["drop-oldest", "drop-newest"] as const)("with %s is not delayed by another sender", async (overflow) => {
    const { prices, rowsBefore, hearRows, hearPrice, tick, turns } = following({ overflow });
    hearRows(300);
    hearPrice(100, id);
    hearPrice(0, ticker);
    await tick(20, ticker);
    await turns(200);
    expect(prices).toEqual([0, ...range(20), 100]);
    expect(rowsBefore[0]).toBeLessThan(10);
    expect(rowsBefore.at(-1)).toBe(300);
  });

  test.each([
    ["error", 300],
    ["drop-oldest", 2],
  ] as const)("with %s waits for %i earlier rows from another sender", async (overflow, count) => {
    const { rowsBefore, hearRows, hearPrice, turns } = following({ overflow });
    hearRows(count);
    hearPrice(1, ticker);
    await turns(200);
    expect(rowsBefore).toEqual([count]);
  });

  test.each(["computes", "awaits I/O"])("skips to the newest price if it %s for too long", async (how) => {
    const all = following({ overflow: "drop-oldest", bufferMax: 1 }, () =>
      how === "computes" ? all.compute(50) : all.turns(3),
    );
    all.hearRows(2_000);
    let mostBuffered = 0;
    for (const seq of range(600)) {
      all.hearPrice(seq, ticker);
      if (seq % 3 === 0) await nextTurn();
      mostBuffered = Math.max(mostBuffered, all.subscription.buffered);
    }
    expect(mostBuffered).toBeLessThan(20);
    await all.peer.close();
  });

  test("skips the prices that piled up behind its sender's rows, once its I/O turns out to be slow", async () => {
    const all = following({ overflow: "drop-oldest", bufferMax: 1 }, async () => {
      await all.turns(3);
      all.loop.ms += 200;
    });
    all.hearRows(300);
    await all.turns(2);
    for (const seq of range(50)) all.hearPrice(seq, id);
    await all.turns(300);
    expect([all.prices, all.subscription.dropped]).toEqual([[1, 49, 50], 47]);
  });

  test("is not held up by the backlog of another loop that drops messages", async () => {
    const { peer, hear, compute, loop, prices, tick, turns } = following({ overflow: "drop-oldest", bufferMax: 1 });
    void (async () => {
      for await (const _message of peer.subscribe("news", { overflow: "drop-oldest" })) compute();
    })();
    hear(...envelopes(1, 200));
    await tick(10, ticker);
    await turns(5);
    expect(prices).toEqual(range(10));
    expect(loop.handled).toBeLessThan(200);
  });
});

test.each(["closed", "aborted"])("a paused subscription that is %s ends as any other", async (how) => {
  const { peer, hear, loop, compute } = slicedScene();
  const stop = new AbortController();
  const reading = (async () => {
    for await (const _message of peer.subscribe("news", { signal: stop.signal })) compute();
  })().catch(({ code }) => code);
  hear(...envelopes(1, 10));
  await settled();
  const before = loop.handled;
  if (how === "closed") void peer.close();
  else stop.abort();
  expect([await reading, loop.handled]).toEqual(how === "closed" ? [undefined, 10] : ["aborted", before]);
  expect(before).toBeLessThan(10);
});

test("a membership change reads the member list once, and notifies all followers in slices", async () => {
  const { peer, core, tell, loop, compute, handled } = slicedScene();
  const state = { id, status: "alive", dialect: "native", tags: {} } as never;
  for (let i = 0; i < 100; i++) peer.follow(`key ${i}`, (owner) => owner && compute());
  core.peerStates = [state];
  tell({ type: "join", peer: state });
  await handled(100);
  expect(loop.longestMs).toBeLessThanOrEqual(80);
  const reads = vi.spyOn(core, "peers");
  tell({ type: "update", peer: state } as never, { type: "update", peer: state } as never);
  await nextTurn();
  await nextTurn();
  expect(reads).toHaveBeenCalledTimes(1);
});

/** Makes the clock of real peers jump, and counts the turns of the event loop. */
function jumpingClock() {
  // Real time must not count: on a busy host a turn can be so slow that the next slice is longer, as it should be.
  const startMs = performance.now();
  const loop = { aheadMs: 0, sinceTurn: 0, mostInOneTurn: 0 };
  const spy = vi.spyOn(performance, "now").mockImplementation(() => startMs + loop.aheadMs);
  onTestFinished(() => spy.mockRestore());
  return {
    loop,
    compute(): void {
      loop.aheadMs += 0.5;
      if (loop.sinceTurn++ === 0) setImmediate(() => Object.assign(loop, { sinceTurn: 0 }));
      loop.mostInOneTurn = Math.max(loop.mostInOneTurn, loop.sinceTurn);
    },
  };
}

test("a loop that awaits enqueue or send yields to the event loop after its receiver has left", async () => {
  const [source, reader] = (await linkedPeers(2)) as [Peer, Peer];
  await Promise.all([source.once("leave"), reader.close()]);
  const { loop, compute } = jumpingClock();
  const counts: number[] = [];
  source.on("unsent", ({ count }) => counts.push(count));
  for (let row = 0; row < 400; row++, compute()) await source.enqueue("rows", "x", { to: reader.id });
  for (let row = 0; row < 400; row++, compute()) await source.send(reader.id, "rows", "x").catch(() => {});
  expect(loop.mostInOneTurn).toBeLessThan(100);
  expect(counts.reduce((sum, count) => sum + count)).toBe(400);
  expect(counts.length).toBeLessThanOrEqual(200);
});

test("a loop that awaits enqueue for all peers yields to the event loop, even after the last one has left", async () => {
  const [source, reader] = (await linkedPeers(2)) as [Peer, Peer];
  const { loop, compute } = jumpingClock();
  for (let row = 0; row < 400; row++, compute()) await source.enqueue("rows", "x");
  await source.publish("rows", "last");
  await Promise.all([source.once("leave"), reader.close()]);
  for (let row = 0; row < 400; row++, compute()) await source.enqueue("rows", "x");
  expect(loop.mostInOneTurn).toBeLessThan(100);
});

test("when publish resolves, the peer's own listeners have had the message", async () => {
  const [peer] = (await linkedPeers(1)) as [Peer];
  const { compute } = jumpingClock();
  let calls = 0;
  for (let i = 0; i < 100; i++) peer.listen("news", () => compute(calls++));
  await peer.publish("news", "x", { allowAlone: true });
  expect(calls).toBe(100);
});

test("the changes of a map come in slices", async () => {
  const [peer] = (await linkedPeers(1)) as [Peer];
  const map = peer.latest("settings");
  const changes = map.changes();
  for (let i = 0; i < 400; i++) map.set(`key ${i}`, "x");
  const { loop, compute } = jumpingClock();
  for (let i = 0; i < 400; i++, compute()) await changes.next();
  expect(loop.mostInOneTurn).toBeLessThan(100);
});

test.each(Object.entries(readers))("%s that is quick handles all of a turn's input in that turn", async (_, read) => {
  const { peer, hear, loop, compute } = slicedScene();
  read(peer, () => compute(0.01));
  hear(...envelopes(1, 3_000));
  await nextTurn();
  expect(loop.longestMs).toBeCloseTo(30);
});

test.each(Object.entries(readers))("%s that is quick yields to the event loop in a long burst", async (_, read) => {
  const { peer, hear, loop, compute, handled } = slicedScene();
  read(peer, () => compute(0.01));
  hear(...envelopes(1, 12_000));
  await handled(12_000);
  expect(loop.longestMs).toBeLessThan(55);
});

test("caughtUp resolves only after a listener's replay, even if that takes many slices", async () => {
  const { peer, hear, loop, compute } = slicedScene();
  const end = peer.listen("news", () => compute(), { history: "retained" });
  for (const envelope of envelopes(1, 20)) hear(envelope);
  await peer.caughtUp();
  end();
  expect(loop.handled).toBe(20);
});
