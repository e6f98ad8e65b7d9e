import { expect, test, vi } from "vitest";
import { idOf } from "../../../support/numbered.ts";
import { sessionsWith } from "../session/scene.ts";

test("a peer without neighbors resumes waiting for a suspect that is cleared during the same round", () => {
  // A mixed network, in which no poll is of use.
  const topics = { needsDirectQuery: () => true, of: () => undefined, poll: (now, _kind, end) => end(now) };
  const { members, fanout, run } = sessionsWith([2, 3], topics);
  let suspects = [idOf(2)];
  members.statusOf = (id) => (suspects.includes(id) ? "suspect" : "alive");
  const told = vi.fn();
  const suspect = (now: number, ...numbers: number[]) => {
    suspects = numbers.map(idOf);
    fanout.onMembersChanged(now);
    run(now, now);
  };
  fanout.propagateInterest(0, told);
  run(2_900, 0);
  suspect(2_900, 3);
  expect(told).not.toHaveBeenCalled();
  suspect(2_901, 2, 3);
  expect(told).toHaveBeenCalledOnce();
});
