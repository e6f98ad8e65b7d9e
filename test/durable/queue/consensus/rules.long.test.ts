import { expect, test } from "vitest";
import { leaseMs } from "../../../../src/durable/queue/consensus/leases.ts";
import { startedRegister, walk } from "../../../../tools/checker/consensus/walk.ts";
import { seededRuns } from "../../../support/seeded.ts";

/** A leads, and all voters have its first write. */
function started(names = "ABCDE", voters = "ABC") {
  const register = startedRegister(names, voters);
  expect(register.confirmed).toBe("1,");
  return register;
}

test("rule 1: replicas that are not voters elect no leader, confirm no write and grant no lease", () => {
  const register = started();
  register.pass(leaseMs);
  register.write("A");
  register.copy("A", "DE");
  expect([register.confirmed, register.read("A")]).toEqual(["1,", undefined]);
  expect(register.elect("C", "DE")).toBe(false);
  register.copy("A", "B");
  expect(register.read("A")).toBe("1,2,");
});

test("rule 1: a leader that is not a voter does not count toward its own majority", () => {
  const register = started();
  expect([register.elect("D", "B"), register.elect("D", "BC")]).toEqual([false, true]);
  register.write("D");
  register.copy("D", "B");
  expect(register.confirmed).toBe("1,");
  register.copy("D", "C");
  expect(register.confirmed).toBe("1,2,");
});

test("rule 2: a wiped replica does not keep its earlier vote", () => {
  const register = started();
  register.write("A");
  register.copy("A", "B");
  register.wipe("A");
  expect([register.elect("C", "A"), register.elect("C", "B")]).toEqual([false, true]);
  register.copy("C", "B");
  expect(register.read("C")).toBe("1,2,");
});

test("rule 2: a voter and its clone count once", () => {
  const register = started();
  register.clone("C", "D");
  expect(register.elect("C", "D")).toBe(false);
});

test("rule 3: a change adds or removes only one voter", () => {
  const register = started();
  expect(["ABD", "ABCDE", "ABCD"].map((voters) => register.setVoters("A", voters))).toEqual([false, false, true]);
});

test("rule 4: a change waits until a majority of the new voters has the previous one", () => {
  const register = started();
  register.setVoters("A", "ABCD");
  register.copy("A", "D");
  expect(register.setVoters("A", "ABD")).toBe(false);
  register.copy("A", "B");
  expect(register.setVoters("A", "ABD")).toBe(true);
});

test("rule 5: a new leader confirms its term before a change, which outranks an unconfirmed change", () => {
  const register = started("ABCD", "ABCD");
  register.setVoters("A", "ABC");
  register.elect("D", "BC");
  expect(register.setVoters("D", "ABD")).toBe(false);
  register.copy("D", "BC");
  expect(register.setVoters("D", "ABD")).toBe(true);
  register.write("D");
  register.copy("D", "B");
  expect(register.elect("A", "C")).toBe(false);
});

test("rule 6: a candidate counts its votes against the latest list that it has read", () => {
  const register = started();
  for (const voters of ["ABCD", "ABD"]) {
    register.setVoters("A", voters);
    register.copy("A", "BD");
  }
  register.write("A");
  register.copy("A", "D");
  expect([register.elect("C", "B"), register.elect("C", "BD")]).toEqual([false, true]);
});

test("a voter whose disk fails neither votes nor confirms", () => {
  const register = started();
  register.failDisk("B");
  register.write("A");
  register.copy("A", "B");
  expect([register.confirmed, register.elect("C", "B")]).toEqual(["1,", false]);
});

test("a candidate waits for the lease of a leader that has not voted for it", () => {
  const register = started();
  register.stand("B", "C");
  register.collect("B", "C");
  register.pass(leaseMs - 1);
  expect([register.of("B")!.phase, register.read("A")]).toEqual(["waiting", "1,"]);
  register.pass(1);
  expect([register.of("B")!.phase, register.read("A")]).toEqual(["elected", undefined]);
});

test("a change that removes the need for a majority must itself be confirmed by a majority", () => {
  const register = started();
  register.setVoters("A", "AB");
  register.copy("A", "D");
  expect(register.of("A")!.needsMajority).toBe(true);
  register.copy("A", "B");
  expect(register.of("A")!.needsMajority).toBe(false);
});

test("the voter list of a recovery outranks the lists of the voters that it has dropped, even those of later terms", () => {
  const register = started();
  for (let count = 0; count < 5; count++) register.elect("A", "B");
  register.stand("C");
  register.recover("C");
  expect(register.elect("C", "A")).toBe(true);
  expect(register.of("C")!.list.voters.map(({ id }) => id)).toEqual(["C"]);
});

seededRuns(
  "no order of elections, changes, late replies and disk failures undoes a write or outdates a read",
  2,
  (seed) => expect(Math.min(...Object.values(walk(seed)))).toBeGreaterThan(400),
);
