import { expect, test } from "vitest";
import { sample, seededRandom } from "../../../src/core/random.js";
import { leaseMs } from "../../../src/queue/consensus/leases.js";
import { seededRuns } from "../../support/seeded.js";
import { Register } from "./register.js";

/** A leads, and all voters have its first write. */
function started(names = "ABCDE", voters = "ABC") {
  const register = new Register(names, voters);
  register.elect("A", voters.slice(1));
  register.write("A");
  register.copy("A", voters.slice(1));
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

test("rule 1: a leader without a seat does not count itself", () => {
  const register = started();
  expect([register.elect("D", "B"), register.elect("D", "BC")]).toEqual([false, true]);
  register.write("D");
  register.copy("D", "B");
  expect(register.confirmed).toBe("1,");
  register.copy("D", "C");
  expect(register.confirmed).toBe("1,2,");
});

test("rule 2: a wiped replica does not vote in its earlier seat", () => {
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

test("a majority must confirm the change after which none is needed", () => {
  const register = started();
  register.setVoters("A", "AB");
  register.copy("A", "D");
  expect(register.of("A")!.needsMajority).toBe(true);
  register.copy("A", "B");
  expect(register.of("A")!.needsMajority).toBe(false);
});

test("a recovery outranks the later terms of the voters that it has dropped", () => {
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
  (seed) => {
    const random = seededRandom(seed);
    const totals = { elections: 0, changes: 0, reads: 0 };
    for (let run = 0; run < 400; run++) {
      const names = [..."ABCDE".slice(0, 4 + random.below(2))];
      const register = started(names.join(""), "ABCD".slice(0, 3 + random.below(2)));
      const late: (() => void)[] = [];
      for (let step = 0; step < 60; step++) {
        const leaders = names.filter((one) => register.of(one) !== undefined);
        const kind = random.below(40);
        const [name] = sample(random, kind < 11 || leaders.length === 0 ? names : leaders, 1) as [string];
        const rest = names.filter((one) => one !== name);
        const others = sample(random, rest, 1 + random.below(2)).join("");
        if (kind < 6) register.elect(name, others);
        else if (kind < 8) register.stand(name, others);
        else if (kind < 10) register.restart(name);
        else if (kind < 11) register[random.below(3) === 0 ? "wipe" : "failDisk"](name);
        else if (kind < 13) register.collect(name, others);
        else if (kind < 23) register.setVoters(name, sample(random, names, 3 + random.below(2)).join(""));
        else if (kind < 25) late.push(register.send(name, others[0]!));
        else if (kind < 27) late.shift()?.();
        else if (kind < 28) register.pass(random.below(leaseMs));
        else {
          register.write(name);
          register.copy(name, others);
        }
        for (const reader of names) register.read(reader);
      }
      for (const key of ["elections", "changes", "reads"] as const) totals[key] += register.counts[key];
    }
    expect(Math.min(...Object.values(totals))).toBeGreaterThan(400);
  },
);
