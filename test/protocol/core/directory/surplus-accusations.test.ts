import { expect, test } from "vitest";
import { peerConfig } from "../../../../src/protocol/core/config.ts";
import { Directory } from "../../../../src/protocol/core/directory/directory.ts";
import { noSignatures } from "../../../../src/protocol/core/model/signatures.ts";
import { partIo } from "../../../support/component/context.ts";
import { addressOf, idOf } from "../../../support/numbered.ts";

const recordOf = (number: number) => ({
  id: idOf(number),
  address: addressOf(number),
  epoch: 1,
  incarnation: 1,
  hasLeft: false,
  tags: {},
  secrets: [],
});

/** The member list of peer 1, which hears accusations of peer 2 from the peers 10, 11 and so on. */
function memberList(size: number) {
  let [checks, accuser] = [0, 10];
  const verify = () => {
    checks++;
    return "believed";
  };
  const self = { contact: recordOf(1), epoch: 1, network: "test", signatures: { ...noSignatures, verify } };
  const { io } = partIo((now, { type, accusation }) => {
    if (type === "heard-accusation") table.accuse(now, recordOf(2), [...table.accusationsOf(idOf(2)), accusation]);
  });
  const directory = new Directory(self, peerConfig({}), {}, io);
  const { table } = directory;
  for (let number = 1; number <= size; number++) table.put(0, recordOf(number));
  /** @returns how many of the accusations were checked */
  const hear = (evidence: string, count: number): number => {
    checks = 0;
    for (let left = count; left > 0; left--) {
      const accusations = [{ subject: idOf(2), incarnation: 1, accuser: idOf(accuser++), evidence }];
      directory.receive(0, { contact: recordOf(3) }, { records: [], ended: [], accusations });
    }
    return checks;
  };
  return { table, hear };
}

test.each([
  [33, "refused", 3],
  [33, "silent", 4],
  [33, "unresponsive", 4],
  [32, "silent", 8],
  [32, "refused", 8],
])("among %i peers, eight accusations with the evidence %s cost %i signature checks", (size, evidence, checks) => {
  expect(memberList(size).hear(evidence, 8)).toBe(checks);
});

test("an accuser that is itself suspect does not make others superfluous", () => {
  const { table, hear } = memberList(40);
  hear("refused", 3);
  table.accuse(0, recordOf(10), []);
  expect(hear("refused", 3)).toBe(1);
});

test("a silent suspect's accusers make only the same evidence superfluous, and only while they are alive", () => {
  const { table, hear } = memberList(60);
  expect([hear("unresponsive", 5), hear("silent", 5)]).toEqual([4, 4]);
  table.accuse(0, recordOf(10), []);
  expect([hear("unresponsive", 3), hear("refused", 4)]).toEqual([1, 3]);
});

test("once a peer is dead, only the first report that it was unresponsive is checked", () => {
  const { table, hear } = memberList(40);
  table.markDead(0, recordOf(2), []);
  expect([hear("silent", 3), hear("refused", 3), hear("unresponsive", 3)]).toEqual([0, 0, 1]);
});
