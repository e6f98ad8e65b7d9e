/** The two ends of one connection in virtual time, with a model of TCP and of the datagrams between them. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { LossWatch } from "../../../../src/protocol/core/links/loss-watch.ts";
import {
  aheadMaxBytes,
  type Datagram,
  repeatMaxBytes,
  StreamRepair,
  tailMaxBytes,
} from "../../../../src/protocol/core/links/stream-repair.ts";
import { seededRandom } from "../../../../src/protocol/core/random.ts";
import { propertyRuns } from "../../../support/seeded.ts";

/** Bytes flow from `sender` to `receiver`. Time passes in whole milliseconds. */
class Wire {
  now = 1_000;
  written = 0;
  streamed = 0;
  readonly sent: (Datagram & { at: number; isAck: boolean })[] = [];
  readonly senderWatch = new LossWatch();
  readonly receiverWatch = new LossWatch();
  readonly sender = new StreamRepair((datagram) => this.#post(datagram, this.receiver), this.senderWatch);
  readonly receiver = new StreamRepair((datagram) => this.#post(datagram, this.sender), this.receiverWatch);
  oneWayMs: number;
  /** After how many milliseconds each copy of a datagram arrives. */
  delaysOf = (_: Datagram): number[] => [this.oneWayMs];
  #due: { at: number; run: () => void }[] = [];
  #tcpFreeAt = 0;

  constructor(oneWayMs = 1) {
    this.oneWayMs = oneWayMs;
    for (const side of [this.sender, this.receiver]) side.open(this.now, 0, false);
  }

  /** @param lateMs - the time that TCP needs to recover these bytes */
  write(length: number, lateMs = 0): void {
    this.written += length;
    this.#tcpFreeAt = Math.max(this.#tcpFreeAt, this.now + this.oneWayMs + lateMs);
    const run = () => {
      this.streamed += length;
      this.receiver.read(this.now, length);
    };
    this.#due.push({ at: this.#tcpFreeAt, run });
    this.sender.wrote(this.now, length);
  }

  run(ms: number): void {
    for (const end = this.now + ms; this.now < end;) {
      const next = Math.min(end, this.sender.nextWake, this.receiver.nextWake, ...this.#due.map(({ at }) => at));
      this.now = Math.max(this.now + 1, Math.ceil(next));
      const due = this.#due.filter(({ at }) => at <= this.now);
      this.#due = this.#due.filter(({ at }) => at > this.now);
      for (const { run } of due) run();
      for (const side of [this.sender, this.receiver]) if (side.nextWake <= this.now) side.wake(this.now);
    }
  }

  /** Writes bytes whose packet is lost. @returns the time until the receiver has them */
  lose(length: number): number {
    const since = this.now;
    this.write(length, 200);
    while (this.receiver.taken < this.written) this.run(1);
    const tookMs = this.now - since;
    this.run(500);
    return tookMs;
  }

  traffic(writes: number, length = 300, everyMs = 300): void {
    for (let i = 0; i < writes; i++) {
      this.write(length);
      this.run(everyMs);
    }
  }

  #post(datagram: Datagram, to: StreamRepair): void {
    this.sent.push({ ...datagram, at: this.now, isAck: to === this.sender });
    for (const ms of this.delaysOf(datagram))
      this.#due.push({ at: this.now + ms, run: () => to.receive(this.now, datagram) });
  }
}

/** A wire whose ends have seen losses, and have measured the round trip. */
function lossyWire(oneWayMs = 1): Wire {
  const wire = new Wire(oneWayMs);
  wire.lose(2_048);
  wire.traffic(10);
  wire.sent.length = 0;
  return wire;
}

describe("on a healthy network", () => {
  test("one ack follows each 2 KiB, and nothing is repeated", () => {
    const wire = new Wire();
    wire.traffic(256, 256);
    expect(wire.sent.map(({ kind }) => kind)).toEqual(Array(32).fill("ack"));
  });

  test("a fast stream gets four acks per second", () => {
    const wire = new Wire();
    wire.traffic(10_000, 10_000, 1);
    expect(wire.sent.map(({ kind }) => kind)).toEqual(Array(40).fill("ack"));
  });

  test("a receiver that pauses gets one probe for each sample, and no side concludes that there is loss", () => {
    const wire = new Wire();
    wire.oneWayMs = 300;
    wire.traffic(1, 2_048, 1_000);
    expect(wire.sent.map(({ kind, length }) => `${kind} ${length}`)).toEqual(["repeat 0", "ack 0", "had 0"]);
    expect([wire.senderWatch, wire.receiverWatch].map((watch) => watch.isAlert(wire.now))).toEqual([false, false]);
  });

  test("connections with the same traffic take their samples at different moments", () => {
    const sampledWrites = [0, 700, 1_400].map((salt) => {
      const wire = new Wire();
      for (const side of [wire.sender, wire.receiver]) side.open(wire.now, salt, false);
      wire.traffic(8, 256);
      return wire.sent.map(({ offset }) => offset / 256);
    });
    expect(sampledWrites).toEqual([[8], [6], [3]]);
  });
});

describe("the first lost packets", () => {
  test("wait for TCP unless they are a sample, which is repaired after 100 ms and makes the peer alert", () => {
    const wire = new Wire();
    const timesMs = Array.from({ length: 10 }, () => wire.lose(256));
    expect(timesMs.slice(0, 8)).toEqual([...Array(7).fill(201), 103]);
    for (const ms of timesMs.slice(8)) expect(ms).toBeLessThan(10);
  });

  test("alert the other sides of all connections, which don't pass that on", () => {
    const wire = new Wire();
    const told: Datagram[] = [];
    new StreamRepair((datagram) => told.push(datagram), wire.senderWatch).open(wire.now, 0, false);
    wire.lose(2_048);
    expect(told).toMatchObject([{ kind: "repeat", length: 0, hasSeenLoss: true }]);

    const [watch, answers] = [new LossWatch(), [] as Datagram[]];
    const third = new StreamRepair((datagram) => answers.push(datagram), watch);
    third.open(wire.now, 0, false);
    third.receive(wire.now, told[0]!);
    expect(answers).toMatchObject([{ kind: "had", hasSeenLoss: false }]);
    expect([9_999, 10_000].map((ms) => watch.isAlert(wire.now + ms))).toEqual([true, false]);
  });
});

describe("after a loss", () => {
  test("a repeat that is lost too is followed by others, long before TCP's timeout", () => {
    const wire = lossyWire();
    let losses = 3;
    wire.delaysOf = () => (losses-- > 0 ? [] : [1]);
    expect(wire.lose(300)).toBeLessThan(20);
    expect(losses).toBeLessThan(0);
  });

  test("bytes that were lost just before it are repeated too", () => {
    const wire = new Wire();
    wire.lose(2_048);
    wire.run(60_000);
    wire.write(300, 10_000);
    wire.senderWatch.onLoss(wire.now);
    expect(wire.lose(300)).toBeLessThan(20);
  });

  test("a tail of several packets is repaired, and a longer one is left to TCP", () => {
    expect(lossyWire().lose(tailMaxBytes)).toBeLessThan(10);
    const wire = lossyWire();
    expect(wire.lose(tailMaxBytes + 1)).toBe(201);
    expect(wire.sent.filter(({ length }) => length > 0)).toEqual([]);
  });

  test("on a long path, a copy leaves with the write, so a loss costs no time", () => {
    expect(lossyWire(10).lose(300)).toBe(10);
  });

  test("a queue that delays the acks turns repeats into probes", () => {
    const wire = lossyWire();
    for (const oneWayMs of [20, 60, 150]) {
      wire.oneWayMs = oneWayMs;
      wire.sent.length = 0;
      wire.traffic(1, 300, 1_000);
    }
    expect(wire.sent.filter(({ kind }) => kind === "repeat").length).toBeGreaterThan(0);
    expect(wire.sent.filter(({ length }) => length > 0)).toEqual([]);
  });

  test("a full uplink, whose TCP holds back every write, gets few repeats", () => {
    const wire = lossyWire();
    const { written } = wire;
    wire.oneWayMs = 100;
    for (let i = 0; i < 1_000; i++) {
      wire.write(1_000, 1_000);
      wire.run(150);
    }
    const repeated = wire.sent.reduce((sum, { length }) => sum + length, 0);
    expect(repeated).toBeGreaterThan(0);
    expect(repeated / (wire.written - written)).toBeLessThan(0.3);
  });

  test.each([
    ["after 30 s", (wire: Wire) => wire.run(41_000)],
    ["sooner in a busy network", (wire: Wire) => wire.traffic(2_100, 300, 10)],
  ])("both sides are quiet again %s", (_, wait) => {
    const wire = lossyWire();
    wait(wire);
    expect([wire.senderWatch, wire.receiverWatch].map((watch) => watch.isAlert(wire.now))).toEqual([false, false]);
  });

  test("datagrams run at most 64 KiB ahead of a stuck TCP connection", () => {
    const wire = lossyWire();
    const { streamed } = wire;
    for (let i = 0; i < 100; i++) {
      wire.write(1_024, 100_000);
      wire.run(50);
    }
    expect(wire.receiver.taken - streamed).toBe(aheadMaxBytes);
  });
});

test("where UDP is blocked, a sender soon probes only once a minute, and resumes when it is answered", () => {
  const wire = new Wire();
  wire.delaysOf = () => [];
  for (let second = 0; second < 600; second++) {
    wire.sender.read(wire.now, 1);
    wire.traffic(1, 2_048, 1_000);
  }
  expect(wire.sent.filter(({ isAck }) => !isAck)).toHaveLength(16 + 9);
  wire.delaysOf = () => [1];
  wire.traffic(1, 2_048, 1_000);
  expect(wire.lose(2_048)).toBeLessThan(110);
});

test("after an outage of TCP and UDP alike, repairs resume at once", () => {
  const wire = lossyWire();
  wire.delaysOf = () => [];
  wire.write(300, 20_000);
  wire.run(20_500);
  wire.delaysOf = () => [1];
  expect(wire.lose(300)).toBeLessThan(200);
});

test("whatever happens to packets, the stream only continues, repeats stay within the tail, and all falls silent", () => {
  const step = fc.record({
    length: fc.oneof(fc.integer({ min: 1, max: 400 }), fc.integer({ min: 1, max: 10_000 })),
    lateMs: fc.constantFrom(0, 0, 0, 5, 200, 600),
    pauseMs: fc.constantFrom(0, 1, 7, 50, 400),
  });
  const network = fc.record({ seed: fc.nat(), oneWayMs: fc.integer({ min: 1, max: 60 }), percent: fc.nat(60) });
  fc.assert(
    fc.property(network, fc.array(step, { maxLength: 60 }), ({ seed, oneWayMs, percent }, steps) => {
      const [wire, random] = [new Wire(oneWayMs), seededRandom(seed)];
      const repeats: Datagram[] = [];
      wire.delaysOf = (datagram) => {
        if (datagram.length > 0) {
          expect(datagram.length).toBeLessThanOrEqual(repeatMaxBytes);
          expect(datagram.offset).toBeGreaterThanOrEqual(wire.written - tailMaxBytes);
          expect(datagram.offset + datagram.length).toBeLessThanOrEqual(wire.written);
          repeats.push(datagram);
        }
        const copies = random.below(100) < percent ? 0 : 1 + Number(random.below(10) === 0);
        return Array.from({ length: copies }, () => oneWayMs + random.below(20));
      };
      let taken = 0;
      for (const { length, lateMs, pauseMs } of steps) {
        wire.write(length, lateMs);
        wire.run(pauseMs);
        let reach = wire.streamed;
        for (const { offset, length } of repeats.toSorted((one, other) => one.offset - other.offset))
          if (offset <= reach) reach = Math.max(reach, offset + length);
        expect(wire.receiver.taken).toBeGreaterThanOrEqual(Math.max(taken, wire.streamed));
        expect(wire.receiver.taken).toBeLessThanOrEqual(reach);
        taken = wire.receiver.taken;
      }
      wire.run(60_000);
      expect(wire.receiver.taken).toBe(wire.written);
      expect(wire.sent.filter(({ at }) => at > wire.now - 30_000)).toEqual([]);
    }),
    { numRuns: propertyRuns(150) },
  );
});

test("a peer that lies in its datagrams gets a bounded answer, and only bytes of the tail", () => {
  const offset = fc.oneof(fc.nat(20_000), fc.nat(2 ** 31));
  const lie = fc.record({
    kind: fc.constantFrom("repeat", "ack", "delayed-ack", "had", "lacked"),
    offset,
    length: fc.nat(repeatMaxBytes),
    sentAt: offset,
    hasSeenLoss: fc.boolean(),
  });
  fc.assert(
    fc.property(fc.array(fc.tuple(lie, fc.nat(3_000), fc.nat(300)), { maxLength: 60 }), (steps) => {
      let [now, written, sent] = [0, 0, [] as Datagram[]];
      const repair = new StreamRepair((datagram) => sent.push(datagram), new LossWatch());
      repair.open(now, 0, false);
      for (const [datagram, length, pauseMs] of steps) {
        written += length;
        repair.wrote(now, length);
        now += pauseMs;
        if (repair.nextWake <= now) repair.wake(now);
        const before = sent.length;
        repair.receive(now, datagram);
        expect(sent.length - before).toBeLessThanOrEqual(tailMaxBytes / repeatMaxBytes);
        for (const one of sent.filter(({ length }) => length > 0)) {
          expect(one.offset).toBeGreaterThanOrEqual(written - tailMaxBytes);
          expect(one.offset + one.length).toBeLessThanOrEqual(written);
        }
        expect(repair.nextWake).not.toBeNaN();
        expect(repair.taken).toBeLessThanOrEqual(aheadMaxBytes);
        sent = [];
      }
    }),
    { numRuns: propertyRuns(150) },
  );
});
