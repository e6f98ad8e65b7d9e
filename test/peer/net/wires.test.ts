import { expect, test, vi } from "vitest";
import { Wires } from "../../../src/peer/net/faults/wires.ts";

test("two connections from the same port, to different programs, keep their own dialers", () => {
  const wires = new Wires();
  for (const port of [2, 4]) wires.attach(port, () => {});
  wires.dialed(40_000, 1, 2);
  wires.dialed(40_000, 3, 4);
  expect([wires.dialerAt(40_000, 2), wires.dialerAt(40_000, 4)]).toEqual([1, 3]);
  wires.hungUp(40_000, 4);
  expect([wires.dialerAt(40_000, 2), wires.dialerAt(40_000, 4)]).toEqual([1, undefined]);
});

test("a dial during a partition concerns only its two ends", () => {
  const wires = new Wires();
  wires.change(() => true);
  const onChange = vi.fn();
  for (const port of [1, 2, 3]) wires.attach(port, () => onChange(port));
  wires.dialed(40_000, 1, 2);
  expect(onChange.mock.calls).toEqual([[1], [2]]);
});
