import { expect, test } from "vitest";
import { DirectoryBootstrap, type JoinEvent } from "../../../../src/protocol/core/directory/bootstrap.ts";
import type { Neighbor } from "../../../../src/protocol/core/model/identity.ts";
import { partIo } from "../../../support/component/context.ts";

const start = 100_000;
const neighborOf = (link: number, ageMs: number) => ({ link, since: start, epoch: start - ageMs }) as Neighbor;
const [old, young, other] = [neighborOf(1, 60_000), neighborOf(2, 100), neighborOf(3, 100)];

function joining(neighbors: readonly Neighbor[], dialedAt = Number.POSITIVE_INFINITY) {
  const events: JoinEvent[] = [];
  const { io, run } = partIo<JoinEvent>((_now, event) => events.push(event));
  const search = { dialedAt };
  const copy = new DirectoryBootstrap(() => search.dialedAt, io);
  for (const neighbor of neighbors) copy.neighborUp(start, neighbor);
  return { copy, events, search, run };
}

test("a reply from a long-running first neighbor completes the join, and only once", () => {
  const { copy, events } = joining([old, young], start);
  copy.onAck(start + 1, young);
  expect(events).toEqual([]);
  copy.onAck(start + 2, old);
  copy.onAck(start + 3, old);
  copy.alone(start + 4);
  expect(events).toEqual([{ type: "join-ended", isAlone: false }]);
});

test("if the first neighbor has just started, a join waits for each silent neighbor until its link ends", () => {
  const { copy, run } = joining([young, other]);
  copy.onAck(start + 1, young);
  run(start + 60_000, start + 1);
  expect(copy.isDone).toBe(false);
  copy.neighborDown(other);
  run(start + 60_100, start + 60_000);
  expect(copy.isDone).toBe(true);
});

test("a join waits for dials that began before its first reply, but not for later dials", () => {
  const { copy, search, run } = joining([young], start);
  copy.onAck(start + 1, young);
  run(start + 60_000, start + 1);
  expect(copy.isDone).toBe(false);
  search.dialedAt = start + 2;
  run(start + 60_100, start + 60_000);
  expect(copy.isDone).toBe(true);
});

test("losing all neighbors does not complete a join", () => {
  const { copy, run } = joining([young, other]);
  copy.onAck(start + 1, young);
  for (const neighbor of [young, other]) copy.neighborDown(neighbor);
  run(start + 60_000, start + 1);
  expect(copy.isDone).toBe(false);
});
