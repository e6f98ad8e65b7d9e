/** What a caller has given up ends at its responder or worker, however many cancellations are lost. */
import { afterEach, expect, test, vi } from "vitest";
import type { Question } from "../../../../src/peer/api/calls/inbound-call.ts";
import { Providers } from "../../../../src/peer/api/calls/providers.ts";
import { Server } from "../../../../src/peer/api/calls/server.ts";
import { codeOf, pause, peersOf } from "./scene.ts";

afterEach(() => vi.restoreAllMocks());

/** A caller, and a server whose handlers run until they are aborted. */
async function scene() {
  const { world, peers } = await peersOf(4, { latencyMs: [5, 5] });
  const [caller, server] = peers;
  const open = new Set<string>();
  const wait = ({ topic, signal }: Question) => {
    open.add(topic);
    return new Promise<void>((resolve) => signal.addEventListener("abort", () => open.delete(topic) && resolve()));
  };
  server.answer("request", wait);
  server.work("job", wait);
  server.answer("stream", async function* () {
    open.add("stream");
    try {
      for (;;) yield "piece";
    } finally {
      open.delete("stream");
    }
  });
  await world.run(1_000);
  const call = async () => {
    const stream = caller.requestStream("stream");
    void codeOf(caller.request("request", "", { timeoutMs: Number.POSITIVE_INFINITY }));
    void codeOf(caller.dispatch("job", "", { attempts: 1 }));
    await world.until(stream.next());
    await world.until(world.sleep(200));
    expect(open.size).toBe(3);
    return stream;
  };
  return { world, caller, server, open, call };
}

test.each([1, 2, 4])("a stream, a request and a job end after %i outages in a row", async (outages) => {
  const { world, caller, server, open, call } = await scene();
  const stream = await call();
  const { process } = world.of(server);
  const untilListedAs = async (status: string) => {
    while (caller.peers().find(({ id }) => id === server.id)!.status !== status) await world.until(world.sleep(5));
  };
  for (let left = outages; left > 0; left--) {
    for (const other of world.peers) if (other !== server) world.separate(server, other);
    process.freeze();
    await untilListedAs("dead");
    await stream.return();
    await world.run(10_000);
    world.network.heal();
    if (left > 1) world.separate(caller, server);
    process.thaw();
    await untilListedAs("alive");
  }
  await world.run(20_000);
  expect([...open]).toEqual([]);
});

test("a repeated cancellation does not affect calls that are still open", async () => {
  const { world, caller, server, open, call } = await scene();
  const responders = vi.spyOn(Providers.prototype, "responders");
  await call();
  const state = caller.peers().find(({ id }) => id === server.id)!;
  (responders.mock.contexts[0] as Providers).unanswered({ ...state, id: server.id }, "timeout");
  world.frames = [];
  await world.run(1_000);
  expect([world.count(["direct"], server), open.size]).toEqual([1, 3]);
});

test("the handlers of a caller that stays unreachable end even without a dead event", async () => {
  const { world, caller, open, call } = await scene();
  await call();
  // As for calls that arrive after that event.
  vi.spyOn(Server.prototype, "peerEnded").mockReturnValue();
  world.of(caller).crash();
  await world.run(55_000);
  expect(open.size).toBe(3);
  await world.run(20_000);
  expect([...open]).toEqual([]);
});

test("a stream ends if an interceptor starts it and then discards it", async () => {
  const { world, caller, server, open } = await scene();
  caller.intercept({ sending: (call, next) => next(call.headers).then(() => Promise.reject(new Error("denied"))) });
  await expect(world.until(caller.requestStream("stream").next())).rejects.toThrow("denied");
  await world.run(100);
  expect([...open]).toEqual([]);
  await world.until(Promise.all([caller.drain(), server.drain()]));
});

test.each(["has restarted", "took it for dead"])("a slow reader gets 'gone' if its responder %s", async (what) => {
  const { world, call } = await scene();
  const stream = await call();
  // Now it has no open credit that could fail.
  await stream.next();
  if (what === "has restarted") world.start(1);
  else await pause(world, 0, 15_000);
  await world.run(5_000);
  const readAll = async () => {
    for await (const piece of stream) expect(piece.text()).toBe("piece");
  };
  expect(await world.until(codeOf(readAll()))).toBe("gone");
});
