import { describe, expect, test } from "vitest";
import { queueHardMaxBytes, queueMaxBytes } from "../../src/sim/uplink.ts";
import { addressOf } from "../support/numbered.ts";
import { Stage, say } from "./toys.ts";

/** A message names its size in bytes after a colon, as in `x:500`. */
const measure = (message: string) => Number(message.split(":")[1]);

function narrow(bandwidth: { linkBytesPerS?: number; peerBytesPerS?: number }): Stage {
  const stage = new Stage({ measure });
  stage.network.setBandwidth(bandwidth);
  return stage;
}

describe("bandwidth", () => {
  test.each([["linkBytesPerS"], ["peerBytesPerS"]])("%s: each message waits for those before it", (name) => {
    const stage = narrow({ [name]: 1_000 });
    const { a, b, toB } = stage.pair();
    say(a, toB, "a:10", "b:10", "c:1");
    stage.network.run(100);
    // The messages are sent at 20 ms. Each byte takes a millisecond, and the latency is 10 ms.
    expect(b.core.log).toEqual(["40 a:10", "50 b:10", "51 c:1"]);
  });

  test("a burst on one link delays another by a window only, and the uplink stays full", () => {
    const stage = narrow({ peerBytesPerS: 1_000_000 });
    const { a, b, toB } = stage.pair();
    const c = stage.start(3);
    const toC = a.call((core) => core.effects.dial(c.address));
    stage.network.run(20);
    say(a, toB, ...Array.from({ length: 100 }, () => "burst:10000"));
    say(a, toC, "one:500", "two:500");
    stage.network.run(2_000);
    expect(c.core.log.slice(1)).toEqual(["71 one:500", "71 two:500"]);
    expect(b.core.log.at(-1)).toBe("1051 burst:10000");
  });

  test("waiting data arrives packet by packet after the uplink has slowed down", () => {
    const stage = narrow({ peerBytesPerS: 1_000_000 });
    const { a, b, toB } = stage.pair();
    const arrivals = [];
    b.core.receiving = (now) => arrivals.push(now);
    say(a, toB, "first:1", "large:50000");
    stage.network.setBandwidth({ peerBytesPerS: 14_600 });
    stage.network.run(4_000);
    expect(Math.max(...arrivals.slice(1).map((at, index) => at - arrivals[index]))).toBe(100);
  });

  test("a peer's limit is shared by its links, and a link's limit is not", () => {
    const logs = [{ peerBytesPerS: 1_000 }, { linkBytesPerS: 1_000 }].map((bandwidth) => {
      const stage = narrow(bandwidth);
      const { a, b, toB } = stage.pair();
      const c = stage.start(3);
      const toC = a.call((core) => core.effects.dial(c.address));
      stage.network.run(20);
      say(a, toB, "large:100");
      say(a, toC, "small:1");
      stage.network.run(200);
      return [b.core.log, c.core.log.slice(1)];
    });
    expect(logs).toEqual([
      [["150 large:100"], ["151 small:1"]],
      [["150 large:100"], ["51 small:1"]],
    ]);
  });

  test("a new limit also applies to queued data, and removing it flushes the queue", () => {
    const stage = narrow({ peerBytesPerS: 1_000 });
    const { a, b, toB } = stage.pair();
    say(a, toB, "a:100", "b:100", "c:1000");
    stage.network.run(50);
    stage.network.setBandwidth({ peerBytesPerS: 10_000 }, [a.address]);
    stage.network.run(20);
    stage.network.setBandwidth(undefined);
    stage.network.setBandwidth(undefined, [a.address]);
    stage.network.run(100);
    // Half of `a` had left by 70 ms; the rest takes 5, `b` 10, and at 90 ms nothing is limited any more.
    expect(b.core.log).toEqual(["85 a:100", "95 b:100", "100 c:1000"]);
  });

  test("a lost packet blocks the data behind it, which stays in order", () => {
    const stage = narrow({ linkBytesPerS: 10_000 });
    const { a, b, toB } = stage.pair();
    const messages = Array.from({ length: 50 }, (_, i) => `${i}:20`);
    stage.network.setLoss(0.2);
    for (const message of messages) {
      say(a, toB, message);
      stage.network.run(7);
    }
    stage.network.setLoss(0);
    stage.network.run(10_000);
    expect(stage.network.counters.retransmissions).toBeGreaterThan(0);
    expect(b.core.log.map((line) => line.split(" ")[1])).toEqual(messages);
  });

  test("queued data does not cross a partition that starts later, and arrives when it heals", () => {
    const stage = narrow({ peerBytesPerS: 1_000 });
    const { a, b, toB } = stage.pair();
    say(a, toB, "a:100", "b:100");
    stage.network.run(50);
    stage.network.partition([[a.address]]);
    stage.network.run(300);
    expect(b.core.log).toEqual([]);
    stage.network.heal();
    stage.network.run(2_000);
    expect(b.core.log.map((line) => line.split(" ")[1])).toEqual(["a:100", "b:100"]);
  });

  test("a core learns when congestion starts and ends, and a link breaks if its queue overflows", () => {
    const stage = narrow({ linkBytesPerS: 1_000_000 });
    const { a, toB } = stage.pair();
    say(a, toB, `a:${queueMaxBytes}`, "b:1", "c:1");
    stage.network.run(10_000);
    // The congestion ends with the first slice of 16 KiB that leaves less than a quarter of the limit.
    expect(a.core.log).toEqual(["20 congested", `${20 + Math.ceil((0.75 * queueMaxBytes + 16_384) / 1_000)} eased`]);
    say(a, toB, `d:${queueHardMaxBytes}`, "e:1");
    stage.network.run(10);
    expect(a.core.log.slice(2)).toEqual(["10020 congested", "10020 down reset"]);
  });

  test("the queued data of a killed process still leaves at the speed of its uplink, followed by a reset", () => {
    const stage = narrow({ peerBytesPerS: 1_000 });
    const { a, b, toB } = stage.pair();
    say(a, toB, "last words:50");
    a.crash();
    stage.network.run(200);
    expect(b.core.log).toEqual(["80 last words:50", "80 down reset"]);
  });

  test("a limit below one byte per second is rejected", () => {
    expect(() => narrow({ linkBytesPerS: 0 })).toThrow(RangeError);
    expect(() => narrow({ peerBytesPerS: Number.NaN })).toThrow(RangeError);
  });
});

describe("clogging", () => {
  test("a clog delays all traffic of a peer, and then delivers it in order", () => {
    const stage = new Stage();
    const { a, b, toB, toA } = stage.pair();
    stage.network.clog([a.address], 1_000);
    say(a, toB, "1");
    stage.network.run(500);
    say(a, toB, "2", "3");
    say(b, toA, "4");
    stage.network.run(2_000);
    expect(b.core.log).toEqual(["1020 1", "1020 2", "1020 3"]);
    expect(a.core.log).toEqual(["1020 4"]);
    expect(stage.network.counters.retransmissions).toBe(0);
    say(a, toB, "5");
    stage.network.run(100);
    expect(b.core.log.at(-1)).toBe("2530 5");
  });

  test("a one-way clog does not delay the opposite direction", () => {
    const stage = new Stage();
    const { a, b, toB, toA } = stage.pair();
    stage.network.clogOneWay(a.address, b.address, 300);
    say(a, toB, "1");
    say(b, toA, "2");
    stage.network.run(1_000);
    expect([...b.core.log, ...a.core.log]).toEqual(["320 1", "30 2"]);
  });

  test("a clog also delays dials", () => {
    const stage = new Stage();
    const [a, b] = [stage.start(1), stage.start(2)];
    stage.network.clog([b.address], 500);
    a.call((core) => core.effects.dial(b.address));
    stage.network.run(1_000);
    expect(a.core.log).toEqual([`510 up ${addressOf(2)}`]);
  });
});
