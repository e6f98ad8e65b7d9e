/** What a peer confirms and finishes while it drains or closes. */
import { expect, test } from "vitest";
import { codeOf, peersOf } from "./scene.ts";

const pair = () => peersOf(2, { isSettlingByItself: false });

test.each([
  { end: "drain", reader: "listen", bytes: 1 },
  { end: "drain", reader: "listen", bytes: 1_200_000 },
  { end: "drain", reader: "subscribe", bytes: 1 },
  { end: "close", reader: "listen", bytes: 1 },
  { end: "close", reader: "subscribe", bytes: 1 },
] as const)("exactly the confirmed messages are handled: %o", async ({ end, reader, bytes }) => {
  const { world, peers } = await peersOf(2, { isSettlingByItself: false });
  const [sender, receiver] = peers;
  const handled: number[] = [];
  const handle = ({ payload }: { payload: Uint8Array }): Promise<void> => {
    handled.push(payload[0]!);
    return world.sleep(1_000);
  };
  const read = async (): Promise<void> => {
    if (reader === "listen") receiver.listen("t", handle);
    else for await (const message of receiver.subscribe("t")) await handle(message);
  };
  const ends = [read()];
  const codes: string[] = [];
  for (let step = 0; step < 10; step++) {
    if (step === 2) ends.push(receiver[end]());
    const sending = sender.send(receiver.id, "t", new Uint8Array(bytes).fill(step), { inParts: true });
    void codeOf(sending).then((code) => Object.assign(codes, { [step]: code }));
    await world.until(world.sleep(300));
    expect(codes[step]).toBeDefined();
  }
  await world.until(Promise.all(ends));
  expect(new Set(codes)).toEqual(new Set(["resolved", "gone"]));
  expect(handled).toEqual(codes.flatMap((code, step) => (code === "resolved" ? step : [])));
});

test("refused messages block neither a running handler's replies nor the messages of an idle listener", async () => {
  const { world, peers } = await pair();
  const [sender, receiver] = peers;
  const seen: string[] = [];
  sender.answer("lookup", () => sender.send(receiver.id, "value", "value").then(() => "reply"));
  receiver.listen("value", async (message) => seen.push(message.text()));
  receiver.listen("t", async () => {
    await world.sleep(1_000);
    seen.push(await codeOf(receiver.send(receiver.id, "t", "")));
    seen.push((await receiver.request("lookup")).text());
  });
  await world.until(sender.send(receiver.id, "t", ""));
  const draining = receiver.drain();
  await world.until(world.sleep(500));
  const moreThanWindow = Array.from({ length: 100 }, () => codeOf(sender.send(receiver.id, "t", "x".repeat(10_000))));
  await world.until(draining);
  expect(new Set(await Promise.all(moreThanWindow))).toEqual(new Set(["gone"]));
  expect(seen).toEqual(["gone", "value", "reply"]);
});

test.each(["publish", "send"])("a drain ends while each %s causes a request that overlaps the next", async (how) => {
  const { world, peers } = await pair();
  const [sender, receiver] = peers;
  sender.answer("slow", () => world.sleep(500));
  receiver.listen("t", () => receiver.request("slow"));
  const outcomes: string[] = [];
  for (let step = 0; step < 30; step++) {
    if (step === 5) void codeOf(receiver.drain()).then((code) => outcomes.push(code));
    void codeOf(how === "send" ? sender.send(receiver.id, "t", "") : sender.publish("t", ""));
    await world.until(world.sleep(100));
  }
  expect(outcomes).toEqual(["resolved"]);
});

test("drain waits for its hooks, also for late ones, and then rejects with the error of one", async () => {
  const { world, peers } = await pair();
  const [peer] = peers;
  const seen: string[] = [];
  peer.onDrain(() => seen.push("removed"))();
  peer.onDrain(async () => {
    await world.sleep(1_000);
    peer.onDrain(() => world.sleep(1_000).then(async () => seen.push(await codeOf(peer.publish("t", "")))));
    throw new Error("the hook has failed");
  });
  await expect(world.until(peer.drain())).rejects.toThrow("the hook has failed");
  expect(seen).toEqual(["resolved"]);
});

test("the signal of a hook fires at the timeout", async () => {
  const { world, peers } = await pair();
  const signals: AbortSignal[] = [];
  peers[0].onDrain((signal) => new Promise(() => signals.push(signal)));
  expect(await world.until(codeOf(peers[0].drain({ timeoutMs: 1_000 })))).toBe("timeout");
  expect(signals.map(({ aborted }) => aborted)).toEqual([true]);
});

test("a handler may await close, which first makes the queued calls", async () => {
  const { world, peers } = await pair();
  const [peer] = peers;
  const seen: string[] = [];
  peer.listen("t", async (message) => {
    if (message.text() === "stop") await peer.close();
    seen.push(message.text());
  });
  for (const text of ["stop", "a", "b"]) void peer.send(peer.id, "t", text);
  await world.run(100);
  expect(seen).toEqual(["a", "b", "stop"]);
});

test("a drain waits until a slow loop has finished the confirmed messages, but not for later published ones", async () => {
  const { world, peers } = await pair();
  const [sender, receiver] = peers;
  const finished: string[] = [];
  const read = async (): Promise<void> => {
    for await (const message of receiver.subscribe("t")) {
      await world.sleep(2_000);
      finished.push(message.text());
    }
  };
  const reading = read();
  for (const text of "abcd") await world.until(sender.send(receiver.id, "t", text));
  await world.until(sender.publish("t", "e"));
  await world.until(receiver.drain());
  expect(finished.join("")).toBe("abcd");
  await world.until(reading);
  expect(finished.join("")).toBe("abcde");
});

test.each([500, Number.POSITIVE_INFINITY])("a loop may await a drain with timeoutMs %d", async (timeoutMs) => {
  const { world, peers } = await pair();
  const [sender, receiver] = peers;
  const outcomes: string[] = [];
  const read = async (): Promise<void> => {
    for await (const _ of receiver.subscribe("stop")) outcomes.push(await codeOf(receiver.drain({ timeoutMs })));
  };
  await world.until(Promise.all([read(), sender.send(receiver.id, "stop", "")]));
  expect(outcomes).toEqual(["resolved"]);
});

test("a drain waits while a backlog shrinks, and closes the peer even if a backlog counter throws", async () => {
  const { world, peers } = await pair();
  const error = new Error("no count");
  let left = 4;
  for (const delayMs of [2_000, 4_000, 6_000]) void world.sleep(delayMs).then(() => left--);
  peers[0].onDrain({ backlog: () => left });
  peers[0].onDrain({
    backlog() {
      throw error;
    },
  });
  expect(await world.until(peers[0].drain().catch((thrown) => thrown))).toBe(error);
  expect([left, peers[0].peers()]).toEqual([1, []]);
});

test("an endless task neither fails a drain nor cuts off the handlers of a steady sender's messages", async () => {
  const { world, peers } = await pair();
  const [sender, receiver] = peers;
  const tasks = [{ name: "endless" }];
  receiver.onDrain({ tasks: () => tasks });
  let running = 0;
  receiver.listen("t", async () => {
    running++;
    await world.sleep(1_000);
    running--;
  });
  let isDrained = false;
  const send = async (): Promise<void> => {
    for (; !isDrained; await world.sleep(200)) {
      for (const sent of [sender.publish("t", ""), sender.send(receiver.id, "t", "")]) void codeOf(sent);
    }
  };
  const sending = send();
  await world.run(1_000);
  const outcome = await world.until(codeOf(receiver.drain()));
  isDrained = true;
  expect([outcome, running]).toEqual(["resolved", 0]);
  await world.until(sending);
});

test("a task gets a reply through a listener with awaitOnDrain: false until the drain times out", async () => {
  const { world, peers } = await pair();
  const [other, peer] = peers;
  const tasks = new Set([{ name: "nested call" }]);
  peer.onDrain({ tasks: () => tasks });
  peer.listen("reply", () => tasks.clear(), { awaitOnDrain: false });
  peer.listen("t", () => {});
  const drained = codeOf(peer.drain());
  await world.run(23_000);
  expect(await world.until(codeOf(other.send(peer.id, "t", "")))).toBe("gone");
  expect(await world.until(codeOf(other.send(peer.id, "reply", "")))).toBe("resolved");
  expect([await world.until(drained), tasks.size]).toEqual(["resolved", 0]);
});

test("a drain waits for a hook's task, and calls onAwait when other code awaits the drain", async () => {
  const { world, peers } = await pair();
  const tasks = new Set([{ name: "slow" }]);
  let waiters = 0;
  peers[0].onDrain({ tasks: () => tasks, onAwait: () => void waiters++ });
  const drained = peers[0].drain().catch(() => {});
  await world.run(20_000);
  expect([waiters, peers[0].peers().length]).toEqual([0, 2]);
  tasks.clear();
  const outcome = drained.then(() => "resolved");
  expect(waiters).toBe(1);
  expect(await world.until(outcome)).toBe("resolved");
});

test("a drain does not wait for listeners and responders with awaitOnDrain: false", async () => {
  const { world, peers } = await pair();
  const [caller, peer] = peers;
  const hang = (): Promise<never> => new Promise(() => {});
  peer.listen("t", hang, { awaitOnDrain: false });
  peer.answer("t", hang, { awaitOnDrain: false });
  await world.run(1_000);
  const calls = [caller.send(peer.id, "t", ""), caller.request("t", ""), caller.ask("t", "")].map(codeOf);
  await world.run(1_000);
  let outcome = "pending";
  void codeOf(peer.drain()).then((code) => (outcome = code));
  await world.run(2_000);
  expect(outcome).toBe("resolved");
  await world.until(Promise.all(calls));
});
