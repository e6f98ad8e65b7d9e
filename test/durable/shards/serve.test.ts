/** The rules of `serve` in one process. */
import { expect, onTestFinished, test, vi } from "vitest";
import { openKeys } from "../../../src/durable/keys/index.ts";
import { type HostOptions, type KeyHandler, openShards, type StatefulCall } from "../../../src/durable/shards/index.ts";
import { Runtime } from "../../../src/durable/shards/runtime.ts";
import { StateStore } from "../../../src/durable/shards/state-store.ts";
import { StoredKey } from "../../../src/durable/shards/stored-key.ts";
import { AnswerError, createPeer, json } from "../../../src/index.ts";
import { counter, networkOf, outcomeOf, serve } from "./served.ts";

async function start<State = number>(handler?: KeyHandler<State>, options?: HostOptions) {
  const network = await networkOf("data");
  const server = serve(network.peers[0]!, handler, options);
  const store = await network.until(openKeys(server.peer, "shards/rooms"));
  /** Sends the calls at once, to one key. */
  const call = (...payloads: string[]) =>
    network.until(Promise.all(payloads.map((payload) => outcomeOf(server.rooms.request("room", payload)))));
  const stored = async () => (await network.until(store.get("room"))).value;
  return { network, ...server, store, call, stored };
}

test("a key's async calls run one at a time and in order, while other keys go on", async () => {
  const { network, rooms, call, sleep, stored } = await start<number>(async (call) => {
    const before = call.state ?? 0;
    if (call.key === "room") await sleep(100);
    call.state = before + 1;
    return json(call.state);
  });
  await call("");
  const slow = Promise.all([2, 3, 4].map(() => outcomeOf(rooms.request("room"))));
  expect(await network.until(outcomeOf(rooms.request("other")), { limitMs: 50 })).toBe(1);
  expect([await network.until(slow), await stored()]).toEqual([[2, 3, 4], 4]);
});

test.each<[string, string, (call: StatefulCall<unknown[]>) => ReturnType<KeyHandler>]>([
  ["throws", "failed", () => JSON.parse("{")],
  ["rejects", "failed", () => Promise.reject(new AnswerError("no"))],
  ["never ends", "failed", () => new Promise(() => {})],
  ["returns no payload", "failed", () => ({ moves: 1 }) as never],
  ["returns a stream", "failed", () => (async function* () {})() as never],
  ["returns too much", "failed", () => new Uint8Array(2_000_000)],
  ["returns bad headers", "failed", () => ({ payload: "", headers: { moves: 1 as never } })],
  ["leaves a Map in the state", "failed", (call) => void call.state!.push(new Map())],
  ["leaves a Date in the state", "failed", (call) => void call.state!.push(new Date(0))],
  ["leaves Infinity in the state", "failed", (call) => void call.state!.push(Infinity)],
  ["leaves too large a state", "too-large", (call) => void call.state!.push("é".repeat(600_000))],
])("a handler that %s changes nothing, and harms no other call", async (_what, code, misbehave) => {
  const announced: string[] = [];
  const { call, stored } = await start<unknown[]>((call) => {
    call.state ??= [];
    call.state.push(call.text());
    call.whenStored(() => announced.push(call.text()));
    return call.text() === "bad" ? misbehave(call) : json(call.state);
  });
  expect(await call("a", "b", "bad", "c")).toEqual([["a"], ["a", "b"], code, ["a", "b", "c"]]);
  expect(await stored()).toEqual(["a", "b", "c"]);
  expect(announced).toEqual(["a", "b", "c"]);
});

test("a change that JSON would hide is refused, and the caller is told its path", async () => {
  const { network, rooms, call } = await start<{ lowest: number | null }>((call) => {
    call.state = { lowest: call.text() === "bad" ? Number.NaN : null };
    return "0";
  });
  await call("");
  await expect(network.until(rooms.request("room", "bad"))).rejects.toThrow("number NaN in the state, at state.lowest");
});

test("a handler that ends after its timeout changes nothing, and is reported", async () => {
  let late: unknown;
  const { network, call, sleep, errors } = await start<number>(
    async (call) => {
      if (call.text() !== "slow") return counter(call);
      await sleep(2_000);
      call.state = 100;
      late = await Promise.try(() => call.whenStored(() => {})).catch(({ code }) => code);
    },
    { timeoutMs: 1_000 },
  );
  expect(await call("slow", "")).toEqual(["failed", 1]);
  await network.advance(1_500);
  expect([await call("read"), late, errors]).toMatchObject([[1], "closed", [{ code: "timeout" }]]);
});

test("a reply keeps its headers, and its bytes although the handler reuses them", async () => {
  const buffer = Buffer.alloc(1);
  const { network, rooms } = await start<string>((call) => {
    call.state = call.text();
    buffer.write(call.state);
    return { payload: buffer, headers: { move: call.state } };
  });
  const answers = await network.until(Promise.all(["a", "b", "c"].map((move) => rooms.request("room", move))));
  expect(answers.map((answer) => answer.text() + answer.headers.move)).toEqual(["aa", "bb", "cc"]);
});

test("a state of undefined deletes the key, null does not, and a read creates none", async () => {
  const { network, call, store } = await start<unknown>((call) => {
    const before = call.state;
    if (call.text() !== "read") call.state = call.text() === "" ? undefined : call.json();
    return json(before === undefined ? "absent" : before);
  });
  const listed = async () => (await network.until(Array.fromAsync(store.list()))).map(({ key }) => key);
  expect([await call("read"), await listed()]).toEqual([["absent"], []]);
  expect([await call("null", "read"), await listed()]).toEqual([["absent", null], ["room"]]);
  expect([await call("", "read"), await listed()]).toEqual([[null, "absent"], []]);
  expect([await call("1", "", "2", "read"), await listed()]).toEqual([["absent", 1, "absent", 2], ["room"]]);
});

test("a function of whenStored sees the stored state, and its failure is reported without failing the call", async () => {
  let seen: Promise<unknown> | undefined;
  const { network, call, store, errors } = await start<number>((call) => {
    call.whenStored(() => Promise.reject(new Error("no subscriber")));
    call.whenStored(() => (seen = store.get("room")));
    return counter(call);
  });
  expect([await call(""), await network.until(seen!)]).toMatchObject([[1], { value: 1 }]);
  expect(errors).toMatchObject([{ code: "failed", message: expect.stringContaining("no subscriber") }]);
});

test.each(["", "read"])(
  "a call (%j) on a state that another writer has replaced fails, unless it may retry",
  async (payload) => {
    const { network, rooms, call, store } = await start();
    const added = Number(payload === "");
    await call("");
    await network.until(store.set("room", 10));
    expect([await call(payload), await call("read")]).toEqual([["gone"], [10]]);
    await network.until(store.set("room", 20));
    expect(await network.until(outcomeOf(rooms.request("room", payload, { retry: true })))).toBe(20 + added);
  },
);

test("an idle key is unloaded, so its next call sees what the store has", async () => {
  const { network, call, store } = await start();
  const answer = vi.spyOn(StoredKey.prototype, "answer");
  onTestFinished(() => answer.mockRestore());
  await call("", "");
  await network.until(store.set("room", 10));
  await network.advance(5_000);
  expect([await call(""), new Set(answer.mock.contexts).size]).toEqual([[11], 2]);
});

test("concurrent calls of a key share their writes, and a read that has loaded the key asks nothing more", async () => {
  // On one virtual directory, a write takes no time.
  const network = await networkOf("a", "b", "c");
  const { rooms } = serve(network.peers[0]!);
  await network.advance(5_000);
  const spies = (["read", "check", "write"] as const).map((name) => vi.spyOn(StateStore.prototype, name));
  onTestFinished(() => void vi.restoreAllMocks());
  await network.until(rooms.request("room", "read"));
  const calls = Array.from({ length: 100 }, () => outcomeOf(rooms.request("room")));
  expect((await network.until(Promise.all(calls))).at(-1)).toBe(100);
  expect(spies.map(({ mock }) => mock.calls.length)).toEqual([1, 0, 2]);
});

test("calls beyond a host's backlog wait at their caller, and then run once", async () => {
  const { network, rooms, sleep } = await start<number>((call) => sleep(100).then(() => counter(call)));
  const answer = vi.spyOn(StoredKey.prototype, "answer");
  onTestFinished(() => answer.mockRestore());
  await network.advance(1_000);
  const calls = Array.from({ length: 80 }, () => outcomeOf(rooms.request("room", new Uint8Array(1_000_000))));
  await network.advance(50);
  expect(answer).toHaveBeenCalledTimes(68);
  expect(new Set(await network.until(Promise.all(calls)))).toEqual(new Set(calls.map((_, index) => index + 1)));
});

test("a full store refuses a larger state with the cause, and still allows reads and deletions", async () => {
  const network = await networkOf("data");
  const [peer] = network.peers;
  await network.until(openKeys(peer!, "shards/rooms", { maxBytes: 100_000 }));
  const { rooms, errors } = serve<string>(peer!, (call) => {
    if (call.text() !== "read") call.state = "x".repeat(Number(call.text())) || undefined;
    return json(call.state?.length ?? 0);
  });
  const call = (key: string, payload: string) => network.until(rooms.request(key, payload).then((one) => one.json()));
  await call("first", "60000");
  await call("second", "10");
  const refusal = { code: "busy", message: expect.stringMatching(/"shards\/rooms" has refused the state.*full/) };
  await expect(call("second", "60000")).rejects.toMatchObject(refusal);
  expect([await call("second", "read"), await call("first", "0"), await call("second", "60000")]).toEqual([
    10, 0, 60_000,
  ]);
  expect([errors, new Runtime(peer!).countsOf("rooms").failedWrites]).toMatchObject([[refusal], 1]);
});

test("a call that has timed out or was aborted in the line of its key never starts", async () => {
  const { network, rooms, call, sleep } = await start<number>((call) => sleep(1_000).then(() => counter(call)));
  await call("");
  const controller = new AbortController();
  const calls = [{}, { timeoutMs: 500 }, { signal: controller.signal }].map((options) =>
    outcomeOf(rooms.request("room", "", options)),
  );
  await network.advance(100);
  controller.abort();
  expect([await network.until(Promise.all(calls)), await call("read")]).toEqual([[2, "timeout", "aborted"], [2]]);
});

test("a process can stop serving and serve again, and answers its own calls until its drain ends", async () => {
  const { network, peer, rooms, call, stop, sleep } = await start();
  await call("");
  await network.until(stop());
  expect(rooms.placement()).toEqual([]);
  serve(peer);
  expect(await call("")).toEqual([2]);
  const last = Promise.withResolvers();
  peer.onDrain(() => sleep(3_000).then(() => outcomeOf(rooms.request("room")).then(last.resolve)));
  await network.until(peer.drain());
  expect(await last.promise).toBe(3);
});

test("bad arguments are refused with their cause", async () => {
  const { network, peer, rooms } = await start();
  expect(() => rooms.serve(counter)).toThrow("already hosts");
  expect(() => rooms.host(() => {})).toThrow("already hosts");
  expect(() => openShards(peer, "other", { count: 1 }).serve({} as never)).toThrow("needs a function");
  expect(() => openShards(peer, "other", { count: 1 }).serve(counter, { timeout: 1 } as never)).toThrow("timeoutMs");
  expect(() => openShards(peer, "x".repeat(174), { count: 1 }).serve(counter)).toThrow("the limit is 173");
  const longest = openShards(peer, "x".repeat(173), { count: 1 });
  longest.serve(counter);
  expect(await network.until(outcomeOf(longest.request("x".repeat(1_024))))).toBe(1);
  for (const key of ["", "é".repeat(513)])
    expect(await network.until(outcomeOf(rooms.request(key)))).toBe("bad-option");
});

test("a lone process without a data directory can't serve", async () => {
  await using peer = await createPeer();
  expect(() => openShards(peer, "rooms", { count: 1 }).serve(counter)).toThrow("HEARSAY_DATA_DIR");
});
