/** An alarm reaches the peers near a loss, and ends by itself. */
import { expect, test } from "vitest";
import { LossAlarm } from "../../../../src/protocol/core/copies/loss-alarm.ts";

/** Peers in a line, each connected to the one before and the one after it. */
function line(length: number) {
  const queue = [];
  const alarms = Array.from({ length }, (_, place) => {
    const others = [place - 1, place + 1].filter((other) => other >= 0 && other < length);
    const links = { sendOnConnection: ({ hello }, frame) => queue.push({ to: hello.self.id, frame }) };
    const partners = () => others.map((id) => ({ hello: { self: { id } } }));
    return new LossAlarm({ links, partners }, { neighbors: others.map((id) => ({ contact: { id } })) });
  });
  /** @returns the number of frames that were on their way, with those that they have caused */
  function deliver(now: number): number {
    for (const { to, frame } of queue) alarms[to].receive(now, frame);
    return queue.splice(0).length;
  }
  return { alarms, deliver, onAt: (now: number) => alarms.map((alarm) => Number(alarm.isOn(now))).join("") };
}

test("an alarm travels three hops, and lasts 30 s", () => {
  const { alarms, deliver, onAt } = line(6);
  expect(onAt(0)).toBe("000000");
  alarms[0].raise(0);
  deliver(0);
  expect([onAt(29_999), onAt(30_000)]).toEqual(["111100", "000000"]);
});

test("an alarm that claims more hops goes no farther", () => {
  const { alarms, deliver, onAt } = line(6);
  alarms[0].receive(0, { type: "loss-alarm", hopsLeft: 1_000 });
  deliver(0);
  expect(onAt(0)).toBe("111100");
});

test("a lasting loss keeps the alarm on, with one frame per link every ten seconds", () => {
  const { alarms, deliver, onAt } = line(3);
  let frames = 0;
  for (let now = 0; now < 100_000; now += 100) {
    alarms[0].raise(now);
    frames += deliver(now);
    expect(onAt(now)).toBe("111");
  }
  expect(frames).toBe(10 * 4);
});
