/** `npm run checker -- --workload programs`, with real releases. */
import { describe, expect, test } from "vitest";
import { eventsOfChecker, runChecker } from "../run-checker.js";

const programs = ["--workload", "programs", "--threads", "1"];
const releases = [...programs, "--release", "1.1", "--compare", "1.0"];

/** The shortest example of each class of difference between 1.0 and 1.1. */
async function examplesOf(subject: string, steps: number) {
  const { code, events, stderr } = await eventsOfChecker(...releases, "--subject", subject, "--steps", `${steps}`);
  expect(code, stderr).toBe(1);
  const classes = events.filter(({ event }) => event === "unexplained" || event === "fault");
  return Object.fromEntries(classes.map(({ event, change, examples }) => [change, { event, ...examples[0] }]));
}

describe("comparing 1.1 with 1.0 finds that", () => {
  test("a reply is dropped before the next subscription, and an ended pattern stops all waiting", async () => {
    expect(await examplesOf("messages", 4)).toMatchObject({
      "take-one after an ended reader, earlier send: read -> missed": {
        program: "messages/default: send take-one send take-one",
      },
      "listen after an ended pattern, earlier send: read -> missed": {
        program: "messages/default: listen-pattern end send listen",
      },
    });
  });

  test("an overloaded owner sheds no load, so that every keyed request is slow", async () => {
    const example = (await examplesOf("requests", 1))["overload, median seconds until answer: more"];
    expect(example.program).toBe("requests/keyed: overload");
    expect(example.base).toBeLessThan(2);
    expect(example.changed).toBeGreaterThan(20);
  });

  test("a drain lets an awaited job overtake in silence, and runs a loop's jobs one at a time", async () => {
    expect(await examplesOf("drains", 3)).toMatchObject({
      "children: start in order -> are overtaken": { program: "drains/one-slot: drain add-many await-last" },
      "order: none -> FAULT is broken without a warning": { event: "fault" },
      "drain: resolves -> rejects with timeout": { program: expect.stringMatching(/^drains\/four-slots: .*add-many/) },
    });
  });
});

test("programs that need shards or atLeast are left out beside 1.0, and the others are compared", async () => {
  const { events } = await eventsOfChecker(...releases, "--subject", "elections", "shards", "--steps", "1");
  const [elections, shards] = events.filter(({ event }) => event === "subject");
  expect(elections).toMatchObject({ programs: elections.unsupported, faulty: { base: 0, changed: 0 } });
  expect(elections.programs).toBeGreaterThan(0);
  expect(shards.programs).toBe(0);
  expect(shards.unsupported).toBeGreaterThan(0);
});

test("one program prints its facts on both sides, and its class with the command that replays it", async () => {
  const program = "messages/default: listen end send subscribe";
  const { code, stdout, stderr } = await runChecker(...releases, "--program", program);
  expect(stdout, stderr).toContain("listen #1, later send #3: missed on 1.0, missed on 1.1\n");
  expect(stdout).toContain("unexplained: subscribe after an ended reader, earlier send: read -> missed (1 program)\n");
  expect(stdout).toContain(
    `npm run checker -- --workload programs --compare 1.0 --release 1.1 --program '${program}'\n`,
  );
  expect(code).toBe(1);
});

test.each([
  [[...programs, "--runs", "5"], "the workload programs has no --runs"],
  [[...programs, "--compare", "0.9"], "programs need release 1.0 or later"],
  [[...programs, "--program", "messages/default: sned"], "there is no step sned"],
  [["--workload", "stories", "--sample"], "--sample needs the workload programs"],
])("%j is refused", async (words, message) => {
  expect(await runChecker(...words)).toMatchObject({ code: 2, stderr: expect.stringContaining(message) });
});
