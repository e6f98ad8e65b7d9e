/** For each rule of the checker, a history that violates it, and a similar one that does not. */
import { describe, expect, test } from "vitest";
import { isExcused, resultOrStatedError } from "../../../../tools/checker/common/checks/calls.ts";
import { failuresAreNoticed } from "../../../../tools/checker/common/checks/detection.ts";
import { noFalseGap } from "../../../../tools/checker/common/checks/gaps.ts";
import { noIdleWorker } from "../../../../tools/checker/common/checks/jobs.ts";
import { dropsAreReported, noIdleDrop } from "../../../../tools/checker/common/checks/loops.ts";
import { aliveMeansAlive } from "../../../../tools/checker/common/checks/members.ts";
import { callsArrive, handlersKeepUp } from "../../../../tools/checker/common/checks/progress.ts";
import type { Call, Loop, Outage } from "../../../../tools/checker/common/plan.ts";
import { Story } from "./histories.ts";

const freeze = (slot: number, forMs = 8_000): Outage => ({ do: "freeze", slot, forMs });
const partition = (slot: number, others: number[], forMs = 8_000): Outage => ({ do: "partition", slot, others, forMs });
const three = [{}, {}, {}];
const four = [{}, {}, {}, {}];

describe("a false death", () => {
  const isReported = (story: Story) => story.add(25_000, 1, { event: "dead", subject: "p2" }).violates(aliveMeansAlive);

  test("is excused by an outage of either process, but not of a third one", () => {
    const reported = [0, 1, 2].map((slot) => isReported(new Story(three).outage(20_000, freeze(slot))));
    expect(reported).toEqual([false, false, true]);
  });

  test("is excused by a partition only between its sides", () => {
    expect(isReported(new Story(three).outage(20_000, partition(1, [0])))).toBe(false);
    expect(isReported(new Story(three).outage(20_000, partition(2, [0, 1])))).toBe(true);
  });

  test("is excused by an outage of a possible relay if one of the processes is behind a NAT", () => {
    const slots = [{}, { isBehindNat: true }, {}, { isBehindNat: true }];
    expect(isReported(new Story(slots).outage(20_000, freeze(2)))).toBe(false);
    expect(isReported(new Story(slots).outage(20_000, freeze(3)))).toBe(true);
  });

  test("is not excused by a freeze within maxPauseMs", () => {
    const pausing = { maxPauseMs: 10_000 };
    expect(isReported(new Story([{}, pausing]).outage(20_000, freeze(1)))).toBe(true);
  });

  test("is excused by a declared pause during which other peers can't reach the process's port", () => {
    const partitioned = () => new Story([{}, { maxPauseMs: 10_000 }, {}]).outage(19_000, partition(2, [1]));
    expect([isReported(partitioned().outage(20_000, freeze(1))), isReported(partitioned())]).toEqual([false, true]);
  });

  test("is excused by freezes that exceed maxPauseMs together", () => {
    const story = new Story([{}, { maxPauseMs: 10_000 }]).outage(12_000, freeze(1)).outage(20_100, freeze(1));
    expect(isReported(story)).toBe(false);
  });
});

describe("an error", () => {
  function isReported(story: Story, plan: Call, code: string, at = 26_000): boolean {
    story.call(21_000, 1, plan, { at, code });
    return story.violates(resultOrStatedError);
  }

  test("of a retried request may be a refusal once failovers have used up its timeout", () => {
    const reports = (at: number) => {
      const story = new Story(three);
      const call = story.call(21_000, 1, { kind: "request", retry: true }, { at, code: "busy" });
      story.run(at - 1_000, 2, call, "responder").add(at - 900, 2, { event: "ending", how: "crash" });
      return story.violates(resultOrStatedError);
    };
    expect([reports(50_900), reports(30_000)]).toEqual([false, true]);
  });

  test("of a request may be a refusal if it would wait over 1 s in a queue that has not been empty for 25 s", () => {
    const reports = (fromMs: number, toMs: number) => {
      const story = new Story(three);
      for (let at = fromMs; at < toMs; at += 500)
        story.run(at, 2, story.call(fromMs, 3, { kind: "job", computeMs: 500 }), "worker");
      story.call(50_100, 1, { kind: "request" }, { at: 50_500, code: "busy" });
      return story.violates(resultOrStatedError);
    };
    expect([reports(24_000, 52_000), reports(27_000, 52_000), reports(24_000, 50_500)]).toEqual([false, true, true]);
  });

  describe("of a request that is refused on a forecast", () => {
    /** A slow handler and then some quick ones have run, and quick requests are waiting. */
    function reports({ slowAt = 19_000, computeMs = 2_000, quick = 0, waiting = 20 }) {
      const story = new Story([{ concurrency: 0 }, {}]);
      story.run(slowAt, 2, story.call(slowAt, 1, { kind: "request", computeMs }), "responder");
      for (let count = 0; count < quick + waiting; count++) {
        const beganAt = count < quick ? 20_999 : 21_200;
        story.run(beganAt, 2, story.call(20_000, 1, { kind: "request" }), "responder");
      }
      return isReported(story, { kind: "request" }, "busy", 21_100);
    }

    test("is excused if the waiting requests would be too many at the cost of the last ones", () => {
      expect([reports({}), reports({ waiting: 10 }), reports({ computeMs: 1_000 })]).toEqual([false, true, true]);
    });

    test("is not excused by one slow handler among quick ones", () => {
      const slowAt = 18_999;
      expect([reports({ slowAt }), reports({ slowAt, quick: 1 })]).toEqual([false, true]);
    });

    test("is not excused by a slow handler that ended before the requests were made", () => {
      expect(reports({ slowAt: 10_000 })).toBe(true);
    });
  });

  test("of a send is excused only by an outage of its own path", () => {
    const reports = (slot: number) =>
      isReported(new Story(three).outage(20_000, freeze(slot)), { kind: "send", to: 1 }, "gone");
    expect([reports(1), reports(2)]).toEqual([false, true]);
  });

  test("of a request is excused only by an outage of the responder that ran it", () => {
    const reports = (slot: number) => {
      const story = new Story(three).outage(20_000, freeze(slot));
      const call = story.call(21_000, 1, { kind: "request" }, { at: 51_000, code: "timeout" });
      return story.run(21_001, 2, call, "responder").violates(resultOrStatedError);
    };
    expect([reports(1), reports(2)]).toEqual([false, true]);
  });

  test("of a publish is excused only if no peer could acknowledge it", () => {
    const reports = (outage: Outage) =>
      isReported(new Story(three).outage(20_000, outage), { kind: "publish" }, "timeout");
    expect([reports(partition(0, [1, 2])), reports(partition(0, [1]))]).toEqual([false, true]);
  });

  test("of a publish during a declared pause may be a timeout, but never the error 'alone'", () => {
    const paused = (forMs: number) => new Story([{}, { maxPauseMs: 10_000 }]).outage(20_000, freeze(1, forMs));
    expect(isReported(paused(8_000), { kind: "publish" }, "timeout")).toBe(false);
    expect(isReported(paused(3_000), { kind: "publish" }, "timeout")).toBe(true);
    expect(isReported(paused(8_000), { kind: "publish" }, "alone")).toBe(true);
  });

  test("of a publish is not excused by a bystander's slow link, unless that is the only other peer", () => {
    const bystander = { concurrency: 0, isBystander: true, bytesPerS: 100_000 };
    const call: Call = { kind: "publish", bytes: 1_000_000 };
    expect(isReported(new Story([{}, {}, bystander]), call, "timeout")).toBe(true);
    expect(isReported(new Story([{}, bystander]), call, "timeout")).toBe(false);
  });

  test("counts as excused in the summary only for calls on an affected path", () => {
    const story = new Story(three).outage(20_000, freeze(2));
    for (const to of [1, 2]) story.call(21_000, 1, { kind: "send", to }, { at: 29_000, code: "resolved" });
    const { history } = story;
    expect([...history.calls.values()].map((call) => isExcused(history, call))).toEqual([false, true]);
  });
});

describe("progress", () => {
  /** Whether it is a violation that 200 kB take `tookMs` from the first process to the second. */
  function isLate(story: Story, tookMs: number): boolean {
    const call = story.call(20_000, 1, { kind: "publish", bytes: 200_000 });
    return story.run(20_000 + tookMs, 2, call, "subscriber").violates(callsArrive);
  }

  function withBusyWorker(): Story {
    const story = new Story(three);
    for (let at = 15_000; at < 60_000; at += 1_000)
      story.run(at, 2, story.call(15_000, 3, { kind: "job", computeMs: 1_000 }), "worker");
    return story;
  }

  test("is bounded by the speed of the link", () => {
    expect(isLate(new Story(three, { bytesPerS: 50_000 }), 10_000)).toBe(false);
    expect(isLate(new Story(three, { bytesPerS: 5_000_000 }), 10_000)).toBe(true);
  });

  test("may wait for some turns of a busy receiver, but not for its whole backlog of jobs", () => {
    expect([isLate(withBusyWorker(), 8_000), isLate(withBusyWorker(), 25_000)]).toEqual([false, true]);
  });

  test("does not depend on a bystander's slow link, nor on an outage of a third process", () => {
    expect(isLate(new Story([{}, {}, { isBystander: true, bytesPerS: 1_000 }]), 10_000)).toBe(true);
    expect(isLate(new Story(three).outage(19_000, freeze(2)), 10_000)).toBe(true);
    expect(isLate(new Story(three).outage(19_000, freeze(1)), 10_000)).toBe(false);
  });

  test("depends on a slow link once the process behind it subscribes to any of the publisher's messages", () => {
    const isLateAfter = (publisher: number, topic: string) => {
      const story = new Story([{}, {}, { topic: "invalidations", bytesPerS: 1_000 }]);
      story.call(10_000, publisher, { kind: "publish", topic }, { at: 10_010, code: "resolved" });
      return isLate(story, 10_000);
    };
    expect([isLateAfter(1, "invalidations"), isLateAfter(1, "rows"), isLateAfter(2, "invalidations")]).toEqual([
      false,
      true,
      true,
    ]);
  });

  test("depends on a busy third subscriber only if that subscriber is far enough behind for backpressure", () => {
    const isLateBehind = (megabytes: number) => {
      const story = new Story(three);
      for (let at = 15_000; at < 60_000; at += 1_000)
        story.run(at, 3, story.call(15_000, 3, { kind: "job", computeMs: 1_000 }), "worker");
      for (let count = 0; count < megabytes; count++) {
        const call = story.call(19_000, 1, { kind: "publish", bytes: 1_000_000 }, { at: 19_010, code: "resolved" });
        story.run(19_010, 2, call, "subscriber").run(25_000, 3, call, "subscriber");
      }
      return isLate(story, 10_000);
    };
    expect([isLateBehind(8), isLateBehind(9)]).toEqual([true, false]);
  });

  test("resumes when a declared pause ends", () => {
    const paused = () => new Story([{}, { maxPauseMs: 10_000 }]).outage(19_000, freeze(1));
    expect([isLate(paused(), 8_000), isLate(paused(), 15_000)]).toEqual([false, true]);
  });

  test("is judged by the links until a message is buffered, and by the receiver's handlers afterwards", () => {
    const violated = (story: Story) => {
      const call = story.call(20_000, 1, { kind: "publish" });
      story.add(20_010, 2, { event: "buffered", total: 1 });
      story.run(50_000, 2, call, "subscriber").run(50_000, 2, call, "listener");
      return [story.violates(callsArrive), story.violates(handlersKeepUp)];
    };
    expect(violated(withBusyWorker())).toEqual([false, false]);
    expect(violated(new Story(three))).toEqual([false, true]);
  });
});

test("a job may differ from its script if an attempt has a number but no run, and a worker has crashed", () => {
  const reports = (attempts: number[]) => {
    const story = new Story(three).add(21_000, 3, { event: "ending", how: "crash" });
    const call = story.call(20_000, 1, { kind: "job", throws: 3, attempts: 3 });
    for (const attempt of attempts)
      story.add(22_000 + attempt, 2, { event: "began", call, run: `2/${attempt}`, reader: "worker", attempt });
    const run = `2/${attempts.at(-1)}`;
    story
      .add(23_000, 2, { event: "returned", run })
      .add(23_001, 1, { event: "settled", call, code: "resolved", runs: [run] });
    return story.violates(resultOrStatedError);
  };
  expect([reports([2, 3, 4]), reports([1, 2, 3])]).toEqual([false, true]);
});

describe("a gap", () => {
  function isReported(story: Story, kind: "publish" | "live", at = 30_000): boolean {
    const seq = kind === "live" ? 10 ** 15 + 1 : 1;
    story.call(21_000, 1, { kind }, { at: 21_010, code: "resolved", seq });
    return story.add(at, 2, { event: "gap", subject: "p1", first: seq, last: seq, count: 1 }).violates(noFalseGap);
  }

  test("of unretained messages needs an outage between publisher and reader, which a declared pause is not", () => {
    expect(isReported(new Story(three).outage(20_000, freeze(1)), "live")).toBe(false);
    expect(isReported(new Story(three).outage(20_000, freeze(2)), "live")).toBe(true);
    expect(isReported(new Story([{}, { maxPauseMs: 10_000 }]).outage(20_000, freeze(1)), "live")).toBe(true);
  });

  test("is not excused by a full reorder buffer alone", () => {
    const story = new Story([{}, {}]);
    for (let seq = 2; seq < 42; seq++)
      story.call(22_000, 1, { kind: "publish", bytes: 1_000_000 }, { at: 22_010, code: "resolved", seq });
    expect(isReported(story, "publish")).toBe(true);
  });

  test("of retained messages also needs a limit that prevents the repair, or the end of the publisher", () => {
    expect(isReported(new Story(three).outage(20_000, freeze(1)), "publish")).toBe(true);
    expect(isReported(new Story(three).outage(20_000, freeze(1, 40_000)), "publish", 61_000)).toBe(false);
    expect(isReported(new Story(three).add(21_020, 1, { event: "ending", how: "crash" }), "publish")).toBe(false);
  });

  test("is explained by a slow link only if the reader subscribes to nothing of that publisher, or to too much", () => {
    const reported = [{ topic: "invalidations" }, {}, { topic: "other" }, { isBystander: true }].map((reader) => {
      const story = new Story([{}, { ...reader, bytesPerS: 100_000 }], { retainedMaxBytes: 1_000_000 });
      story.call(20_000, 1, { kind: "publish", topic: "invalidations" }, { at: 20_010, code: "resolved", seq: 1 });
      for (const seq of [2, 3])
        story.call(21_000, 1, { kind: "publish", topic: "rows", bytes: 1e7 }, { at: 21_010, code: "resolved", seq });
      return story.add(30_000, 2, { event: "gap", subject: "p1", first: 2, last: 2, count: 1 }).violates(noFalseGap);
    });
    expect(reported).toEqual([true, false, false, false]);
  });

  test("is explained by a relay's slow link only if publisher and reader are both behind NAT", () => {
    const isReportedWith = (isBehindNat: boolean, relay: object) => {
      const slots = [{ isBehindNat }, { isBehindNat: true, topic: "send" }, relay];
      const story = new Story(slots, { retainedMaxBytes: 1_000 });
      story.call(21_005, 1, { kind: "enqueue", bytes: 2_000 });
      return isReported(story, "publish");
    };
    const slow = { bytesPerS: 100_000 };
    expect([isReportedWith(true, slow), isReportedWith(false, slow), isReportedWith(true, {})]).toEqual([
      false,
      true,
      true,
    ]);
  });

  test("is explained by a slow link only above 256 peers, whatever route the messages may have taken", () => {
    const isReportedWith = (others: number, outage?: Outage) => {
      const slots = [{}, { bytesPerS: 100_000 }, ...Array.from({ length: others }, () => ({}))];
      const story = new Story(slots, { retainedMaxBytes: 1_000 });
      story.call(21_005, 1, { kind: "enqueue", bytes: 2_000 });
      return isReported(outage ? story.outage(20_000, outage) : story, "publish");
    };
    expect([isReportedWith(12), isReportedWith(4, partition(0, [2])), isReportedWith(254)]).toEqual([true, true, true]);
    expect(isReportedWith(255)).toBe(false);
  });

  test("is explained by a full reorder buffer only if the gap's own publisher has filled it", () => {
    const reported = [1, 3].map((heavy) => {
      const story = new Story(three).outage(20_000, freeze(1));
      story.call(21_000, 1, { kind: "publish" }, { at: 21_010, code: "resolved", seq: 1 });
      for (let i = 0; i < 20; i++) story.call(22_000, heavy, { kind: "enqueue", bytes: 1_000_000 });
      return story.add(30_000, 2, { event: "gap", subject: "p1", first: 1, last: 1, count: 1 }).violates(noFalseGap);
    });
    expect(reported).toEqual([false, true]);
  });
});

describe("a gap of unknown size, long after its publisher has ended,", () => {
  const two = [{ maxPauseMs: 30_000 }, { maxPauseMs: 30_000 }];

  function isReported(story: Story, how: "crash" | "drain" = "crash"): boolean {
    story.add(28_000, 1, { event: "ending", how });
    if (how === "drain") story.add(28_000, 1, { event: "closed", code: "resolved" });
    return story
      .add(28_000, 1, { event: "exited" })
      .add(90_000, 9, { event: "spawned", slot: 0 })
      .add(90_100, 2, { event: "gap", subject: "p1", first: 1, last: 0, count: 0 })
      .violates(noFalseGap);
  }

  test.each([freeze(0), freeze(1), partition(0, [1])])("needs that end to be out of reach, as in %o", (outage) => {
    expect(isReported(new Story(two).outage(20_000, outage))).toBe(false);
    expect(isReported(new Story(two).outage(5_000, { ...outage, forMs: 5_000 }))).toBe(true);
  });

  test("may be about a process that ended before its start had recorded its name", () => {
    const story = new Story([{}, { maxPauseMs: 30_000 }])
      .add(5_000, 1, { event: "ending", how: "crash" })
      .add(5_000, 1, { event: "exited" })
      .add(19_000, 3, { event: "spawned", slot: 0 })
      .add(28_000, 3, { event: "ending", how: "crash" })
      .add(28_000, 3, { event: "exited" })
      .add(90_100, 2, { event: "gap", subject: "unnamed", first: 1, last: 0, count: 0 });
    expect(story.violates(noFalseGap)).toBe(true);
    expect(story.outage(20_000, freeze(1)).violates(noFalseGap)).toBe(false);
  });

  test("is not explained if a witness is left", () => {
    expect(isReported(new Story(three).outage(20_000, freeze(0)))).toBe(true);
  });

  test.each([
    [[3], true],
    [[2, 3], false],
    [[], false],
  ])("is not explained if the reader lacks a message that a survivor has: receivers %j", (receivers, expected) => {
    const story = new Story(two).outage(20_000, freeze(1));
    const call = story.call(21_000, 1, { kind: "publish" });
    for (const receiver of receivers) story.run(90_050, receiver, call, "subscriber");
    expect(isReported(story)).toBe(expected);
  });

  test("is not explained by the pause of a publisher that wakes and drains", () => {
    expect(isReported(new Story(two).outage(20_000, freeze(0)), "drain")).toBe(true);
  });
});

describe("a loop with a small buffer", () => {
  const loopOf = (overflow: Loop["overflow"]) => new Story([{}, { loop: { overflow, bufferMax: 4 } }]);

  test("may lose messages only to a burst or to its own slowness", () => {
    const isReported = (arrived: number, buffered: number, hasAwaited: boolean) =>
      loopOf("drop-oldest")
        .add(9_000, 2, { event: "dropped", count: 1, arrived, buffered, hasAwaited })
        .violates(noIdleDrop);
    expect([isReported(5, 4, false), isReported(1, 4, true)]).toEqual([false, false]);
    expect([isReported(1, 4, false), isReported(1, 1, true)]).toEqual([true, true]);
  });

  /** Two messages arrive, and the loop reads one of them. */
  function reading(overflow: Loop["overflow"], index: number, count: number): Story {
    const story = loopOf(overflow);
    const calls = [0, 1].map(() => story.call(9_000, 1, { kind: "publish" }));
    for (const call of calls) story.run(9_001, 2, call, "subscriber");
    if (count > 0) story.add(9_001, 2, { event: "dropped", count, arrived: 2, buffered: 1, hasAwaited: true });
    return story.run(9_002, 2, calls[index]!, "loop");
  }

  test("counts what it loses", () => {
    expect([1, 0].map((count) => reading("drop-newest", 0, count).violates(dropsAreReported))).toEqual([false, true]);
  });

  test("keeps the newest message with drop-oldest", () => {
    expect([1, 0].map((index) => reading("drop-oldest", index, 1).violates(dropsAreReported))).toEqual([false, true]);
  });

  test("fails after a loss with the policy error", () => {
    expect(reading("error", 0, 1).add(9_003, 2, { event: "overflowed" }).violates(dropsAreReported)).toBe(false);
    expect(reading("error", 0, 1).violates(dropsAreReported)).toBe(true);
  });
});

describe("detection", () => {
  /**
   * Whether it is a violation that the first observer declares these subjects dead `afterMs` after their failure at 20
   * s.
   */
  function isLate(story: Story, afterMs: number, observers: number[], subjects: number[]): boolean {
    for (const observer of observers)
      for (const subject of subjects) story.add(20_000 + afterMs, observer, { event: "dead", subject: `p${subject}` });
    return [...failuresAreNoticed(story.history)].some(({ message }) => message.startsWith("peer 1 "));
  }

  test.each([
    ["frozen", freeze(3, 60_000)],
    ["cut-off", partition(3, [0, 1, 2], 60_000)],
  ])("of a %s process takes seconds if enough peers witness it", (_name, outage) => {
    const reports = (afterMs: number) => isLate(new Story(four).outage(20_000, outage), afterMs, [1, 2, 3], [4]);
    expect([reports(4_000), reports(15_000)]).toEqual([false, true]);
  });

  test.each([
    ["a frozen worker", {}, freeze(3, 60_000), 35_000],
    ["a suspended worker behind NAT", { isBehindNat: true }, { ...freeze(3, 60_000), do: "suspend" as const }, 35_000],
    ["a cut-off worker", {}, partition(3, [0, 1, 2], 60_000), 5_000],
    ["a frozen process without a worker", { concurrency: 0 }, freeze(3, 60_000), 5_000],
  ])("of %s has a bound of its own without the option maxPauseMs", (_name, slot, outage, dueMs) => {
    const story = () => new Story([{}, {}, {}, { maxPauseMs: undefined, ...slot }]).outage(20_000, outage);
    const reports = (afterMs: number) => isLate(story(), afterMs, [1, 2, 3], [4]);
    expect([reports(dueMs), reports(dueMs + 10_000)]).toEqual([false, true]);
  });

  test("is not required for a process that others can still reach, or that returns in time", () => {
    expect(isLate(new Story(four).outage(20_000, partition(3, [0], 200_000)), 0, [], [])).toBe(false);
    expect(isLate(new Story(four).outage(20_000, freeze(3)), 0, [], [])).toBe(false);
  });

  test("waits for maxPauseMs after a freeze, but not after the loss of the machine", () => {
    const reports = (how: "freeze" | "suspend", afterMs: number) => {
      const story = new Story([...three, { maxPauseMs: 20_000 }]).outage(20_000, { do: how, slot: 3, forMs: 60_000 });
      return isLate(story, afterMs, [1, 2, 3], [4]);
    };
    expect([reports("freeze", 24_000), reports("freeze", 40_000), reports("suspend", 24_000)]).toEqual([
      false,
      true,
      true,
    ]);
  });

  test("takes the last survivor 35 s if it has a seed, and two minutes otherwise", () => {
    const reports = (seeds: number, afterMs: number) => {
      const story = new Story(three, { seeds }).outage(20_000, freeze(1, 200_000)).outage(20_000, freeze(2, 200_000));
      return isLate(story, afterMs, [1], [2, 3]);
    };
    expect([reports(1, 33_000), reports(1, 37_000)]).toEqual([false, true]);
    expect([reports(0, 130_000), reports(0, 150_000)]).toEqual([false, true]);
  });

  test("of a killed process is excused by an outage of the observer, but not by that of one witness in four", () => {
    const reports = (slot: number) => {
      const story = new Story([...four, {}]).add(20_000, 5, { event: "ending", how: "crash" });
      return isLate(story.outage(19_000, freeze(slot)), 15_000, [1], [5]);
    };
    expect([reports(0), reports(1)]).toEqual([false, true]);
  });
});

describe("an idle worker", () => {
  test("is excused by an outage only of the worker that the job was sent to", () => {
    const reported = [1, 2].map((slot) => {
      const story = new Story(three).outage(20_000, partition(slot, [0], 20_000));
      const job = story.call(20_100, 1, { kind: "job" }, { at: 40_100, code: "resolved" });
      return story.run(40_000, 2, job, "worker").violates(noIdleWorker);
    });
    expect(reported).toEqual([false, true]);
  });

  test("is not excused once that worker was declared dead", () => {
    const story = new Story(three).outage(20_000, partition(1, [0], 20_000));
    const job = story.call(20_100, 1, { kind: "job" }, { at: 40_100, code: "resolved" });
    story.add(24_000, 1, { event: "dead", subject: "p2" }).run(40_000, 2, job, "worker");
    expect(story.violates(noIdleWorker)).toBe(true);
  });

  test("is excused while an outage holds up the result of a worker that the dispatcher still lists", () => {
    const isReported = (slot: number, isDeclaredDead: boolean) => {
      const story = new Story(three).outage(20_000, partition(slot, [0], 40_000));
      const job = story.call(19_999, 1, { kind: "job" }, { at: 60_100, code: "resolved" });
      story.run(20_001, 2, job, "worker").add(20_002, 2, { event: "returned", run: "2/2" });
      if (isDeclaredDead) story.add(24_000, 1, { event: "dead", subject: "p2" });
      return story.violates(noIdleWorker);
    };
    expect([isReported(1, false), isReported(2, false), isReported(1, true)]).toEqual([false, true, true]);
  });
});

describe("a detection that takes over 10 s", () => {
  test("of a kill in a large network is late, unless a NAT hides the refusal from an overloaded peer", () => {
    const isLate = (isBehindNat: boolean, livedMs: number, computeMs = 300) => {
      const story = new Story([{ isBehindNat }, ...Array(14).fill({})]);
      story.add(20_000 - livedMs, 1, { event: "started", name: "p1", address: "" });
      story.add(20_000, 1, { event: "ending", how: "crash" });
      for (const at of [20_000, 20_300, 20_600])
        story.run(at, 2, story.call(at, 2, { kind: "job", computeMs }), "worker");
      for (let peer = 2; peer <= 15; peer++) story.add(33_000, peer, { event: "dead", subject: "p1" });
      return story.violates(failuresAreNoticed);
    };
    expect([isLate(true, 500), isLate(true, 5_000), isLate(false, 500)]).toEqual([false, true, true]);
    expect(isLate(true, 500, 0)).toBe(true);
  });

  test("of a freeze may take four times the probe and check timeouts if the process was busy just before", () => {
    const isLate = (computeMs: number, tookMs: number) => {
      const story = new Story(three).outage(20_000, freeze(1, 60_000));
      story.run(17_000, 2, story.call(17_000, 3, { kind: "job", computeMs }), "worker");
      for (const peer of [1, 3]) story.add(20_000 + tookMs, peer, { event: "dead", subject: "p2" });
      return story.violates(failuresAreNoticed);
    };
    expect([isLate(2_000, 15_000), isLate(2_000, 16_000), isLate(1, 15_000)]).toEqual([false, true, true]);
  });

  test("of a freeze is late, unless a witness was returning and has failed too", () => {
    const isLate = (story: Story) =>
      story
        .add(5_000, 1, { event: "dead", subject: "p3" })
        .add(5_000, 2, { event: "dead", subject: "p3" })
        .outage(20_000, freeze(1, 60_000))
        .add(33_000, 1, { event: "dead", subject: "p2" })
        .violates(failuresAreNoticed);
    expect(isLate(new Story(three).outage(1_000, freeze(2, 90_000)))).toBe(true);
    const apart = new Story(three).outage(1_000, partition(2, [0, 1], 90_000));
    for (const subject of ["p1", "p2"]) apart.add(5_000, 3, { event: "dead", subject });
    expect(isLate(apart)).toBe(true);
    expect(isLate(new Story(three).outage(1_000, freeze(2, 18_000)).outage(21_000, freeze(2, 60_000)))).toBe(false);
  });
});
