import { writeFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import type { Browser, BrowserContext, Locator, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { scenarioFragment } from "../../src/sim/scenario/fragment.ts";
import { scenarioOfFragment } from "../../src/sim/scenario/fragment-reader.ts";
import { runScenario } from "../../src/sim/scenario/run.ts";
import {
  at,
  count,
  crash,
  freeze,
  heal,
  partition,
  publish,
  scenario,
  share,
  these,
} from "../../src/sim/scenario/scenario.ts";
import { hasArrived, linkFields, statuses } from "../../web/playground/frames.ts";
import { ofScene, scenes } from "../../web/playground/scenes.ts";
import { LiveStage, TraceStage } from "../../web/playground/stage.ts";
import { type Running, until, Workshop } from "../operate/cli/running.ts";
import { complaintsOf, hasBrowser, launchBrowser } from "./browser.ts";

const small = scenario({
  name: "partition",
  peers: 10,
  forMs: 6_000,
  calmMs: 3_000,
  network: { lossRate: 0.01 },
  steps: [at(2_030, partition(share(0.5))), at(4_011, heal()), at(4_517, crash(count(1)))],
});

describe("a scenario in a URL fragment", () => {
  test("round-trips, whatever its name", () => {
    for (const name of ["plain", "it's (a) [test]~! %22 %27 ü", '{"a":1}']) {
      const whole = { ...small, name };
      const fragment = scenarioFragment(whole);
      expect(fragment).toMatch(/^run=[\w'()!~*.:,%-]+$/);
      expect(scenarioOfFragment(`#${fragment}`)).toEqual(whole);
    }
    expect(scenarioFragment(scenario({}))).toBe("run=()");
  });

  test("an invalid fragment is refused with an explanation", () => {
    const fragment = scenarioFragment(small);
    expect(() => scenarioOfFragment(`run=${"!".repeat(65)}`)).toThrow("is nested more than 64 levels deep");
    expect(() => scenarioOfFragment(`run=!${"0,".repeat(1_000_000)}`)).toThrow("has more than 1000000 values");
    expect(() => scenarioOfFragment(`run=${"0".repeat(16_777_217)}`)).toThrow("has more than 16777216 characters");
    expect(() => scenarioOfFragment("run=('workload':'fast')")).toThrow("workload in the address must be an object");
    expect(() => scenarioOfFragment("#top")).toThrow(RangeError);
    expect(() => scenarioOfFragment(fragment.slice(0, -9))).toThrow("garbled, or cut off");
    expect(() => scenarioOfFragment("run=('peers':-1)")).toThrow("peers must be from 1");
    expect(() => scenarioOfFragment("run=('steps':('a':1))")).toThrow(RangeError);
  });
});

describe("the stage, in Node.js", () => {
  test("matches the simulator's run for any step size, with faults injected during playback", () => {
    const stage = new LiveStage(small);
    for (let time = 7; !stage.isOver; time += 7) {
      stage.to(time);
      if (time === 3_003) stage.do([crash(these(3)), { do: "publish", who: these(5), messages: 2, bytes: 10 }]);
      if (time !== 5_005) continue;
      stage.restart();
      expect(stage.at).toBe(0);
    }
    expect(stage.scenario.steps).toHaveLength(5);
    const { hash, violations, lastedMs } = runScenario(stage.scenario);
    expect([stage.hash, stage.at, stage.broken]).toEqual([hash, lastedMs, violations]);
    expect(hash).not.toBe(runScenario(small).hash);
    expect(() => stage.do([heal()])).toThrow("nothing can be done from 6000 ms on");
  });

  test("counts the copies of a message when its last peer has it, and not before", () => {
    const stage = new LiveStage(scenario({ peers: 10, forMs: 6_000 }));
    const seen = new Set<string>();
    for (let time = 0; time < 6_000; time += 5) {
      stage.to(time);
      const last = stage.chronicle.recent.at(-1);
      if (last !== undefined)
        seen.add(`${last.reached >= last.peers ? "at all" : "under way"} ${hasArrived(last, time)}`);
    }
    expect([...seen].sort()).toEqual(["at all true", "under way false"]);
  });

  test("the classic network gets the same faults, and loses messages that the native one delivers", () => {
    const scene = scenes.find(({ name }) => name === "beside-classic")!;
    for (const randomSeed of [1, 2, 3]) {
      const stage = new LiveStage(ofScene(scene, randomSeed));
      stage.to(25_000);
      const twin = stage.twin!;
      const killed = ({ chronicle }: Pick<LiveStage, "chronicle">) => {
        const states = new Uint8Array(chronicle.size);
        chronicle.statusesInto(states, new Float32Array(chronicle.size), new Uint8Array(chronicle.size));
        return [...states.keys()].filter((index) => ["killed", "dead"].includes(statuses[states[index]!]!));
      };
      expect([twin.at, killed(twin).length]).toEqual([25_000, 5]);
      expect(killed(twin)).toEqual(killed(stage));
      const { published, delivered, expected, recent } = twin.chronicle;
      expect([published, expected]).toEqual([stage.chronicle.published, stage.chronicle.expected]);
      expect(stage.chronicle.delivered).toBe(stage.chronicle.expected);
      // With twenty peers, 99 % of the original's networks have a peer that misses some publisher's messages.
      expect(delivered).toBeLessThan(0.98 * expected);
      expect(recent.some(({ reached, peers }) => reached < peers)).toBe(true);
      // Going back plays both again.
      const [hash, messages] = [stage.hash, twin.messages];
      stage.restart();
      stage.to(25_000);
      expect([stage.hash, stage.twin!.messages, stage.twin!.chronicle.delivered]).toEqual([hash, messages, delivered]);
    }
    expect(new LiveStage(small).twin).toBeUndefined();
  });

  test("a trace gives each peer the same state as the run that wrote it", () => {
    const lines: string[] = [];
    runScenario(small, { trace: (line) => lines.push(JSON.stringify(line)) });
    const trace = new TraceStage(lines.join("\n"));
    const stage = new LiveStage(small);
    for (const time of [1_500, 3_900, 5_200, trace.endAt]) {
      trace.to(time);
      stage.to(time);
      expect(seen(trace), `at ${time}`).toEqual(seen(stage));
    }
    // The partition may cause further deaths.
    expect(trace.chronicle.deaths).toBeGreaterThan(0);
    expect(() => new TraceStage(`\n\n${"[".repeat(65)}`)).toThrow(/^line 3 .* nested more than 64 levels deep$/);
    expect(() => new TraceStage(`${lines[0]}\n{"at":1}`)).toThrow("line 2 of this file is not from a trace");
  });
});

function seen({ chronicle }: LiveStage | TraceStage): unknown {
  const { size, published, delivered, deaths, falseDeaths } = chronicle;
  const [states, hadMs, sides] = [new Uint8Array(size), new Float32Array(size), new Uint8Array(size)];
  chronicle.statusesInto(states, hadMs, sides);
  // A trace has no frames, so it knows only the links between neighbors.
  const links = chronicle.links().filter((use, i) => i % linkFields === 2 && use !== 2);
  return [[...states], [...hadMs], [...sides], links.length, published, delivered, deaths, falseDeaths];
}

describe.skipIf(!hasBrowser())("the page, in a browser", () => {
  const workshop = new Workshop();
  let served: Running;
  let address: string;
  let browser: Browser;
  let context: BrowserContext | undefined;

  beforeAll(async () => {
    served = workshop.run(["playground", "--json"]);
    await until(() => served.events().length > 0, "the playground is served", served);
    address = String(served.events()[0]!.address);
    browser = await launchBrowser();
  });
  afterEach(() => context?.close());
  afterAll(async () => {
    await browser?.close();
    workshop.close();
  });

  async function opened(fragment = ""): Promise<{ page: Page; complaints: string[] }> {
    context = await browser.newContext({ viewport: { width: 1_280, height: 800 } });
    const page = await context.newPage();
    const complaints = await complaintsOf(page);
    page.on("requestfailed", (request) => complaints.push(`${request.url()} failed`));
    const response = await page.goto(address + fragment);
    expect(response?.headers()["content-security-policy"]).toBe("default-src 'self'; worker-src 'self'");
    return { page, complaints };
  }

  const counted = (page: Page, name: string) => page.locator(`[data-count="${name}"]`).textContent();
  const moment = async (page: Page) => Number(await page.locator(".at").getAttribute("data-at"));
  const untilEnd = (page: Page) => page.getByText("All guarantees held.").waitFor();

  test("plays a scenario with the same hash as the simulator, and records clicked actions in its URL", async () => {
    const fragment = `#${scenarioFragment({ ...small, steps: [] })}`;
    const { page, complaints } = await opened(fragment);
    await page.locator("canvas.points").first().waitFor();
    await page.locator(".transport select").selectOption("1");
    await expect.poll(() => moment(page)).toBeGreaterThan(1_500);
    await page.keyboard.press(" ");
    await page.getByRole("button", { name: "Play" }).waitFor();
    await page.keyboard.press("2");
    // The first of ten peers on a circle is at its top.
    const room = (await page.locator("canvas.points").first().boundingBox())!;
    await page.mouse.click(room.x + room.width / 2, room.y + 26);
    await page.getByText("peer 1 killed").waitFor();
    await page.locator('[data-status="killed"]').waitFor();
    const done = scenarioOfFragment(new URL(page.url()).hash);
    expect(done.steps).toMatchObject([{ do: "crash", who: { peers: [1] } }]);
    await page.keyboard.press(" ");
    await page.locator(".transport select").selectOption("20");
    await untilEnd(page);
    const { hash } = runScenario(done);
    expect(await counted(page, "hash")).toBe(hash);
    expect(complaints).toEqual([]);
  });

  test("hearsay sim prints the URL fragment that plays its run, and Back replays it", async () => {
    const sim = workshop.run(["sim", "--peers", "6", "--for", "3s", "--calm", "2s", "--kill", "1@2s", "--json"]);
    expect(await sim.exit()).toBe(0);
    const { hash, playground } = sim.events()[0] as { hash: string; playground: string };
    const { page, complaints } = await opened(playground);
    await page.locator(".transport select").selectOption("20");
    await untilEnd(page);
    expect(await counted(page, "hash")).toBe(hash);
    await page.keyboard.press("ArrowLeft");
    await expect.poll(() => moment(page)).toBe(4_000);
    expect(await counted(page, "hash")).not.toBe(hash);
    await page.getByRole("button", { name: "Play" }).click();
    await untilEnd(page);
    expect(await counted(page, "hash")).toBe(hash);
    expect(complaints).toEqual([]);
  });

  test("plays the native and the classic network side by side, or stacked on a phone", async () => {
    const { page, complaints } = await opened();
    await page.locator("select.scenes").selectOption("beside-classic");
    await page.locator(".transport select").selectOption("5");
    await expect.poll(() => moment(page)).toBeGreaterThan(14_000);
    await page.keyboard.press(" ");
    await page.getByRole("button", { name: "Play" }).waitFor();
    const chart = page.locator('[data-chart="coverage"]');
    const percents = (await chart.locator("figcaption").textContent())!.match(/\d+/g)!.map(Number);
    expect(percents[0]).toBe(100);
    expect(percents[1]).toBeLessThan(100);
    const heightOf = async (mark: Locator, name: string) => Number(await mark.getAttribute(name));
    const [floor, ceiling] = [
      await heightOf(chart.locator(".grid").first(), "y1"),
      await heightOf(chart.locator(".grid").last(), "y1"),
    ];
    for (const [index, line] of [".measured", ".classic"].entries()) {
      const end = await heightOf(chart.locator(`${line} circle`), "cy");
      expect((100 * (floor - end)) / (floor - ceiling)).toBeCloseTo(percents[index]!);
    }
    const boxes = async () => {
      const halves = page.locator(".pair .half");
      return [(await halves.nth(0).boundingBox())!, (await halves.nth(1).boundingBox())!] as const;
    };
    const [left, right] = await boxes();
    expect([left.y, left.height]).toEqual([right.y, right.height]);
    expect(Math.abs(left.width - right.width)).toBeLessThan(2);
    expect(right.x).toBeGreaterThanOrEqual(left.x + left.width);
    await page.setViewportSize({ width: 390, height: 844 });
    const [above, below] = await boxes();
    expect(below.y).toBeGreaterThanOrEqual(above.y + above.height);
    expect([above.x, above.width]).toEqual([0, 390]);
    for (const control of [page.locator("select.scenes"), page.getByRole("button", { name: "Partition" })]) {
      const box = (await control.boundingBox())!;
      expect(box.y).toBeLessThan(above.y);
      expect(box.height).toBeGreaterThanOrEqual(40);
    }
    // Both are drawn: an empty canvas would be all of one colour.
    const painted = await page.evaluate<number[]>(
      `[...document.querySelectorAll(".pair canvas.points")].map((canvas) => {
        const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
        return data.reduce((sum, value, at) => sum + (at % 4 === 3 && value > 0 ? 1 : 0), 0);
      })`,
    );
    for (const pixels of painted) expect(pixels).toBeGreaterThan(1_000);
    expect(complaints).toEqual([]);
  });

  test("the chart's axis ends at the last arrival, however late", async () => {
    const late = scenario({
      ...small,
      workload: { everyMs: 0 },
      steps: [at(1_000, freeze(these(2), 1_500)), at(1_100, publish(these(1), 1, 64))],
    });
    const { page, complaints } = await opened(`#${scenarioFragment(late)}`);
    await page.locator(".transport select").selectOption("20");
    await untilEnd(page);
    const chart = page.locator(".curve", { hasText: "10 of 10 peers got the message" });
    const [, lastMs] = /after (\d+) ms/.exec((await chart.locator("figcaption").textContent())!)!;
    expect(Number(lastMs)).toBeGreaterThanOrEqual(1_400);
    expect(await chart.locator("text").allTextContents()).toContain(`${lastMs} ms`);
    expect(complaints).toEqual([]);
  });

  test("peers keep their numbers in a partition", async () => {
    const { page, complaints } = await opened(`#${scenarioFragment({ ...small, forMs: 600_000, steps: [] })}`);
    await page.locator(".transport select").selectOption("1");
    await expect.poll(() => moment(page)).toBeGreaterThan(500);
    await page.getByRole("button", { name: "Partition" }).click();
    await page.getByText("5 peers cut off from the others").waitFor();
    await page.evaluate(`{
      const { fillText } = CanvasRenderingContext2D.prototype;
      window.written = new Set();
      CanvasRenderingContext2D.prototype.fillText = function (text, x, y) {
        written.add(text);
        fillText.call(this, text, x, y);
      };
    }`);
    await expect.poll(() => page.evaluate("written.size")).toBe(10);
    expect(complaints).toEqual([]);
  });

  test("opens with a message under way", async () => {
    const { page, complaints } = await opened();
    await page.locator('.at[data-at]:not([data-at="0"])', { hasNotText: "going there" }).waitFor();
    expect(Number(await counted(page, "published"))).toBeGreaterThan(0);
    expect(complaints).toEqual([]);
  });

  test("opens a trace, and says what is wrong with one", async () => {
    const { page, complaints } = await opened();
    const file = join(workshop.folder, "run.ndjson");
    const lines: string[] = [];
    const deadly = { ...small, steps: [at(2_000, crash(count(1)))] };
    runScenario(deadly, { trace: (line) => lines.push(JSON.stringify(line)) });
    writeFileSync(file, lines.join("\n"));
    await page.locator('input[type="file"]').setInputFiles(file);
    await page.getByText("trace run.ndjson", { exact: true }).waitFor();
    await page.locator(".transport select").selectOption("20");
    await page.locator('[data-status="dead"]').waitFor();
    writeFileSync(file, "no trace");
    await page.locator('input[type="file"]').setInputFiles(file);
    await page.getByRole("alert").getByText("Line 1 of this file is not from a trace: it is not JSON.").waitFor();
    expect(complaints).toEqual([]);
  });

  test("explains an invalid URL, and still plays a scenario", async () => {
    const { page, complaints } = await opened("#run=('peers':-3)");
    await page.getByRole("alert").getByText("Peers must be from 1 to 1000000, not -3.").waitFor();
    await expect.poll(() => moment(page)).toBeGreaterThan(0);
    expect(complaints).toEqual([]);
  });

  test("draws a thousand peers while they start", async () => {
    const { page, complaints } = await opened(`#${scenarioFragment(scenario({ peers: 1_000, joinEveryMs: 1 }))}`);
    await expect.poll(() => moment(page)).toBeGreaterThan(100);
    const drawn = async () => Number(await page.locator(".room").getAttribute("data-drawn"));
    const before = await drawn();
    await expect.poll(drawn).toBeGreaterThan(before + 3);
    expect(complaints).toEqual([]);
  });

  test("the server serves only its own files, read-only, whatever path is requested", async () => {
    const { hostname, port } = new URL(address);
    const status = (path: string, method = "GET") =>
      new Promise<number | undefined>((resolve, reject) => {
        const asked = request({ hostname, port, path, method }, (response) => resolve(response.resume().statusCode));
        asked.on("error", reject).end();
      });
    expect(hostname).toBe("127.0.0.1");
    expect(await status("/index.html?x")).toBe(200);
    for (const path of [
      "/../package.json",
      "/..%2fpackage.json",
      "/assets/../../cli/main.js",
      "//etc/passwd",
      "/assets",
    ]) {
      expect(await status(path), path).toBe(404);
    }
    expect(await status("/", "POST")).toBe(405);
  });

  test("Ctrl-C ends the server, though a browser is still connected", async () => {
    const one = workshop.run(["playground"]);
    await until(() => one.stdout().includes("The playground is at http://127.0.0.1:"), "it is served", one);
    await fetch(/http\S+/.exec(one.stdout())![0]);
    one.child.kill("SIGINT");
    expect(await one.exit()).toBe(0);
  });
});
