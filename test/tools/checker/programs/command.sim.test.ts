/** `npm run check -- --workload programs`, with the last release and a planted bug. */
import { expect, test } from "vitest";
import { lastRelease } from "../../../../tools/build/release.ts";
import { eventsOfChecker, runChecker } from "../run-checker.ts";

const programs = ["--workload", "programs", "--threads", "1"];
const planted = [...programs, "--plant", "dropped-handoff"];
const { version } = lastRelease;

test("a comparison finds a changed behavior and a new fault, each with its shortest program", async () => {
  const { code, events, stderr } = await eventsOfChecker(...planted, "--subject", "messages", "--steps", "2");
  expect(code, stderr).toBe(1);
  const classes = events.filter(({ event }) => event === "unexplained" || event === "fault");
  const found = Object.fromEntries(
    classes.map(({ event, change, examples }) => [change, [event, examples[0].program]]),
  );
  expect(found).toMatchObject({
    "listen, earlier send: read -> missed": ["unexplained", "messages/default: send listen"],
    "unread message: none -> FAULT lost in silence": ["fault", "messages/default: send"],
  });
});

test("one program prints its facts on both sides, and its class with the command that replays it", async () => {
  const program = "messages/default: send listen";
  const { code, stdout, stderr } = await runChecker(...planted, "--program", program);
  expect(stdout, stderr).toContain(`listen #2, earlier send #1: read on ${version}, missed on the working tree\n`);
  expect(stdout).toContain("unexplained: listen, earlier send: read -> missed (1 program)\n");
  expect(stdout).toContain(
    `npm run check -- --workload programs --compare ${version} --plant dropped-handoff --program '${program}'\n`,
  );
  expect(code).toBe(1);
});

test.each([
  [[...programs, "--runs", "5"], "--runs does not apply to the workload programs"],
  [[...programs, "--compare", "1.1"], `nor the last release (${version})`],
  [[...programs, "--program", "messages/default: sned"], "there is no step sned"],
  [["--workload", "stories", "--sample"], "--sample does not apply to the workload stories"],
])("%j is refused", async (words, message) => {
  expect(await runChecker(...words)).toMatchObject({ code: 2, stderr: expect.stringContaining(message) });
});
