import { expect, test, vi } from "vitest";
import { seededRandom } from "../../../../src/protocol/core/random.ts";
import { idOf } from "../../../support/numbered.ts";
import { processOf, sessionsWith } from "./scene.ts";

const topics = { needsDirectQuery: () => false, of: () => undefined, poll: (now, _kind, end) => end(now) };
const numbers = (count: number) => Array.from({ length: count }, (_none, index) => index + 2);
const recordOf = (number: number, changes = {}) => ({
  ...processOf(number),
  incarnation: 1,
  hasLeft: false,
  tags: {},
  secrets: [],
  ...changes,
});

test.each([
  ["joins", (members) => members.put(1, recordOf(500)), 500, 201],
  ["dies", (members) => members.markDead(1, recordOf(7), []), 7, 199],
  ["restarts", (members) => members.put(1, recordOf(7, { epoch: 2, incarnation: 2 })), 7, 200],
])("when one of 200 peers %s, the sessions with the others are not read", (_what, change, number, present) => {
  const { members, sessions, fanout, run } = sessionsWith(numbers(200), topics);
  const others = sessions.table.present(0).filter(({ process }) => process.id !== idOf(number));
  run(0, 0);
  const reads = others.flatMap((one) => [vi.spyOn(one, "updatePresence"), vi.spyOn(one.broadcastOut, "stopWait")]);
  change(members);
  fanout.onMembersChanged(1, idOf(number));
  run(1, 1);
  expect(sessions.table.present(1)).toHaveLength(present);
  expect(reads.filter(({ mock }) => mock.calls.length > 0)).toHaveLength(0);
});

test("after any changes of single peers, the table equals one that has scanned all sessions", () => {
  const random = seededRandom(1);
  const { members, sessions, fanout } = sessionsWith(numbers(60), topics);
  const { table } = sessions;
  const state = (now: number) => ({
    present: table.present(now).map(({ key }) => key),
    absent: table.absent.map(({ key }) => key).sort(),
    audience: table.audience,
  });
  state(0);
  for (let now = 1; now <= 100; now++) {
    for (let left = 1 + random.below(3); left > 0; left--) {
      const number = 2 + random.below(80);
      const known = members.get(idOf(number)) ?? recordOf(number);
      const incarnation = known.incarnation + 1;
      const kind = random.below(4);
      if (kind === 0) members.markDead(now, known, []);
      else members.put(now, { ...known, incarnation, hasLeft: kind === 1, ...(kind === 2 && { epoch: incarnation }) });
      fanout.onMembersChanged(now, idOf(number));
    }
    const updated = state(now);
    table.invalidate();
    expect(updated).toEqual(state(now));
  }
  expect(members.isLarge).toBe(true);
});

test("the sessions with ended processes don't pile up in a large network", () => {
  const { members, sessions, fanout } = sessionsWith(numbers(40), topics);
  for (let epoch = 2; epoch < 1_000; epoch++) {
    members.put(epoch * 10_000, recordOf(7, { epoch, incarnation: epoch }));
    fanout.onMembersChanged(epoch * 10_000, idOf(7));
    sessions.table.present(epoch * 10_000);
  }
  expect(sessions.table.all.size).toBeLessThan(3 * 40);
});

test("announcing a subscription in a large network opens sessions only with the peers that must be told directly", () => {
  const needsDirectQuery = (id: string) => id === idOf(9);
  const { sessions, fanout, run } = sessionsWith(numbers(200), { ...topics, needsDirectQuery });
  const told = vi.fn();
  fanout.propagateInterest(0, told);
  run(0, 0);
  expect([...sessions.table.all].map(({ process }) => process.id)).toEqual([idOf(9)]);
  expect(told).not.toHaveBeenCalled();
});
