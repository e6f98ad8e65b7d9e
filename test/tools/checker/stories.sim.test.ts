/** `npm run check -- --workload stories`, with the last release and a planted bug. */
import { execFileSync, spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { lastRelease, releases } from "../../../tools/build/release.ts";
import { tempFolder } from "../../support/cleanup.ts";
import { eventsOfChecker, runChecker } from "./run-checker.ts";

const oneStory = (randomSeed: number) => ["--workload", "stories", "--runs", "1", "--random-seed", `${randomSeed}`];

test("a queue that drops a job is worse than the last release, and the printed command replays that", async () => {
  const { code, stdout, stderr } = await runChecker(...oneStory(8), "--plant", "dropped-job");
  expect(stdout, stderr).toMatch(/^story 8 is worse on the working tree\n/);
  expect(stdout).toMatch(/ finishes\n +the working tree fails in chapter \d, check \w+ in \S+: missing jobs/);
  expect(stdout).toContain("finishes 1, and the working tree finishes 0: 0 better, 1 worse, 0 with a recovery");
  expect(code).toBe(1);

  const replay = await runChecker(...stdout.match(/npm run check -- (.*)/)![1].split(" "));
  expect(replay.stdout).toContain(`story 8 on ${lastRelease.version}\n`);
  expect(replay.stdout).toMatch(/story 8 on the working tree\n.* s {2}missing jobs: /s);
  expect(replay.code).toBe(1);
});

test.each([
  [7, "factories in memory"],
  [10, "BullMQ's workers"],
])("story %i, with %s, runs the same each time", async (randomSeed) => {
  const sides = ["--release", lastRelease.version, "--threads", "1", "--verbose"];
  const { code, events, stderr } = await eventsOfChecker(...oneStory(randomSeed), ...sides);
  expect([code, events], stderr).toMatchObject([0, [{ event: "same" }, { event: "comparison", worse: [] }]]);
  expect(events[0].logs.base.length).toBeGreaterThan(20);
  expect(events[0].logs.changed).toEqual(events[0].logs.base);
});

test("a clone without the last release fails, and names its commit", () => {
  const gitDir = tempFolder();
  execFileSync("git", ["init", "--quiet", "--bare", gitDir]);
  const words = ["tools/checker/main.ts", ...oneStory(1)];
  const result = spawnSync(process.execPath, words, { encoding: "utf8", env: { ...process.env, GIT_DIR: gitDir } });
  const stderr = expect.stringContaining(`${lastRelease.commit}, which this clone lacks`);
  expect(result).toMatchObject({ status: 2, stdout: "", stderr });
});

test.each([
  [["--compare", releases["1.1"].commit], `a comparison needs release ${lastRelease.version} or later`],
  [["--shrink"], "--shrink does not apply to the workload stories"],
])("%j is refused", async (words, message) => {
  expect(await runChecker(...oneStory(1), ...words)).toMatchObject({
    code: 2,
    stderr: expect.stringContaining(message),
  });
});

test("voters and standbys that drain together strand no queue", async () => {
  const words = ["--workload", "stories", "--random-seed", "830000", "--runs", "4"];
  const { code, events, stderr } = await eventsOfChecker(...words, "--threads", "1");
  expect([code, events.at(-1)], stderr).toMatchObject([0, { finished: { changed: 4 } }]);
});
