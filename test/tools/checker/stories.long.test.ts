/** How stories are drawn, played and judged. `stories.sim.test.ts` has the command. */
import { describe, expect, test } from "vitest";
import { localQueues, openQueue, recoverQueue } from "../../../src/durable/queue/index.ts";
import { createTestNetwork, type Peer } from "../../../src/index.ts";
import { createBackendFactory } from "../../../src/integrations/bullmq/index.ts";
import type { StoryLibrary } from "../../../tools/checker/stories/app.ts";
import { judge } from "../../../tools/checker/stories/comparison.ts";
import { drawStory } from "../../../tools/checker/stories/draw-story.ts";
import { hasLostMajority } from "../../../tools/checker/stories/lost-majority.ts";
import { play } from "../../../tools/checker/stories/play.ts";
import type { Action, Fault, Service, Story } from "../../../tools/checker/stories/story.ts";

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
  const library: StoryLibrary = { createTestNetwork, openQueue, recoverQueue, localQueues, createBackendFactory };
  const first = [start("a"), start("b"), wait(20_000), check("a")];
  const eviction = storyOf([first, [stop("a"), start("c"), wait(20_000), check("c")]]);

  test("has no fault if the queue keeps its jobs", async () => {
    expect((await play(eviction, library)).fault).toBeUndefined();
  });

  test("recovers a queue that has lost one of two machines, and keeps its jobs", async () => {
    const loss = storyOf([first, [kill("a"), start("c"), wait(20_000), check("c")]]);
    expect(await play(loss, library)).toMatchObject({ fault: undefined, recoveries: [1] });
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
    const endings = { base: { fault: base, recoveries: [] }, changed: { fault: changed, recoveries: [] } };
    expect(judge(storyOf([[], [], []]), endings)).toBe(verdict);
  });

  test.each([
    ["recovered", { recoveries: [] }, {}],
    ["same", { recoveries: [1] }, {}],
    ["better", { recoveries: [], fault: faultIn(1) }, {}],
    ["worse", { recoveries: [] }, { fault: faultIn(2) }],
  ])("is %s for a recovery, if the base has %j and the story ends with %j", (verdict, base, ending) => {
    expect(judge(storyOf([[], [], []]), { base, changed: { recoveries: [1], ...ending } })).toBe(verdict);
  });
});

describe("a recovery", () => {
  const two = [start("a"), start("b"), check("a")];
  const three = [...two, start("c"), check("a")];
  const shrunk = [...three, stop("a"), wait(660_000)];
  const others = [start("a2"), start("b2")];
  const isAccepted = (actions: Action[], services = [shop]) => hasLostMajority(storyOf([], services), actions, "mail");

  test.each<[string, Action[]]>([
    ["one of two machines is killed", [...two, kill("a"), start("c")]],
    ["both machines stop", [...two, stop("a", "b"), start("a2"), start("c")]],
    ["the last voter crashes after a hand-over", [...shrunk, stop("b"), kill("c"), ...others]],
    ["the last voter drains after a hand-over", [...shrunk, stop("b"), stop("c"), ...others]],
  ])("is accepted if %s for good", (_, actions) => {
    expect(isAccepted(actions)).toBe(true);
  });

  test.each<[string, Action[]]>([
    ["one of two machines drains", [...two, stop("a"), start("c")]],
    ["one of two machines is killed and returns", [...two, kill("a"), start("a2")]],
    ["a killed directory has kept a process", [...two, start("a1"), kill("a")]],
    ["one of three machines is killed", [...three, kill("a"), start("d")]],
    [
      "a third was missing for less than ten minutes",
      [...three, stop("a"), wait(590_000), stop("b"), kill("c"), ...others],
    ],
    ["the third was replaced", [...shrunk, start("d"), stop("b"), kill("c"), ...others]],
    ["the queue has worked since", [...two, kill("a"), start("c"), check("c")]],
  ])("is refused if %s", (_, actions) => {
    expect(isAccepted(actions)).toBe(false);
  });

  test("is refused without data directories", () => {
    expect(isAccepted([...two, kill("a")], [{ ...shop, storage: "memory" }])).toBe(false);
  });

  test("counts the directories of another service as voters only if the services have no names", () => {
    const actions = [start("w", "web"), ...two, kill("a")];
    const both = (isNamed: boolean) => [shop, { ...shop, name: "web", queues: [] }].map((one) => ({ ...one, isNamed }));
    expect([true, false].map((isNamed) => isAccepted(actions, both(isNamed)))).toEqual([true, false]);
  });
});
