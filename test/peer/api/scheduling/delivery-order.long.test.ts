/** Real peers on a clock that handlers move ahead, so that every burst takes many slices. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { linkedPeers } from "../../../support/api/loopback.ts";

const rows = Array.from({ length: 60 }, (_, row) => `${row}`);

async function scene(count = 2) {
  const [source, sink, other] = (await linkedPeers(count)) as [Peer, Peer, Peer];
  const real = performance.now.bind(performance);
  let aheadMs = 0;
  const spy = vi.spyOn(performance, "now").mockImplementation(() => real() + aheadMs);
  onTestFinished(() => spy.mockRestore());
  const seen: string[] = [];
  return {
    source,
    sink,
    other,
    seen,
    handle(what: string): void {
      aheadMs += 4;
      seen.push(what);
    },
    sendRows: () => Promise.all(rows.map((row) => source.send(sink.id, "row", row))),
    async until(length: number): Promise<string[]> {
      while (seen.length < length) await nextTurn();
      return seen;
    },
  };
}

type Scene = Awaited<ReturnType<typeof scene>>;

const readers: Record<string, (scene: Scene) => unknown> = {
  listen: ({ sink, handle }) => sink.listen("row", (row) => handle(row.text())),
  async subscribe({ sink, handle }) {
    for await (const row of sink.subscribe("row")) handle(row.text());
  },
};

/** Each sends the rows, and then causes one call of `mark` at the sink. */
const followers: Record<string, (scene: Scene, mark: () => void) => Promise<unknown>> = {
  async request({ source, sink, sendRows }, mark) {
    sink.answer("last", mark);
    await sendRows();
    await source.request("last");
  },
  async job({ source, sink, sendRows }, mark) {
    sink.work("last", mark);
    await sendRows();
    await source.dispatch("last");
  },
  async reply({ source, sink, sendRows }, mark) {
    source.answer("last", () => void sendRows());
    await sink.request("last").then(mark);
  },
  async "stream piece"({ source, sink, sendRows }, mark) {
    source.answer("last", async function* () {
      yield "first";
      await sendRows();
      yield "second";
    });
    for await (const piece of sink.requestStream("last")) if (piece.text() === "second") mark();
  },
  async "failed call"({ source, sink, sendRows }, mark) {
    source.answer("last", async () => {
      await sendRows();
      await source.close({ timeoutMs: 0 });
    });
    await sink.request("last").catch(mark);
  },
  async "presence change"({ source, sink, sendRows }, mark) {
    void sink.presence("room").changes().next().then(mark);
    await sendRows();
    source.presence("room").track("ann");
  },
  async "message for another subscription"({ source, sink, sendRows }, mark) {
    void sink.subscribe("last").next().then(mark);
    await Promise.all([sendRows(), source.send(sink.id, "last", "")]);
  },
  async leave({ source, sink, sendRows }, mark) {
    sink.on("leave", mark);
    await sendRows();
    await source.close();
  },
};

describe.each(Object.entries(readers))("with %s", (_name, read) => {
  test.each(Object.entries(followers))("a %s comes after the earlier messages", async (_what, follow) => {
    const all = await scene();
    read(all);
    await follow(all, () => all.handle("last"));
    expect(await all.until(rows.length + 1)).toEqual([...rows, "last"]);
  });

  test.each(["another peer", "itself"])("requests and messages from %s keep their order", async (from) => {
    const all = await scene();
    const { sink, handle } = all;
    const source = from === "itself" ? sink : all.source;
    read(all);
    sink.answer("row", (row) => handle(row.text()));
    await Promise.all(
      rows.map((row, i) => (i % 3 === 0 ? source.send(sink.id, "row", row) : source.ask("row", row, { to: sink.id }))),
    );
    expect(await all.until(rows.length)).toEqual(rows);
  });

  test.each(["answer", "error"])("messages come after the code that awaits an earlier %s", async (outcome) => {
    const all = await scene();
    const { source, sink, handle, sendRows } = all;
    read(all);
    source.answer("middle", () => {
      void sendRows();
      queueMicrotask(sendRows);
      if (outcome === "error") throw new Error("no");
    });
    await sink.request("middle").catch(() => {});
    handle("middle");
    expect(await all.until(2 * rows.length + 1)).toEqual([...rows, "middle", ...rows]);
  });
});

test("a reply that waits behind messages does not time out", async () => {
  const { source, sink, handle, sendRows, seen } = await scene();
  sink.listen("row", (row) => handle(row.text()));
  source.answer("rows", () => {
    for (let burst = 0; burst < 10; burst++) void sendRows();
    return "done";
  });
  expect((await sink.request("rows", "", { timeoutMs: 2_000 })).text()).toBe("done");
  expect(seen).toHaveLength(600);
});

test("calls to and from one peer overtake the backlog of another", async () => {
  const { sink, other, handle, sendRows, seen } = await scene(3);
  sink.listen("row", (row) => handle(row.text()));
  other.answer("inner", () => "");
  sink.answer("outer", async () => (await sink.request("inner")).payload);
  await other.request("outer");
  await Promise.all(Array.from({ length: 10 }, sendRows));
  await other.request("outer");
  expect(seen.length).toBeLessThan(600);
});

test("a subscriber that awaits a reply from the message's sender blocks nothing", async () => {
  const { source, sink, seen, sendRows } = await scene();
  source.answer("echo", ({ payload }) => payload);
  const subscription = sink.subscribe("row");
  void sendRows();
  for await (const { payload } of subscription) {
    if (seen.push((await sink.request("echo", payload)).text()) === rows.length) break;
  }
  expect(seen).toEqual(rows);
});

test("a listener that drains gets its queued messages, also if its handler awaits that", async () => {
  const { sink, handle, seen } = await scene();
  const listening = sink.listen("row", async (row) => {
    handle(row.text());
    await listening.drain();
  });
  await Promise.all(rows.map((row) => sink.send(sink.id, "row", row)));
  await listening.drain();
  expect(seen).toEqual(rows);
});
