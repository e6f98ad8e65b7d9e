import { Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, expect, test, vi } from "vitest";
import { Wires } from "../../../../src/peer/net/faults/wires.ts";
import { now } from "../../../../src/peer/net/platform/clock.ts";
import { progressBytes } from "../../../../src/protocol/core/effects.ts";
import type { Straight } from "../../../../src/protocol/core/model/message.ts";
import { NativeReader } from "../../../../src/protocol/wire/native.ts";
import { atEnd } from "../../../support/cleanup.ts";
import { until } from "../../../support/patience.ts";
import { openWire, startListener } from "../../../support/sockets.ts";
import { Holdings } from "../holdings.ts";
import { gossip, heardOn, linked, probe, spoken, startToy } from "../native-toys.ts";

afterEach(() => {
  vi.restoreAllMocks();
});

/** Counts what reaches the kernel: writes of one buffer and of several. */
function countWrites(): { count: number } {
  const writes = { count: 0 };
  for (const name of ["_write", "_writev"] as const) {
    const real = Socket.prototype[name]!;
    vi.spyOn(Socket.prototype, name).mockImplementation(function (this: Socket, ...given: unknown[]) {
      writes.count++;
      return Reflect.apply(real, this, given);
    } as typeof real);
  }
  return writes;
}

test("10,000 messages arrive in order, in far fewer writes", async () => {
  const [from, to] = [await startToy(), await startToy()];
  const link = await linked(from, to);
  const writes = countWrites();
  for (let nonce = 0; nonce < 10_000; nonce++) from.send(link, probe(nonce));
  await until(() => to.core.messages.length === 10_000, "all have arrived");
  expect(to.core.messages).toEqual(Array.from({ length: 10_000 }, (_, nonce) => probe(nonce)));
  expect(writes.count).toBeLessThan(5);
});

test("replies to messages that arrive together share one write per link", async () => {
  const toy = await startToy({}, ({ effects }, link, message) => {
    if (message.type === "probe") effects.send(link, { type: "ack", nonce: message.nonce });
  });
  const wire = await openWire(toy.port);
  wire.say(spoken(probe(0)));
  await until(() => heardOn(wire).length === 1, "the first is answered");
  let pieces = 0;
  wire.socket.on("data", () => pieces++);
  const said = spoken(...Array.from({ length: 500 }, (_, nonce) => probe(nonce))).subarray(4);
  const writes = countWrites();
  wire.say(said);
  await until(() => heardOn(wire).length === 501, "all are answered");
  expect(writes.count).toBeLessThanOrEqual(1 + 2);
  expect(pieces).toBeLessThanOrEqual(2);
});

test("a large payload goes to every link in one write each, without a copy", async () => {
  const from = await startToy();
  const wires = await Promise.all([1, 2, 3].map(() => openWire(from.port)));
  for (const wire of wires) wire.say(spoken());
  await until(() => from.core.told.length === 3, "all are up");
  await until(() => wires.every((wire) => wire.bytes.length === 4), "all have the preamble");
  const writes = countWrites();
  const message = gossip(1, 500_000);
  from.driver.call(({ effects }) => {
    for (const link of [1, 2, 3]) effects.send(link, message);
  });
  await until(() => wires.every((wire) => wire.bytes.length > 500_000), "all have it");
  expect(writes.count).toBe(3);
  for (const wire of wires) expect(heardOn(wire)).toMatchObject([{ type: "gossip", batch: { seq: 1 } }]);
});

test("a message published just before the driver closes still arrives, and the link closes gracefully", async () => {
  const [from, to] = [await startToy(), await startToy()];
  const link = await linked(from, to);
  from.send(link, ...Array.from({ length: 1_000 }, (_, index) => gossip(index + 1, 1_000)));
  await from.driver.close();
  await until(() => to.core.told.length === 2, "the other side has heard");
  expect(to.core.messages).toHaveLength(1_000);
  expect(to.core.told).toEqual(["up 1 native", "ended 1"]);
  await until(() => to.driver.connections === 0, "the other side is through, too");
});

test("what a dialer has sent on a cut path arrives only after the repair, even if it has closed since", async () => {
  const wires = new Wires();
  const [from, to] = [await startToy({ wires }), await startToy({ wires })];
  const link = await linked(from, to);
  wires.change(() => true);
  from.send(link, probe(1));
  from.driver.call(({ effects }) => effects.close(link));
  await sleep(50);
  from.driver.crash();
  await sleep(50);
  wires.change(() => true);
  await sleep(50);
  expect(to.core.messages).toEqual([]);
  wires.change(undefined);
  await until(() => to.core.messages.length === 1, "the probe has arrived");
});

test("a close never resets, so final messages arrive even if the other side keeps sending", async () => {
  const toy = await startToy({}, ({ effects }, link) => {
    effects.send(link, { type: "disconnect" });
    effects.close(link);
  });
  const wire = await openWire(toy.port);
  wire.socket.pause();
  wire.say(spoken(probe(1)));
  await until(() => toy.core.messages.length === 1, "the link is closed");
  const more = spoken(gossip(1, 20_000)).subarray(4);
  await wire.sayInPieces([more, more, more], 10);
  wire.socket.resume();
  await wire.isHungUp();
  wire.end();
  await until(() => wire.closed, "closed");
  expect([heardOn(wire), wire.error]).toEqual([[{ type: "disconnect" }], undefined]);
  expect([toy.core.messages.length, toy.core.told]).toEqual([1, ["up 1 native"]]);
});

test("a closed link lingers only briefly if the other side stays open", async () => {
  const toy = await startToy({ lingerMs: 200 }, ({ effects }, link) => effects.close(link));
  const wire = await openWire(toy.port);
  await wire.say(spoken(probe(1))).isHungUp();
  expect(toy.driver.connections).toBe(1);
  await until(() => toy.driver.connections === 0, "it is gone");
  expect(toy.core.told).toEqual(["up 1 native"]);
});

test("closing a driver waits half a second for open connections", async () => {
  const toy = await startToy();
  const wire = await openWire(toy.port);
  wire.say(spoken());
  await openWire(toy.port);
  await until(() => toy.core.told.length === 1, "up");
  const startedAt = performance.now();
  await toy.driver.close();
  const tookMs = performance.now() - startedAt;
  expect(tookMs).toBeGreaterThan(450);
  expect(toy.driver.connections).toBe(0);
});

test("the core can still send on a half-closed link", async () => {
  const toy = await startToy();
  toy.core.closesEnded = false;
  const wire = await openWire(toy.port);
  wire.say(spoken(probe(1))).end();
  await until(() => toy.core.told.includes("ended 1"), "the end is told");
  toy.send(1, probe(2));
  toy.driver.call(({ effects }) => effects.close(1));
  await until(() => wire.closed, "closed");
  expect(heardOn(wire)).toEqual([probe(2)]);
});

test("a process killed in the middle of a frame is reported as disconnected, not as sending garbage", async () => {
  const toy = await startToy();
  const wire = await openWire(toy.port);
  wire.say(spoken(probe(1), gossip(1, 1_000)).subarray(0, 500));
  await until(() => toy.core.messages.length === 1, "the first message is there");
  wire.socket.destroy();
  await until(() => toy.driver.connections === 0, "it is gone");
  // A peer that dies with unread bytes resets the connection, so the outcome depends on timing.
  expect(["ended 1", "down 1 reset"]).toContain(toy.core.told[1]);
  expect(toy.turned).toEqual([]);
});

test("a broken link and a refused dial are reported with their reasons", async () => {
  const toy = await startToy();
  const wire = await openWire(toy.port);
  wire.say(spoken());
  await until(() => toy.core.told.length === 1, "up");
  wire.socket.resetAndDestroy();
  await until(() => toy.core.told.length === 2, "down");
  const gone = await startListener();
  const { address } = gone;
  gone.close();
  toy.driver.call(({ effects }) => effects.dial(address));
  await until(() => toy.core.told.length === 3, "refused");
  expect(toy.core.told).toEqual(["up 1 native", "down 1 reset", "down 2 refused"]);
});

test("a dial that is cancelled before it connects causes no further event", async () => {
  const [from, to] = [await startToy(), await startToy()];
  from.driver.call(({ effects }) => effects.close(effects.dial(to.address)));
  await until(() => from.driver.connections === 0 && to.driver.connections === 0, "it is gone");
  expect([from.core.told, to.core.told]).toEqual([[], []]);
});

test("a link is congested while its reader pauses, and delivers everything when the reader resumes", async () => {
  const toy = await startToy({ queueMaxBytes: 400_000 });
  const wire = await openWire(toy.port);
  wire.say(spoken());
  await until(() => toy.core.told.length === 1, "up");
  wire.socket.pause();
  let seq = 0;
  await until(() => {
    toy.send(1, gossip(++seq, 50_000));
    return toy.core.told.includes("congested 1 true");
  }, "it is congested");
  wire.socket.resume();
  await until(() => toy.core.told.includes("congested 1 false"), "it is free");
  expect(toy.core.told).toEqual(["up 1 native", "congested 1 true", "congested 1 false"]);
  await until(() => wire.bytes.length > seq * 50_000, "all has arrived");
  expect(heardOn(wire)).toHaveLength(seq);
});

test("congestion is reported synchronously, so an endless publish loop can see it", async () => {
  const toy = await startToy({ queueMaxBytes: 400_000, queueHardMaxBytes: 30_000_000 });
  const wire = await openWire(toy.port);
  wire.say(spoken());
  await until(() => toy.core.told.length === 1, "up");
  wire.socket.pause();
  let seq = 0;
  while (!toy.core.told.includes("congested 1 true") && seq < 500) toy.send(1, gossip(++seq, 50_000));
  expect(toy.core.told).toContain("congested 1 true");
});

test("a link that never reads is closed at the hard limit, and its memory is freed", async () => {
  const holdings = new Holdings();
  const toy = await startToy({ queueMaxBytes: 500_000, queueHardMaxBytes: 2_000_000 });
  const wire = await openWire(toy.port);
  wire.say(spoken());
  await until(() => toy.core.told.length === 1, "up");
  wire.socket.pause();
  let highest = 0;
  for (let seq = 1; toy.turned.length === 0; seq++) {
    toy.send(1, gossip(seq, 50_000));
    await sleep(0);
    if (toy.turned.length === 0) highest = Math.max(highest, holdings.unsentBytes);
    if (seq > 1_000) throw new Error("it is served for ever");
  }
  await until(() => toy.core.told.length === 3, "down");
  expect(toy.core.told).toEqual(["up 1 native", "congested 1 true", "down 1 reset"]);
  expect(toy.turned).toMatchObject([{ why: "does-not-read" }]);
  expect(highest).toBeGreaterThan(500_000);
  expect(highest).toBeLessThanOrEqual(2_000_000);
  await holdings.freesClosedConnections();
});

test("a false frame length allocates no memory for bytes that never arrive", async () => {
  const toy = await startToy();
  const allocations = vi.spyOn(Buffer, "allocUnsafeSlow");
  // A gossip of 1 MiB, of which 200 bytes come.
  const start = Buffer.concat([spoken(), Buffer.from("0010000010", "hex"), Buffer.alloc(200)]);
  for (let i = 0; i < 100; i++) (await openWire(toy.port)).say(start);
  await until(() => toy.core.told.length === 100, "all are up");
  const allocated = allocations.mock.calls.reduce((sum, [size]) => sum + size, 0);
  expect(allocated).toBeGreaterThanOrEqual(100 * 200);
  expect(allocated).toBeLessThan(1_000_000);
});

test("a flood of silent connections does not keep a native peer out, stays within its bound, and ends", async () => {
  const toy = await startToy({ undecidedMax: 50, undecidedLifeMs: 400, connectionsMax: 100 });
  const other = await startToy();
  for (let i = 0; i < 300; i++) await openWire(toy.port);
  await until(() => toy.driver.connections <= 50, "the oldest are closed");
  await linked(other, toy);
  expect(toy.turned.length).toBeGreaterThanOrEqual(250);
  expect(toy.turned.map(({ why }) => why)).toContain("too-many-silent");
  await until(() => toy.driver.connections === 1, "the silent ones are gone");
  expect(toy.turned.at(-1)).toMatchObject({ why: "took-too-long" });
  expect(toy.core.told).toEqual(["up 1 native"]);
});

test("a native link has no maximum lifetime", async () => {
  const options = { connectionLifeMs: 1_000, undecidedLifeMs: 1_000, lingerMs: 1_000 };
  const [from, to] = [await startToy(options), await startToy(options)];
  const link = await linked(from, to);
  await sleep(1_300);
  from.send(link, probe(1));
  await until(() => to.core.messages.length === 1, "it still carries");
});

test("a message that can't be encoded is dropped and reported, and no other is lost", async () => {
  const toy = await startToy();
  const wire = (await openWire(toy.port)).say(spoken());
  await until(() => toy.core.told.length === 1, "up");
  toy.send(1, probe(1), probe(-1), probe(2));
  await until(() => heardOn(wire).length === 2, "the others are heard");
  expect(heardOn(wire)).toEqual([probe(1), probe(2)]);
  expect(toy.turned).toMatchObject([{ why: "unwritable", error: expect.any(RangeError) }]);
});

test("a flooding link does not starve another", async () => {
  const toy = await startToy({}, ({ effects }, link, message) => {
    if (message.type === "probe") effects.send(link, { type: "ack", nonce: message.nonce });
  });
  const flood = await openWire(toy.port);
  flood.say(spoken());
  const bulk = spoken(...Array.from({ length: 2_000 }, () => gossip(1, 200))).subarray(4);
  const flooding = setInterval(() => flood.socket.writableLength < 4_000_000 && flood.say(bulk), 1);
  atEnd(() => clearInterval(flooding));
  const quiet = await openWire(toy.port);
  quiet.say(spoken());
  for (let nonce = 1; nonce <= 20; nonce++) {
    quiet.say(spoken(probe(nonce)).subarray(4));
    await until(() => heardOn(quiet).length === nonce, "it is answered");
  }
  toy.core.messages.length = 0;
});

test("an overdue timer runs before the core receives delayed messages", async () => {
  const inputs: string[] = [];
  const toy = await startToy({}, (_core, _link, message) => {
    // A timer that was set before the first message could fire before it.
    if (inputs.length === 0) toy.core.nextWake = now() + 50;
    if (message.type === "probe") inputs.push(`probe ${message.nonce}`);
    // The first one blocks this process, until the timer is late. The other one waits at its socket.
    if (inputs.length === 1) for (const end = performance.now() + 100; performance.now() < end;);
  });
  toy.core.wake = () => {
    inputs.push("wake");
    toy.core.nextWake = Number.POSITIVE_INFINITY;
  };
  const wires = [await openWire(toy.port), await openWire(toy.port)];
  for (const wire of wires) wire.say(spoken());
  await until(() => toy.core.told.length === 2, "both are up");
  for (const [index, wire] of wires.entries()) wire.say(spoken(probe(index)).subarray(4));
  await until(() => inputs.length === 3, "all has come");
  expect(inputs).toEqual(["probe 0", "wake", "probe 1"]);
});

function straight(number: number, wantsReceipt = false): Straight {
  const { batch } = gossip(number, 10);
  return { type: "straight", number, heard: 0, ageMs: 0, audience: 0, isRetained: true, wantsReceipt, batch };
}

test("a single batch is written within the input, and so is one whose ack is awaited", async () => {
  const [from, to] = [await startToy(), await startToy()];
  const link = await linked(from, to);
  const writes = countWrites();
  from.send(link, { ...straight(1), ageMs: 250 });
  expect(writes.count).toBe(0);
  from.send(link, straight(2), straight(3));
  expect(writes.count).toBe(1);
  from.send(link, straight(4, true));
  expect(writes.count).toBe(2);
});

test.each([
  [10, false, 20],
  [0.05, false, 10],
  [0.05, true, 20],
])("twenty batches %f ms apart (unref: %s) cause %i separate writes", async (apartMs, isUnref, expected) => {
  const [from, to] = [await startToy(), await startToy()];
  const link = await linked(from, to);
  if (isUnref) from.driver.unref();
  let at = performance.now() + 10;
  vi.spyOn(performance, "now").mockImplementation(() => at);
  const writes = countWrites();
  for (let number = 1; number <= 20; number++, at += apartMs) {
    from.send(link, straight(number));
    await Promise.resolve();
  }
  expect(writes.count).toBe(expected);
  await until(() => to.core.messages.length === 20, "all have arrived");
});

test.each([
  [0, 1],
  [100, 8],
])("eight progress steps %i ms apart cause %i reports to the core", async (apartMs, expected) => {
  const toy = await startToy();
  let told = 0;
  Object.assign(toy.core, { receiving: () => told++ });
  let at = performance.now();
  vi.spyOn(performance, "now").mockImplementation(() => at);
  const wire = await openWire(toy.port);
  const reads = vi.spyOn(NativeReader.prototype, "push");
  const readBytes = () => reads.mock.calls.reduce((sum, [bytes]) => sum + bytes.length, 0);
  const bytes = spoken(gossip(1, 9 * progressBytes));
  for (let step = 1; step <= 8; step++, at += apartMs) {
    wire.say(bytes.subarray((step - 1) * progressBytes, step * progressBytes));
    await until(() => readBytes() === step * progressBytes, "the step is read");
  }
  expect(told).toBe(expected);
});

test.each([
  [true, 0],
  [false, 1],
])("a request (answered at once: %s) sets %i timers for its ack", async (isAnswered, expected) => {
  const toy = await startToy({}, (core) => {
    core.nextWake = Date.now() + 777_000;
    if (isAnswered) queueMicrotask(() => toy.driver.call(() => core.wake()));
  });
  const wire = await openWire(toy.port);
  wire.say(spoken());
  await until(() => toy.core.told.length === 1, "the link is up");
  // The deadline for the first bytes has left a timer, which this input replaces.
  toy.driver.call((core, now) => Object.assign(core, { nextWake: now }));
  const timeouts = vi.spyOn(globalThis, "setTimeout");
  await until(() => toy.core.nextWake === Number.POSITIVE_INFINITY, "the timer has fired");
  const { batch, tree: to } = gossip(1, 10);
  wire.say(
    spoken({ type: "direct", to, toEpoch: 1, kind: "question", about: 0, first: 1, heard: 0, batch }).subarray(4),
  );
  await until(() => toy.core.messages.length === 1, "the question has come");
  expect(timeouts.mock.calls.filter(([, delayMs = 0]) => delayMs > 700_000 && delayMs < 800_000)).toHaveLength(
    expected,
  );
});
