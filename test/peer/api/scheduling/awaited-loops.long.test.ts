/** Calls that settle without I/O, in a loop, on a clock that each round moves ahead. */
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { Peer } from "../../../../src/peer/api/peer.ts";
import { createTestNetwork } from "../../../../src/sim/test-network.ts";
import { linkedPeers } from "../../../support/api/loopback.ts";

type Options = { readonly signal?: AbortSignal };

/** Each prepares an open peer, and returns the call. */
const calls: Record<string, (peer: Peer, options: Options) => () => Promise<unknown>> = {
  publish: (peer, options) => () => peer.publish("t", "", options),
  "publish with allowAlone": (peer, options) => () => peer.publish("t", "", { ...options, allowAlone: true }),
  "publish without retention": (peer, options) => () => peer.publish("t", "", { ...options, retain: false }),
  "publish on a bad topic": (peer) => () => peer.publish("", ""),
  enqueue: (peer, options) => async () => (await peer.enqueue("t", "", options)).sent,
  "send to itself": (peer, options) => () => peer.send(peer.id, "t", "", options),
  "send to nobody": (peer, options) => () => peer.send("0".repeat(32), "t", "", options),
  "ask nobody": (peer, options) => () => peer.ask("t", "", options),
  "ask itself": (peer, options) => () => peer.ask("own", "", { ...options, to: peer.id }),
  "request without a responder": (peer, options) => () => peer.request("t", "", options),
  "request to itself": (peer, options) => () => peer.request("own", "", options),
  dispatch: (peer, options) => () => peer.dispatch("own", "", options),
  requestStream: (peer, options) => () => peer.requestStream("own", "", options).next(),
  findPeers: (peer, options) => () => peer.findPeers({ ...options, answers: "t" }),
  topics: (peer, options) => () => peer.topics(options),
  ready: (peer, options) => () => peer.ready({ ...options, atLeast: 1 }),
  caughtUp: (peer, options) => () => peer.caughtUp(options),
  once: (peer) => () => peer.once("join", { signal: AbortSignal.abort() }),
  "ready of a map": (peer, options) => on(peer.latest("m"), (map) => map.ready(options)),
  "flush of a map": (peer, options) => on(peer.presence("m"), (map) => map.flush(options)),
  "ready of a subscription": (peer, options) => on(peer.subscribe("t", options), (one) => one.ready()),
  "ready of a listener": (peer, options) => peer.listen("t", () => {}, options).ready,
  "drain of a listener": (peer, options) => peer.listen("t", () => {}, options).drain,
  "next of an ended subscription": (peer) => ended(peer.subscribe("t")),
  "next of ended changes": (peer) => ended(peer.latest("m").changes()),
};

function on<Subject>(subject: Subject, call: (subject: Subject) => Promise<unknown>): () => Promise<unknown> {
  return () => call(subject);
}

function ended(iterator: AsyncIterator<unknown>): () => Promise<unknown> {
  void iterator.return!();
  return () => iterator.next();
}

const rounds = 120;
const roundMs = 2;

async function scene() {
  const [peer] = (await linkedPeers(1)) as [Peer];
  peer.answer("own", () => "");
  peer.work("own", () => "");
  const real = performance.now.bind(performance);
  const loop = { rounds: 0, sinceTurn: 0, mostInOneTurn: 0 };
  const spy = vi.spyOn(performance, "now").mockImplementation(() => real() + loop.rounds * roundMs);
  // Without CPU time, the rounds would look like preemption, which extends a slice after a slow turn.
  const cpu = vi
    .spyOn(process, "cpuUsage")
    .mockImplementation(() => ({ user: loop.rounds * roundMs * 1_000, system: 0 }));
  onTestFinished(() => cpu.mockRestore());
  onTestFinished(() => spy.mockRestore());
  /** @returns whether the loop goes on */
  const round = (): boolean => {
    if (loop.sinceTurn++ === 0) setImmediate(() => Object.assign(loop, { sinceTurn: 0 }));
    loop.mostInOneTurn = Math.max(loop.mostInOneTurn, loop.sinceTurn);
    return ++loop.rounds < rounds;
  };
  return { peer, loop, round };
}

describe.each(["alone", "aborted", "closed"])("%s", (state) => {
  test.each(Object.entries(calls))("a loop over %s yields to the event loop", async (_name, prepare) => {
    const { peer, loop, round } = await scene();
    const call = prepare(peer, state === "aborted" ? { signal: AbortSignal.abort() } : {});
    if (state === "closed") await peer.close();
    while (round()) await call().catch(() => {});
    expect(loop.mostInOneTurn).toBeLessThan(rounds / 2);
  });
});

const selfFeeding: Record<string, (peer: Peer, round: () => boolean) => Promise<unknown>> = {
  listener: (peer, round) =>
    new Promise<void>((resolve) => {
      peer.listen("t", () => (round() ? peer.send(peer.id, "t", "") : resolve()));
      void peer.send(peer.id, "t", "");
    }),
  async "reader of changes"(peer, round) {
    const map = peer.latest("m");
    const changes = map.changes();
    for (let value = 0; round(); await changes.next()) map.set("key", `${value++}`);
  },
  async stream(peer, round) {
    peer.answer("t", async function* () {
      for (;;) yield "piece";
    });
    for await (const _piece of peer.requestStream("t")) if (!round()) break;
  },
};

test.each(Object.entries(selfFeeding))("a %s that feeds itself yields to the event loop", async (_name, run) => {
  const { peer, loop, round } = await scene();
  await run(peer, round);
  expect(loop.mostInOneTurn).toBeLessThan(rounds / 2);
});

test("in a test network, time passes while a loop sends requests that have no target", async () => {
  const network = await createTestNetwork({ peers: 1 });
  onTestFinished(() => network.close());
  const asking = async (): Promise<string> => {
    for (;;) for (const answer of (await network.peers[0]!.ask("t")).answers) return answer.text();
  };
  network.addPeer().answer("t", () => "here");
  expect(await network.until(asking())).toBe("here");
});
