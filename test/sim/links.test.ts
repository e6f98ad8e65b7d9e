import { describe, expect, test } from "vitest";
import { addressOf } from "../support/numbered.ts";
import { seededRuns } from "../support/seeded.ts";
import { nobody, Stage, say } from "./toys.ts";

describe("dialing", () => {
  test("gives the acceptor its link after one latency and the dialer after a round trip", () => {
    const stage = new Stage();
    const [a, b] = [stage.start(1), stage.start(2)];
    a.call((core) => core.effects.dial(b.address));
    stage.network.run(1_000);
    expect(b.core.log).toEqual(["10 up 10.0.0.1:49152"]);
    expect(a.core.log).toEqual(["20 up 10.0.0.2:5000"]);
    expect(a.core.links).not.toEqual(b.core.links);
  });

  test("each outgoing connection has its own source port", () => {
    const stage = new Stage();
    const [a, b] = [stage.start(1), stage.start(2)];
    a.call((core) => {
      core.effects.dial(b.address);
      core.effects.dial(b.address);
    });
    stage.network.run(1_000);
    expect(b.core.log).toEqual(["10 up 10.0.0.1:49152", "10 up 10.0.0.1:49153"]);
  });

  test("is refused after a round trip if no process listens, or the listener has crashed", () => {
    const stage = new Stage();
    const [a, b] = [stage.start(1), stage.start(2)];
    b.crash();
    a.call((core) => {
      core.effects.dial(nobody);
      core.effects.dial(b.address);
    });
    stage.network.run(1_000);
    expect(a.core.log).toEqual(["20 down refused", "20 down refused"]);
  });

  test("one's own address gives the process both sides of the link, under two ids", () => {
    const stage = new Stage();
    const a = stage.start(1);
    stage.network.partition([[a.address]]);
    const link = a.call((core) => core.effects.dial(a.address));
    stage.network.run(20);
    say(a, link, "me");
    stage.network.run(20);
    expect(a.core.log).toEqual(["10 up 10.0.0.1:49152", "20 up 10.0.0.1:5000", "30 me"]);
    expect(new Set(a.core.links).size).toBe(2);
  });

  test("times out after 120 s if the path stays closed in either direction", () => {
    for (const [from, to] of [[1, 2] as const, [2, 1] as const]) {
      const stage = new Stage();
      const [a, b] = [stage.start(1), stage.start(2)];
      stage.network.cut(addressOf(from), addressOf(to));
      a.call((core) => core.effects.dial(b.address));
      stage.network.run(130_000);
      expect(a.core.log).toEqual(["120000 down timeout"]);
      expect(b.core.log).toEqual([]);
    }
  });

  test("succeeds at the next SYN after the path opens: 1, 3, 7, 15, 31 or 63 s after its start", () => {
    for (const [healAtMs, upAtMs] of [
      [500, 1_020],
      [2_999, 3_020],
      [8_000, 15_020],
      [40_000, 63_020],
    ] as const) {
      const stage = new Stage();
      const [a, b] = [stage.start(1), stage.start(2)];
      stage.network.partition([[a.address], [b.address]]);
      a.call((core) => core.effects.dial(b.address));
      stage.network.run(healAtMs);
      stage.network.heal();
      stage.network.run(130_000);
      expect(a.core.log).toEqual([`${upAtMs} up 10.0.0.2:5000`]);
    }
  });

  test("a dial that is canceled after it was accepted resets the other side", () => {
    const stage = new Stage();
    const [a, b] = [stage.start(1), stage.start(2)];
    const link = a.call((core) => core.effects.dial(b.address));
    stage.network.run(15);
    a.call((core) => core.effects.close(link));
    stage.network.run(1_000);
    expect(a.core.log).toEqual([]);
    expect(b.core.log).toEqual(["10 up 10.0.0.1:49152", "30 down reset"]);
  });

  test("a dial that is canceled before it arrives is invisible to the other side", () => {
    const stage = new Stage();
    const [a, b] = [stage.start(1), stage.start(2)];
    const link = a.call((core) => core.effects.dial(b.address));
    stage.network.run(5);
    a.call((core) => core.effects.close(link));
    stage.network.run(1_000);
    expect([a.core.log, b.core.log]).toEqual([[], []]);
  });
});

describe("a link", () => {
  test("carries messages both ways after one latency each", () => {
    const stage = new Stage();
    const { a, b, toA, toB } = stage.pair();
    b.core.onMessage = (link) => b.core.effects.send(link, "pong");
    say(a, toB, "ping");
    stage.network.run(1_000);
    expect(b.core.log).toEqual(["30 ping"]);
    expect(a.core.log).toEqual(["40 pong"]);
    expect(b.core.links).toEqual([toA]);
  });

  seededRuns("keeps the order of one direction through any latency and loss", 7, (randomSeed) => {
    const stage = new Stage({ randomSeed });
    const { a, b, toB } = stage.pair();
    stage.network.setLatency([1, 300]);
    stage.network.setLoss(0.2);
    const sent = Array.from({ length: 200 }, (_, n) => `m${n}`);
    for (const message of sent) {
      say(a, toB, message);
      stage.network.run(7);
    }
    stage.network.run(60_000);
    expect(b.core.log.map((line) => line.split(" ")[1])).toEqual(sent);
    expect(stage.network.counters.retransmissions).toBeGreaterThan(0);
  });

  test("delivers the data sent before a close, and then the close", () => {
    const stage = new Stage();
    const { a, b, toB } = stage.pair();
    stage.network.setLatency([1, 300]);
    a.call((core) => {
      for (const message of ["1", "2", "3"]) core.effects.send(toB, message);
      core.effects.close(toB);
    });
    stage.network.run(2_000);
    expect(b.core.log.map((line) => line.replace(/^\d+ /, ""))).toEqual(["1", "2", "3", "ended"]);
    expect(a.core.log).toEqual([]);
  });

  test("still carries messages the other way after one side has ended it", () => {
    const stage = new Stage();
    const { a, b, toA, toB } = stage.pair();
    say(a, toB, "question");
    a.call((core) => core.effects.end(toB));
    stage.network.run(100);
    say(b, toA, "answer");
    b.call((core) => core.effects.close(toA));
    stage.network.run(100);
    expect(b.core.log).toEqual(["30 question", "30 ended"]);
    expect(a.core.log).toEqual(["130 answer", "130 down closed"]);
  });

  test("is closed for both sides once both have ended it", () => {
    const stage = new Stage();
    const { a, b, toA, toB } = stage.pair();
    a.call((core) => core.effects.end(toB));
    stage.network.run(100);
    b.call((core) => core.effects.end(toA));
    stage.network.run(100);
    expect(b.core.log).toEqual(["30 ended", "120 down closed"]);
    expect(a.core.log).toEqual(["130 down closed"]);
  });

  test("after a simultaneous close, neither side gets further events", () => {
    const stage = new Stage();
    const { a, b, toA, toB } = stage.pair();
    say(a, toB, "too late");
    a.call((core) => core.effects.close(toB));
    b.call((core) => core.effects.close(toA));
    stage.network.run(1_000);
    expect([a.core.log, b.core.log]).toEqual([[], []]);
  });

  test("sending to a closed side causes a reset", () => {
    const stage = new Stage();
    const { a, b, toA, toB } = stage.pair();
    a.call((core) => core.effects.close(toB));
    stage.network.run(100);
    say(b, toA, "anybody", "there");
    stage.network.run(100);
    say(b, toA, "more");
    stage.network.run(100);
    expect(a.core.log).toEqual([]);
    expect(b.core.log).toEqual(["30 ended", "140 down reset"]);
  });

  test("loses nothing that was sent before a close, even if the other side sends meanwhile", () => {
    const stage = new Stage();
    const { a, b, toA, toB } = stage.pair();
    stage.network.cut(a.address, b.address);
    say(a, toB, "last words");
    a.call((core) => core.effects.close(toB));
    say(b, toA, "unread");
    stage.network.run(100);
    stage.network.heal();
    stage.network.run(1_000);
    expect(b.core.log).toEqual(["230 last words", "230 ended", "230 down reset"]);
  });

  test("throws if it is used before it is up or after its end, or if its id is unknown", () => {
    const stage = new Stage();
    const { a, b, toB } = stage.pair();
    const dialing = a.call((core) => core.effects.dial(b.address));
    expect(() => say(a, dialing, "early")).toThrow(expect.objectContaining({ code: "link-not-up" }));
    expect(() => a.call((core) => core.effects.end(dialing))).toThrow(expect.objectContaining({ code: "link-not-up" }));
    expect(() => say(a, 999, "never")).toThrow(expect.objectContaining({ code: "link-unknown" }));
    a.call((core) => core.effects.end(toB));
    expect(() => say(a, toB, "late")).toThrow(expect.objectContaining({ code: "link-ended" }));
  });

  test("sending on or closing a link that is down does nothing", () => {
    const stage = new Stage();
    const { a, b, toB } = stage.pair();
    b.crash();
    stage.network.run(100);
    say(a, toB, "hello?");
    a.call((core) => {
      core.effects.end(toB);
      core.effects.close(toB);
    });
    expect(a.core.log).toEqual(["30 down reset"]);
    expect(stage.network.counters.messages).toBe(0);
  });

  test("delivers the message that the option recheck returns", () => {
    const stage = new Stage({ recheck: (message) => `${message}!` });
    const { a, b, toB } = stage.pair();
    say(a, toB, "hi");
    stage.network.run(100);
    expect(b.core.log).toEqual(["30 hi!"]);
  });
});

describe("loss", () => {
  test("total loss breaks a link on both sides after six transmissions", () => {
    const stage = new Stage();
    const { a, b, toB } = stage.pair();
    stage.network.setLoss(1);
    say(a, toB, "nothing gets through");
    stage.network.run(20_000);
    const gaveUpAt = 20 + 200 + 400 + 800 + 1_600 + 3_200;
    expect(a.core.log).toEqual([`${gaveUpAt} down reset`]);
    expect(b.core.log).toEqual([`${gaveUpAt + 10} down reset`]);
  });

  test("total loss makes a dial time out", () => {
    const stage = new Stage({ lossRate: 1 });
    const [a, b] = [stage.start(1), stage.start(2)];
    a.call((core) => core.effects.dial(b.address));
    stage.network.run(130_000);
    expect(a.core.log).toEqual(["120000 down timeout"]);
  });
});

describe("a partition", () => {
  test("holds messages back and delivers them in order after it heals", () => {
    const stage = new Stage();
    const { a, b, toB } = stage.pair();
    stage.network.partition([[a.address]]);
    say(a, toB, "1", "2");
    stage.network.run(2_000);
    say(a, toB, "3");
    stage.network.heal();
    stage.network.run(1_000);
    say(a, toB, "4");
    stage.network.run(1_000);
    // Retransmissions are at 220, 620, 1420 and 3020 ms. The last is the first after the heal, and carries "4" too.
    expect(b.core.log).toEqual(["3030 1", "3030 2", "3030 3", "3030 4"]);
    expect(a.core.log).toEqual([]);
  });

  test("a partition of 120 s breaks a link at the sender, and the other side notices when it sends", () => {
    const stage = new Stage();
    const { a, b, toA, toB } = stage.pair();
    stage.network.partition([[a.address], [b.address]]);
    say(a, toB, "lost");
    stage.network.run(200_000);
    expect(a.core.log).toEqual(["120020 down timeout"]);
    stage.network.heal();
    stage.network.run(10_000);
    expect(b.core.log).toEqual([]);
    say(b, toA, "hello?");
    stage.network.run(1_000);
    expect(b.core.log).toEqual(["210040 down reset"]);
  });

  test("an idle link survives a partition", () => {
    const stage = new Stage();
    const { a, b, toB } = stage.pair();
    stage.network.partition([[a.address], [b.address]]);
    stage.network.run(3_600_000);
    stage.network.heal();
    say(a, toB, "still here");
    stage.network.run(100);
    expect(b.core.log).toEqual(["3600030 still here"]);
  });

  test("a one-way cut delivers in the open direction, but breaks the link for lack of acks", () => {
    const stage = new Stage();
    const { a, b, toA, toB } = stage.pair();
    stage.network.cut(b.address, a.address);
    say(a, toB, "1");
    stage.network.run(1_000);
    say(a, toB, "2");
    say(b, toA, "unheard");
    stage.network.run(200_000);
    expect(b.core.log).toEqual(["30 1", "1030 2", "121020 down timeout"]);
    expect(a.core.log).toEqual(["120020 down timeout"]);
  });

  test("a one-way cut that heals in time does no harm", () => {
    const stage = new Stage();
    const { a, b, toA, toB } = stage.pair();
    stage.network.cut(b.address, a.address);
    say(a, toB, "1");
    stage.network.run(60_000);
    stage.network.heal();
    stage.network.run(120_000);
    say(b, toA, "2");
    stage.network.run(100);
    expect(b.core.log).toEqual(["30 1"]);
    expect(a.core.log).toEqual(["180030 2"]);
  });

  test("does not stop packets that are already in flight", () => {
    const stage = new Stage();
    const { a, b, toB } = stage.pair();
    say(a, toB, "under way");
    stage.network.partition([[a.address]]);
    stage.network.run(100);
    expect(b.core.log).toEqual(["30 under way"]);
  });

  test("unlisted addresses form one group, and no address may be in two", () => {
    const stage = new Stage();
    const { a, b, toB } = stage.pair();
    stage.network.partition([[nobody]]);
    say(a, toB, "together");
    stage.network.run(100);
    expect(b.core.log).toEqual(["30 together"]);
    expect(() => stage.network.partition([[a.address], [a.address]])).toThrow(RangeError);
  });
});
