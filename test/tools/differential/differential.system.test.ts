/** `npm run differential` notices a difference, and accepts only those that still exist. */
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { accepted } from "../../../tools/differential/accepted.ts";
import { acceptedInFlows } from "../../../tools/differential/flows/accepted.ts";
import { drawPlan } from "../../../tools/differential/plan.ts";
import { hasRedisServer } from "../../integrations/redis/redis-server.ts";
import { tempFolder } from "../../support/cleanup.ts";
import { runToEnd } from "../../support/exit-codes.ts";

const program = ["tools/differential/main.ts"];

async function run(...words: string[]) {
  const { code, stdout } = await runToEnd(process.execPath, [...program, "--json", ...words]);
  const events = stdout.split("\n").flatMap((line) => (line === "" ? [] : JSON.parse(line)));
  return { code, differences: events.slice(0, -1), summary: events.at(-1) };
}

function saved(plan: unknown): string {
  const path = join(tempFolder(), "plan.json");
  writeFileSync(path, JSON.stringify(plan));
  return path;
}

const add = (n: number, opts = {}) => ["add", { name: "a", data: { n }, opts }];

describe.runIf(hasRedisServer)("the comparison with Redis", () => {
  test("finds a planted fault with a random program, and shrinks that to one call", async () => {
    const words = ["--runs", "2", "--steps", "30"];
    const { code, differences } = await run(...words, "--plant", "lost-lifo");
    expect(code).toBe(1);
    expect(differences[0].plan.program).toMatchObject([["add", { opts: { lifo: true } }]]);
    expect(await run(...words)).toMatchObject({ code: 0, summary: { matched: 2, differed: 0 } });
  });

  test("finds no difference in a random program with flows", async () => {
    expect(await run("--workload", "flows", "--runs", "1", "--steps", "30")).toMatchObject({
      code: 0,
      summary: { matched: 1 },
    });
  });

  const child = { queue: "right", opts: { jobId: "own-b" }, children: [] };
  const flows = [
    ["addFlow", { tree: { queue: "left", opts: { jobId: "own-a" }, children: [child] } }],
    ["remove", { job: ["waiting-children", 0], removeChildren: true }],
  ];
  const move = { route: ["redis", "hearsay"], killsWorker: false, overlap: [], kills: [20] };
  test.each([
    ["a result", "wrong-count", { program: [["getCounts", { hours: 0 }]] }, "result.schedulers"],
    [
      "the events",
      "repeated-progress",
      { program: [add(1), ["updateProgress", { job: ["waiting", 0], value: 5 }]] },
      "events",
    ],
    ["another queue of a flow", "orphaned-children", { program: [], flows }, "jobs"],
    ["when a moved job runs", "late-bulk", { program: [add(1, { delay: 7_200_000 })], move }, "runs"],
  ])("finds a fault that shows only in %s", async (_what, plant, plan, where) => {
    const found = await run("--replay", saved(plan), "--plant", plant, "--shrink", "0");
    expect(found).toMatchObject({ code: 1, differences: [{ difference: { where } }] });
  });

  // Redis stores the verdict of its stalled check in the job. On Hearsay, it concerns only the attempt that follows.
  test("differs as expected if code that fetches by hand retries a job that has stalled too often", async () => {
    const [fetch, job] = [
      ["fetch", {}],
      ["active", 0],
    ];
    const stall = [fetch, ["stall", { job }]];
    const plan = saved({ program: [add(1, { attempts: 2 }), ...stall, ...stall, fetch, ["fail", { job }], fetch] });
    expect(await run("--replay", plan)).toMatchObject({ code: 0 });
    expect(await run("--replay", plan, "--expose", "ignoredFailure", "--shrink", "0")).toMatchObject({
      code: 1,
      differences: [{ difference: { after: "fetch", where: "result.deferredFailure" } }],
    });
  });

  test("has a plan for each accepted difference, which differs only if that is exposed", async () => {
    const folder = "test/tools/differential/accepted";
    // The plan of a circle would never end on Redis.
    const { circle: _, ...inFlows } = acceptedInFlows;
    const names = Object.keys({ ...accepted, ...inFlows }).sort();
    expect(readdirSync(folder).sort()).toEqual(names.map((name) => `${name}.json`));
    const words = ["--shrink", "0", "--replay", ...names.map((name) => `${folder}/${name}.json`)];
    expect(await run(...words)).toMatchObject({ code: 0, differences: [], summary: { matched: names.length } });
    const exposed = await run(...words, "--expose", ...names);
    expect(exposed.differences.map(({ reproduce }) => /(\w+)\.json/.exec(reproduce)![1])).toEqual(names);
    expect(exposed.differences.filter(({ difference }) => difference.where === "error")).toEqual([]);
  });
});

test("a random seed always gives the same plan, which survives JSON", () => {
  expect(JSON.parse(JSON.stringify(drawPlan("moves", 7, 200)))).toEqual(drawPlan("moves", 7, 200));
});

test.each([
  ["an unknown call", () => ["--replay", saved({ program: [["explode", {}]] })], {}, 2, "explode is not a call"],
  ["a missing redis-server", () => [], { PATH: "" }, 5, "cannot run redis-server"],
])("%s is reported with its exit code", async (_what, wordsOf, env, code, message) => {
  const ended = await runToEnd(process.execPath, [...program, ...wordsOf()], { env: { ...process.env, ...env } });
  expect([ended.code, ended.stderr]).toEqual([code, expect.stringContaining(message)]);
});
