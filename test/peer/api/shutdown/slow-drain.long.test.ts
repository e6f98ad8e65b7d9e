/** `drain` fails no call whose payload still crosses a slow link, whichever side drains. */
import { expect, test } from "vitest";
import { ApiWorld } from "../../../support/api/api-world.ts";
import { seededRuns } from "../../../support/seeded.ts";

/** Ten seconds on these links. */
const megabyte = 1_000_000;
const bytesOf = (length) => new Uint8Array(length);
const times = (count, call) => Promise.all(Array.from({ length: count }, call));

/** A caller and two replicas. The second one offers its topics only after the calls have been placed. */
async function service(randomSeed, peerBytesPerS = 100_000) {
  const world = new ApiWorld({ randomSeed, isSettlingByItself: false });
  const [caller, first, second] = [world.add(), world.add(), world.add()];
  const got = [];
  const serve = (peer) => {
    const take = ({ payload }) => void got.push(payload.length);
    const give = () => bytesOf(megabyte);
    for (const [topic, handler] of Object.entries({ up: take, down: give })) {
      peer.answer(topic, handler);
      peer.work(topic, handler, { concurrency: 4 });
    }
    peer.listen("up", take);
    peer.answer("stream", async function* () {
      for (let i = 0; i < 10; i++) yield bytesOf(megabyte / 10);
    });
  };
  serve(first);
  await world.run(3_000);
  world.network.setBandwidth({ peerBytesPerS }, [caller.address, first.address]);
  /** Drains a peer one second after the call has begun. */
  const drainDuring = async (call, peer, options = {}) => {
    const outcome = call.then(() => "done", String);
    await world.run(500);
    serve(second);
    await world.run(500);
    const began = world.network.now;
    const drained = await world.until(
      peer.drain(options).then(
        () => "drained",
        ({ code }) => code,
      ),
    );
    const drainMs = world.network.now - began;
    const result = { drained, call: await world.until(outcome) };
    await world.run(1_000);
    return { result, drainMs };
  };
  return { world, caller, first, got, drainDuring };
}

const sized = (answer) => expect(answer.payload.length).toBe(megabyte);
const calls = {
  "a large request": [(from) => from.request("up", bytesOf(megabyte)), [megabyte]],
  "many small requests": [(from) => times(70, () => from.request("up", bytesOf(15_000))), Array(70).fill(15_000)],
  "a large job": [(from) => from.dispatch("up", bytesOf(megabyte), { attempts: 1 }), [megabyte]],
  "a large send": [(from, to) => from.send(to.id, "up", bytesOf(megabyte)), [megabyte]],
  "many small sends": [(from, to) => times(1_000, () => from.send(to.id, "up", bytesOf(800))), Array(1_000).fill(800)],
  "a large answer": [(from) => from.request("down").then(sized), []],
  "a large result": [(from) => from.dispatch("down", "", { attempts: 1 }).then(sized), []],
  "a stream": [(from) => from.request("stream").then(sized), []],
};
const ask = (topic, payload) => async (from, to) => {
  const { missing } = await from.ask(topic, payload, { to: to.id, timeoutMs: 20_000 });
  expect(missing).toEqual([]);
};
calls["a large question"] = [ask("up", bytesOf(megabyte)), [megabyte]];
calls["a large answer to a question"] = [ask("down", ""), []];
const fine = { drained: "drained", call: "done" };

for (const [name, [call, arrivals]] of Object.entries(calls)) {
  for (const side of ["caller", "first"]) {
    // A peer does not wait for the answers to its own `ask`.
    if (side === "caller" && name.endsWith("question")) continue;
    seededRuns(
      `the drain of the ${side === "first" ? "receiver" : side} does not fail ${name}`,
      1,
      async (randomSeed) => {
        const scene = await service(randomSeed);
        const { result } = await scene.drainDuring(call(scene.caller, scene.first), scene[side]);
        expect([result, scene.got]).toEqual([fine, arrivals]);
      },
    );
  }
}

for (const method of ["request", "dispatch"]) {
  seededRuns(`a ${method} that needs longer than a drain may take moves at once`, 1, async (randomSeed) => {
    const { caller, first, got, drainDuring } = await service(randomSeed, 25_000);
    const options = method === "request" ? { timeoutMs: 50_000 } : { attempts: 1 };
    const { result, drainMs } = await drainDuring(caller[method]("up", bytesOf(megabyte), options), first);
    expect([result, got]).toEqual([fine, [megabyte]]);
    expect(drainMs).toBeLessThan(3_000);
  });
}

seededRuns("a request that is only partly sent moves when its responder closes", 1, async (randomSeed) => {
  const { caller, first, got, drainDuring } = await service(randomSeed);
  const { result } = await drainDuring(caller.request("up", bytesOf(megabyte)), { drain: () => first.close() });
  expect([result, got]).toEqual([fine, [megabyte]]);
});

seededRuns("a send in parts survives the drain of its receiver", 1, async (randomSeed) => {
  const { caller, first, got, drainDuring } = await service(randomSeed, megabyte);
  const { result } = await drainDuring(caller.send(first.id, "up", bytesOf(12 * megabyte), { inParts: true }), first);
  expect([result, got]).toEqual([fine, [12 * megabyte]]);
});

seededRuns("a peer that never stops sending does not prolong a drain", 1, async (randomSeed) => {
  const { caller, first, drainDuring } = await service(randomSeed);
  const sendForever = async () => {
    for (;;) await caller.send(first.id, "up", bytesOf(50_000));
  };
  const { result, drainMs } = await drainDuring(times(2, sendForever), first);
  expect(result.drained).toBe("drained");
  expect(drainMs).toBeLessThan(5_000);
});

test.each(["a large send", "a large answer"])("a drain reports that its timeout has cut off %s", async (name) => {
  const { caller, first, drainDuring } = await service(1);
  const { result } = await drainDuring(calls[name][0](caller, first), first, { timeoutMs: 3_000 });
  expect(result).toEqual({ drained: "timeout", call: expect.stringContaining("left") });
});

seededRuns("a drain waits for the upload of a caller that another peer suspects", 2, async (randomSeed) => {
  const { world, caller, first, got, drainDuring } = await service(randomSeed);
  world.separate(caller, world.peers[2]);
  const { result } = await drainDuring(caller.send(first.id, "up", bytesOf(megabyte)), first);
  expect([result, got]).toEqual([fine, [megabyte]]);
});
