import { expect, test } from "vitest";
import { LossDetector } from "../../../../src/protocol/core/session/loss-detector.ts";

/** A detector whose process is responsive. `reports` plays frames with these delays, and lists the reported ones. */
function detecting({ everyMs = 10_000, origin = "sender", payloadBytes = 100 } = {}) {
  const links = { responsiveMs: 60_000, sent: 0, sendOnConnection: () => void links.sent++ };
  const detector = new LossDetector(links);
  const connection = { hello: { self: { id: "sender" } }, capabilities: { lateReports: true } };
  let now = 0;
  const reports = (delaysMs: number[], ageMs = 0) =>
    delaysMs.filter((delayMs) => {
      const before = links.sent;
      now += everyMs;
      const frame = { type: "straight", ageMs, batch: { origin, payloadBytes, publishedAt: now - delayMs } };
      detector.arrived(now, connection as never, frame as never);
      return links.sent > before;
    });
  return { detector, links, reports };
}

test("a delay that jumps by TCP's timeout is reported, whatever the offset between the clocks", () => {
  expect(detecting().reports([-9_000, -8_795, -9_000, -8_900])).toEqual([-8_795]);
});

test("a growing queue, an outage and a batch that states its age are not reported", () => {
  expect(detecting().reports([1, 150, 300, 450, 600])).toEqual([]);
  expect(detecting().reports([1, 3_000])).toEqual([]);
  const { reports } = detecting();
  expect([...reports([1]), ...reports([300], 299)]).toEqual([]);
});

test("a large frame and a relayed one are not reported", () => {
  expect(detecting({ payloadBytes: 20_000 }).reports([1, 300])).toEqual([]);
  expect(detecting({ origin: "another" }).reports([1, 300])).toEqual([]);
});

test("a connection carries at most one report in five seconds", () => {
  expect(detecting({ everyMs: 1_000 }).reports([1, 201, 1, 202, 1, 203, 1, 204])).toEqual([201, 204]);
});

test("a process that was blocked lately neither reports a frame nor believes a report", () => {
  const { detector, links, reports } = detecting();
  links.responsiveMs = 500;
  expect([reports([1, 300]), detector.confirms(0)]).toEqual([[], false]);
});

test("a sender does not believe a report soon after backpressure or a step of its clock has made a frame late", () => {
  const { detector } = detecting();
  detector.wrote(1_000, 1_000);
  expect(detector.confirms(1_001)).toBe(true);
  detector.wrote(2_000, 1_700);
  expect([detector.confirms(2_001), detector.confirms(4_000)]).toEqual([false, true]);
});
