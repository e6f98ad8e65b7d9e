/** How stories are drawn, played and judged. `stories.sim.test.ts` has the command. */
import { describe, expect, test } from "vitest";
import { createBackendFactory } from "../../../src/bullmq/index.js";
import { createTestNetwork, type Peer } from "../../../src/index.js";
import { localQueues, openQueue } from "../../../src/queue/index.js";
import type { StoryLibrary } from "../../../tools/checker/stories/app.js";
import { judge } from "../../../tools/checker/stories/comparison.js";
import { drawStory } from "../../../tools/checker/stories/draw-story.js";
import { play } from "../../../tools/checker/stories/play.js";
import type { Action, Fault, Service, Story } from "../../../tools/checker/stories/story.js";

const shop: Service = {
  name: "shop",
  isNamed: false,
  storage: "directory",
  api: "native",
  hasLastingDisks: true,
  processesPerMachine: 1,
  queues: ["mail"],
  isLazy: false,
  shutdown: "drain",
};
/** The first letter of a process names its machine. */
const start = (process: string, service = "shop"): Action => ({ do: "start", process, service, machine: process[0] });
const stop = (...processes: string[]): Action => ({ do: "stop", processes });
const kill = (...processes: string[]): Action => ({ do: "kill", processes });
const wait = (forMs: number): Action => ({ do: "wait", forMs });
const check = (process: string): Action => ({ do: "check", process, queue: "mail" });

function storyOf(chapters: Action[][], services = [shop]): Story {
  const titled = chapters.map((actions) => ({ title: "", actions }));
  return { randomSeed: 1, isOneMachine: false, services, chapters: titled };
}

describe("drawn stories", () => {
  const stories = Array.from({ length: 2_000 }, (_, randomSeed) => drawStory(randomSeed));

  test("depend only on their seed", () => {
    expect(drawStory(17)).toEqual(stories[17]);
    expect(drawStory(27).chapters).not.toEqual(stories[17].chapters);
  });

  test("use only running processes, reuse only lasting disks, and check something at their end", () => {
    for (const { randomSeed, services, chapters } of stories) {
      const [running, used] = [new Map<string, string>(), new Set<string>()];
      for (const action of chapters.flatMap(({ actions }) => actions)) {
        let isPossible = true;
        if (action.do === "start") {
          const isBack = used.has(action.machine) && ![...running.values()].includes(action.machine);
          isPossible = !isBack || services.find(({ name }) => name === action.service)!.hasLastingDisks;
          running.set(action.process, action.machine);
          used.add(action.machine);
        } else if ("processes" in action) isPossible = action.processes.every((one) => running.delete(one));
        else if ("process" in action) isPossible = running.has(action.process);
        if (!isPossible) expect.fail(`story ${randomSeed} has ${JSON.stringify(action)}`);
      }
      expect(chapters.at(-1)!.actions.at(-1)!.do).toBe("check");
    }
  });

  test.each<Partial<Service>>([
    { storage: "memory", isLazy: true },
    { storage: "memory", copies: 1 },
    { storage: "memory", copies: 2 },
    { isDedicated: true },
    { storage: "directory", isLazy: true },
    { storage: "directory", processesPerMachine: 2 },
    { storage: "directory", shutdown: "exit" },
    { name: "web", isNamed: true },
    { name: "web", isNamed: false },
    { name: "web", hasLastingDisks: true },
    { name: "web", hasLastingDisks: false },
  ])("have a service with %j in the seeds of the gate", (wanted) => {
    expect(stories.slice(1, 31).flatMap(({ services }) => services)).toContainEqual(expect.objectContaining(wanted));
  });
});

describe("a played story", () => {
  const library: StoryLibrary = { createTestNetwork, openQueue, localQueues, createBackendFactory };
  const first = [start("a"), start("b"), wait(20_000), check("a")];
  const eviction = storyOf([first, [stop("a"), start("c"), wait(20_000), check("c")]]);

  test("has no fault if the queue keeps its jobs", async () => {
    expect((await play(eviction, library)).fault).toBeUndefined();
  });

  test("ends at a check that misses jobs", async () => {
    const loss = storyOf([first, [kill("a", "b"), wait(60_000), start("c"), start("d"), wait(20_000), check("c")]]);
    const message = "the queue mail has 3 of 6 jobs";
    const { fault } = await play(loss, library);
    expect(fault).toEqual({ chapter: 1, action: 5, kind: "missing jobs", message });
  });

  test.each<[string, Fault["kind"], Peer["drain"]]>([
    ["rejects", "rejection", () => Promise.reject(new Error("no"))],
    ["throws", "rejection", () => JSON.parse("")],
    ["never ends", "hang", () => new Promise(() => {})],
  ])("ends at a drain that %s", async (_, kind, drain) => {
    const open: typeof openQueue = (peer, ...rest) => openQueue(Object.assign(peer, { drain }), ...rest);
    const { fault } = await play(eviction, { ...library, openQueue: open });
    expect(fault).toMatchObject({ chapter: 1, action: 0, kind });
  });
});

describe("the verdict", () => {
  const faultIn = (chapter: number, kind: Fault["kind"] = "hang"): Fault => ({ chapter, action: 0, kind, message: "" });

  test.each([
    ["same", undefined, undefined],
    ["same", faultIn(1), faultIn(1)],
    ["worse", undefined, faultIn(2)],
    ["worse", faultIn(2), faultIn(1)],
    ["worse", faultIn(0), faultIn(0, "thread")],
    ["better", faultIn(1), faultIn(2)],
    ["better", faultIn(2), undefined],
  ])("is %s for the faults %j and %j", (verdict, base, changed) => {
    expect(judge(storyOf([[], [], []]), { base, changed })).toBe(verdict);
  });

  const three = [start("a"), start("b"), start("c"), check("a")];
  const absence = [stop("a"), wait(660_000)];
  const others = [start("a2"), start("b2")];
  const message = "it waits for its only voter, which stopped last";

  /** The verdict if only the changed build fails, at a check after these actions. */
  function verdictAfter(actions: Action[], fault: Partial<Fault> = {}, services = [shop]) {
    const changed: Fault = { chapter: 1, action: actions.length, kind: "rejection", message, ...fault };
    return judge(storyOf([three, [...actions, check("b2")]], services), { base: undefined, changed });
  }

  test.each<[string, Action[]]>([
    ["crashes", [...absence, stop("b"), kill("c"), ...others]],
    ["drains and does not return", [...absence, stop("b"), stop("c"), ...others]],
    ["drains together with the second", [...absence, stop("b", "c"), ...others]],
  ])("excuses a wait for the last voter after a hand-over, if that voter %s", (_, actions) => {
    expect(verdictAfter(actions)).toBe("excused");
  });

  test.each<[string, Action[]]>([
    [
      "the first voter was missing for less than ten minutes",
      [stop("a"), wait(590_000), stop("b"), kill("c"), ...others],
    ],
    ["the first voter was replaced", [...absence, start("d"), stop("b"), kill("c"), ...others]],
    ["the second voter crashed", [...absence, kill("b"), kill("c"), ...others]],
    ["the second directory kept a process", [...absence, start("b1"), stop("b"), kill("c"), ...others]],
    ["the last voter still runs", [...absence, stop("b"), ...others]],
    ["the last voter has returned", [...absence, stop("b"), kill("c"), ...others, start("c2")]],
    ["the queue has had several voters since", [...absence, stop("b"), ...others, check("c"), kill("c")]],
  ])("excuses nothing, whatever the error says, if %s", (_, actions) => {
    expect(verdictAfter(actions)).toBe("worse");
  });

  test("excuses no other fault after a hand-over, and none without data directories", () => {
    const actions = [...absence, stop("b"), kill("c"), ...others];
    expect(verdictAfter(actions, { message: "it waits for a majority" })).toBe("worse");
    expect(verdictAfter(actions, { kind: "missing jobs" })).toBe("worse");
    expect(verdictAfter(actions, {}, [{ ...shop, storage: "memory" }])).toBe("worse");
  });

  test("counts the directories of another service as voters only if the services have no names", () => {
    const actions = [start("w", "web"), ...absence, stop("b"), kill("c"), ...others];
    const both = (isNamed: boolean) => [shop, { ...shop, name: "web", queues: [] }].map((one) => ({ ...one, isNamed }));
    expect([true, false].map((isNamed) => verdictAfter(actions, {}, both(isNamed)))).toEqual(["excused", "worse"]);
  });
});
