/** Which differences between two builds count, and which of them the list of accepted ones excuses. */
import { describe, expect, test } from "vitest";
import { type Accepted, classesOf, unusedOf } from "../../../../tools/checker/programs/classes.ts";
import { differencesOf, exactly, type Facts, fault, seconds } from "../../../../tools/checker/programs/facts.ts";
import { describeProgram, parseProgram, programsOf, sampleOf } from "../../../../tools/checker/programs/program.ts";

const changesOf = (base: Facts, changed: Facts) => differencesOf({ base, changed }).map(({ change }) => change);

describe("a fact", () => {
  test("has a class without the positions of its steps", () => {
    expect(changesOf({ "send #3": "read by #1" }, { "send #3": "missed" })).toEqual(["send: read by -> missed"]);
  });

  test("that is a duration differs only beyond its tolerance", () => {
    const ofWaits = (base: number, changed: number) =>
      changesOf({ wait: seconds(base, 500) }, { wait: seconds(changed, 500) });
    expect([ofWaits(0, 400), ofWaits(29_900, 30_100), ofWaits(30_100, 26_000)]).toEqual([[], [], []]);
    expect([ofWaits(1_100, 29_000), ofWaits(25_000, 0)]).toEqual([["wait: more"], ["wait: less"]]);
  });

  test("that is the same fault on both sides is no difference, unless the program did not end", () => {
    const facts = { job: fault("lost"), program: fault("hangs") };
    expect(differencesOf({ base: facts, changed: facts })).toMatchObject([{ fact: "program", isFault: true }]);
  });

  test("that one side lacks is compared only if it is a fault", () => {
    expect(changesOf({ wait: exactly(1) }, { order: "kept" })).toEqual([]);
    expect(differencesOf({ base: { one: fault("lost") }, changed: { other: fault("lost") } })).toMatchObject([
      { change: "one: FAULT lost -> none", isFault: false },
      { change: "other: none -> FAULT lost", isFault: true },
    ]);
  });
});

describe("an accepted difference", () => {
  const entry: Accepted = {
    subject: "drains",
    reason: "intended",
    programs: /^one-slot: drain /,
    changes: ["drain: resolves -> rejects", /^wait: /, /^job: /],
    amounts: [2, 5],
  };
  const compared = (text: string, base: Facts, changed: Facts) => ({
    program: parseProgram(text),
    differences: differencesOf({ base, changed }),
  });
  const isExcused = (...program: Parameters<typeof compared>) =>
    classesOf([compared(...program)], [entry])[0].entry === entry;
  const [resolves, rejects] = [{ drain: "resolves" }, { drain: "rejects" }];

  test("excuses only its own subject, programs and changes", () => {
    expect(isExcused("drains/one-slot: drain add", resolves, rejects)).toBe(true);
    expect(isExcused("drains/one-slot: drain add", rejects, resolves)).toBe(false);
    expect(isExcused("drains/one-slot: add drain", resolves, rejects)).toBe(false);
    expect(isExcused("drains/four-slots: drain add", resolves, rejects)).toBe(false);
    const anywhere = { ...entry, programs: /./ };
    expect(classesOf([compared("shards/two: drain", resolves, rejects)], [anywhere])[0].entry).toBeUndefined();
  });

  test("lets a measure change only into its range", () => {
    const ofWaits = (base: number, changed: number) =>
      isExcused("drains/one-slot: drain add", { wait: exactly(base) }, { wait: exactly(changed) });
    expect([ofWaits(1, 5), ofWaits(1, 6), ofWaits(9, 2), ofWaits(9, 1)]).toEqual([true, false, true, false]);
  });

  test("never excuses a new fault", () => {
    expect(isExcused("drains/one-slot: drain add", { job: fault("lost") }, {})).toBe(true);
    expect(isExcused("drains/one-slot: drain add", {}, { job: fault("lost") })).toBe(false);
  });

  test("leaves the other programs of its class unexplained, and its changes that no program shows are reported", () => {
    const texts = ["drains/one-slot: drain add", "drains/one-slot: add drain", "drains/one-slot: drain add add"];
    const classes = classesOf(
      texts.map((text) => compared(text, resolves, rejects)),
      [entry],
    );
    expect(classes.map((one) => [one.entry, one.members.map(({ program }) => describeProgram(program))])).toEqual([
      [entry, [texts[0], texts[2]]],
      [undefined, [texts[1]]],
    ]);
    expect(unusedOf([entry], classes)).toEqual([{ ...entry, changes: [/^wait: /, /^job: /] }]);
  });
});

describe("programs", () => {
  const all = programsOf("messages", 4);

  test("come shortest first, once each, and can be read back from their text", () => {
    const texts = all.map(describeProgram);
    expect(texts[0]).toBe("messages/default: send");
    expect(texts).toContain("messages/default: listen end send subscribe");
    expect(new Set(texts).size).toBe(all.length);
    expect(all.every(({ steps }, index) => steps.length >= (all[index - 1]?.steps.length ?? 0))).toBe(true);
    expect(parseProgram(texts.at(-1)!)).toEqual(all.at(-1));
  });

  test("of a sample depend on the seed, and include the few short ones", () => {
    const sample = sampleOf(all, 100, 1);
    expect(sample).toHaveLength(100);
    expect(sample).toEqual(expect.arrayContaining(programsOf("messages", 2)));
    expect(sampleOf(all, 100, 1)).toEqual(sample);
    expect(sampleOf(all, 100, 2)).not.toEqual(sample);
  });

  test.each([
    ["send listen", "SUBJECT/SETUP"],
    ["constructor/default: send", "no subject constructor: choose from messages"],
    ["messages/two: send", "no setup two: choose from default"],
    ["messages/default: send sned", "no step sned: choose from send"],
    ["messages/default: send end", "step 2, end, cannot come at that place"],
  ])("%s is refused", (text, message) => {
    expect(() => parseProgram(text)).toThrow(message);
  });
});
