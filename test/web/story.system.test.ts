import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { Server } from "node:http";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";
import type { Browser, Locator, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { fileServer } from "../../src/operate/http/file-server.ts";
import { fragmentOf, placeOf } from "../../web/playground/story/address.ts";
import { framesOf } from "../../web/playground/story/classic/frames.ts";
import { classicSteps } from "../../web/playground/story/classic/steps.ts";
import { lengthOf, momentAt, spansOf } from "../../web/playground/story/pace.ts";
import { steps } from "../../web/playground/story/steps.ts";
import { hasBrowser, launchBrowser, watchedPage } from "./browser.ts";

describe("the story's addresses and pace", () => {
  test("each moment of the story has a URL, and invalid values are ignored", () => {
    expect(placeOf("#6.1.3")).toEqual({ step: 6, choices: [1, 3] });
    expect(fragmentOf({ step: 6, choices: [1, 3] })).toBe("#6.1.3");
    expect(placeOf("")).toEqual({ step: 1, choices: [] });
    expect(placeOf("#9")).toEqual({ step: 1, choices: [] });
    expect(placeOf("#4.1")).toEqual({ step: 4, choices: [] });
    expect(placeOf("#2.21.1")).toEqual({ step: 2, choices: [] });
  });

  test("playback is slow while messages are in flight, and fast in between", () => {
    const pace = { slowness: 10, pauseMaxMs: 50, holdMs: 100 };
    const spans = spansOf(
      [
        [1_030, 1_060],
        [1_000, 1_040],
        [5_000, 9_000],
      ],
      1_000,
      5_010,
      pace,
    );
    expect(lengthOf(spans)).toBe(100 + 600 + 50 + 100);
    expect([0, 99, 400, 725, 800, 9_999].map((played) => momentAt(spans, played))).toEqual([
      1_000, 1_000, 1_030, 3_030, 5_005, 5_010,
    ]);
  });
});

describe.skipIf(!hasBrowser())("the story's page, in a browser", () => {
  const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
  let server: Server;
  let browser: Browser;
  let folder: string;

  beforeAll(async () => {
    // In a folder of its own: no address in the page may begin at the root.
    server = fileServer(fileURLToPath(new URL("../../lib/", import.meta.url)));
    await once(server.listen(0, "127.0.0.1"), "listening");
    folder = `http://127.0.0.1:${(server.address() as AddressInfo).port}/playground`;
    browser = await launchBrowser();
  });
  afterAll(async () => {
    await browser?.close();
    server.close();
  });

  /** Goes through all steps, and looks at each when its end is shown. */
  async function readThrough(page: Page, press: (wanted: Locator) => Promise<void>): Promise<void> {
    for (const step of classicSteps) {
      await page.getByRole("heading", { name: `${step.letter}. ${step.title}` }).waitFor();
      for (const [index, { action }] of framesOf(step).entries()) {
        if (action !== undefined) await press(page.getByRole("link", { name: action, exact: true }));
        await page.locator(`[data-frame="${step.letter}.${index}"]`).waitFor();
      }
      await expectInOrder(page, `step ${step.letter}`);
      await press(page.getByRole("link", { name: /^Next: / }));
    }
    for (const [index, { title, acts }] of steps.entries()) {
      const step = index + 1;
      const choices: number[] = [];
      await page.getByRole("heading", { name: `${step}. ${title}` }).waitFor();
      await expect.poll(() => shownOn(page)).toBe(`#${step}`);
      for (const { answers, marked } of acts) {
        choices.push(answers?.length ?? marked!);
        const name = answers?.at(-1) ?? new RegExp(`^Peer ${marked}\\b`);
        await press(page.getByRole("button", { name }));
        await page.waitForURL((url) => url.hash === fragmentOf({ step, choices }));
        if (answers !== undefined) await page.locator(".words:focus").waitFor();
        // The first one is seen to the end, and of the others only the end.
        if (step === 1) await expect.poll(() => shownOn(page)).toBe(fragmentOf({ step, choices }));
        else await skipTo(page, fragmentOf({ step, choices }));
      }
      await expectInOrder(page, `step ${step}`);
      await press(page.getByRole("link", { name: /^Next: / }));
    }
    await page.getByRole("heading", { name: "8. " }).waitFor();
    await expectInOrder(page, "the end");
  }

  /** Whose end is shown, as the end of an address. */
  const shownOn = (page: Page) => page.locator(".stage").getAttribute("data-done");

  /** Goes to the end of what is played. */
  async function skipTo(page: Page, fragment: string): Promise<void> {
    const skip = async () => {
      await page.getByRole("slider", { name: "Moment" }).press("End");
      return shownOn(page);
    };
    await expect.poll(skip).toBe(fragment);
  }

  /** Nothing is cut off at the side, and axe finds nothing. */
  async function expectInOrder(page: Page, where: string): Promise<void> {
    expect(await page.evaluate("document.documentElement.scrollWidth - innerWidth"), where).toBeLessThanOrEqual(0);
    const violations = await page.evaluate<string[]>(
      "axe.run({ resultTypes: ['violations'] }).then(({ violations }) => violations.map(({ id, nodes }) => id + ': ' + nodes.map(({ html }) => html).join(' ')))",
    );
    expect(violations, where).toEqual([]);
  }

  test("works with a mouse on a large screen in dark mode, and its pictures match its text", async () => {
    const { page, complaints } = await watchedPage(browser, {
      viewport: { width: 1_440, height: 900 },
      colorScheme: "dark",
    });
    const asked = new Set<string>();
    page.on("request", (request) => asked.add(request.url()));
    await page.goto(`${folder}/story.html`);
    await page.evaluate(axe);
    await readThrough(page, (wanted) => wanted.click());

    const names = [...asked].map((url) => url.slice(folder.length));
    const files = names.map((name) => readFileSync(new URL(`../../lib/playground${name}`, import.meta.url)));
    const bytes = files.reduce((sum, file) => sum + gzipSync(file).length, 0);
    expect(names.length).toBeGreaterThan(4);
    expect(bytes).toBeLessThan(200_000);

    // Going back shows the end of each moment, and then the one before it.
    await page.goBack();
    await page.locator('[data-coverage="The older program"]', { hasText: "70 %" }).waitFor();
    expect(await page.locator('[data-coverage="Hearsay"]').textContent()).toBe("100 %");
    await page.goBack();
    const unreachable = page.getByRole("button", { name: /out of reach$/ });
    await expect.poll(() => unreachable.count()).toBe(5);
    expect(await page.getByRole("region", { name: "Hearsay" }).locator(".one-way").count()).toBe(0);
    expect(await page.locator(".one-way.strong").count()).toBeGreaterThan(5);
    // Before the run, only the cause is shown.
    await page.goBack();
    await expect.poll(() => shownOn(page)).toBe("#7");
    expect((await page.locator("figcaption").allTextContents()).join()).not.toContain("%");
    expect(await unreachable.count()).toBe(0);
    expect(await page.locator(".one-way").count()).toBeGreaterThan(5);
    await page.goto(`${folder}/story.html#6`);
    await page.locator(".cable:not(.broken)").waitFor({ state: "attached" });
    expect(await page.locator(".building").count()).toBe(2);
    await page.goto(`${folder}/story.html#6.1`);
    await page.locator(".cable.broken").waitFor({ state: "attached" });
    const known = page.locator(".figures b");
    await expect.poll(() => known.allTextContents()).toEqual(["8", "8"]);
    await page.getByRole("button", { name: "Only one is kept" }).click();
    await skipTo(page, "#6.1.2");
    await page.getByText("No: both reached everybody.").waitFor();
    expect(await known.allTextContents()).toEqual(["16", "16"]);
    await page.goBack();
    await expect.poll(() => known.allTextContents()).toEqual(["8", "8"]);
    expect(complaints).toEqual([]);
  });

  test("works by keyboard on a phone in light mode, with reduced motion", async () => {
    const { page, complaints } = await watchedPage(browser, {
      viewport: { width: 390, height: 844 },
      colorScheme: "light",
      reducedMotion: "reduce",
    });
    await page.goto(`${folder}/story.html`);
    await page.evaluate(axe);
    await readThrough(page, async (wanted) => {
      const hasFocus = () => wanted.evaluate((element) => element === element.ownerDocument.activeElement);
      for (let presses = 0; presses < 40 && !(await hasFocus()); presses++) await page.keyboard.press("Tab");
      await page.keyboard.press("Enter");
    });
    expect(complaints).toEqual([]);
  });

  test.each(["story.html", "index.html"])("%s leads to the manual", async (name) => {
    const { page, complaints } = await watchedPage(browser, { viewport: { width: 390, height: 844 } });
    await page.goto(`${folder}/${name}`);
    await page.getByRole("link", { name: "Manual" }).click();
    await page.getByText("node_modules/hearsay/docs/README.md").waitFor();
    expect(complaints).toEqual([]);
  });

  test("the code of each step can be read beside it", async () => {
    for (const { code } of [...classicSteps, ...steps]) {
      const page = await fetch(`${folder}/code/${code.replaceAll("/", "-")}.html`);
      expect(page.headers.get("content-type")).toContain("text/html");
      expect((await page.arrayBuffer()).byteLength).toBeGreaterThan(
        readFileSync(new URL(`../../${code}`, import.meta.url)).length,
      );
    }
  });
});
