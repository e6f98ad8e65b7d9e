/** The playground's controls, used as slowly as a person uses them, while the run plays and the page keeps changing. */
import type { Browser, Locator, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { scenarioFragment } from "../../src/sim/scenario/fragment.ts";
import { scenarioOfFragment } from "../../src/sim/scenario/fragment-reader.ts";
import { at, count, crash, type Scenario, scenario } from "../../src/sim/scenario/scenario.ts";
import { ofScene, scenes } from "../../web/playground/scenes.ts";
import { sliders } from "../../web/playground/sliders.ts";
import { until, Workshop } from "../operate/cli/running.ts";
import { atEnd } from "../support/cleanup.ts";
import { expectAccessible } from "./accessibility.ts";
import { hasBrowser, launchBrowser, watchedPage } from "./browser.ts";

const long = scenario({ peers: 10, forMs: 180_000, steps: [at(170_000, crash(count(1)))] });
const partition = ofScene(scenes.find(({ name }) => name === "partition")!, 1);

describe.skipIf(!hasBrowser())("the playground's controls", () => {
  const workshop = new Workshop();
  let address: string;
  let browser: Browser;

  beforeAll(async () => {
    const served = workshop.run(["playground", "--json"]);
    await until(() => served.events().length > 0, "the playground is served", served);
    address = String(served.events()[0]!.address);
    browser = await launchBrowser();
  });
  afterAll(async () => {
    await browser?.close();
    workshop.close();
  });

  async function playing(played: Scenario, width = 1_280): Promise<Page> {
    const { page, complaints } = await watchedPage(browser, {
      viewport: { width, height: 800 },
      hasTouch: width < 500,
    });
    atEnd(async () => {
      await page.close();
      expect(complaints).toEqual([]);
    });
    await page.goto(`${address}#${scenarioFragment(played)}`);
    await page.getByRole("button", { name: "Pause" }).waitFor();
    return page;
  }

  const scenarioOn = (page: Page) => scenarioOfFragment(new URL(page.url()).hash);
  const moment = async (page: Page) => Number(await page.locator(".at").getAttribute("data-at"));

  /** Waits until the page has shown two further moments of the run. */
  async function playsOn(page: Page): Promise<void> {
    for (let renders = 0; renders < 2; renders++) {
      const before = await moment(page);
      await expect.poll(() => moment(page)).not.toBe(before);
    }
  }

  /** The point of a slider at which its thumb has this share of its way, from 0 to 1. */
  async function pointOf(slider: Locator, share: number): Promise<{ x: number; y: number }> {
    await slider.scrollIntoViewIfNeeded();
    const { x, y, width, height } = (await slider.boundingBox())!;
    return { x: x + 8 + share * (width - 16), y: y + height / 2 };
  }

  /** Presses the mouse button at the first share, and visits the others while the run plays on. */
  async function hold(slider: Locator, ...shares: number[]): Promise<void> {
    const page = slider.page();
    for (const [index, share] of shares.entries()) {
      const { x, y } = await pointOf(slider, share);
      await page.mouse.move(x, y);
      if (index === 0) await page.mouse.down();
      await playsOn(page);
    }
  }

  test.each([1_280, 390])(
    "each setting follows a held mouse button at %i px, and applies on release",
    async (width) => {
      const page = await playing(long, width);
      for (const { name, values, get } of sliders) {
        const slider = page.locator(`[name="${name}"]`);
        const before = get(scenarioOn(page));
        await hold(slider, values.indexOf(before) / (values.length - 1), 2 / (values.length - 1));
        expect(await slider.locator("+ output").textContent()).toMatch(
          new RegExp(`^${values[2]!.toLocaleString("en")} `),
        );
        expect(get(scenarioOn(page))).toBe(before);
        await page.mouse.up();
        await expect.poll(() => get(scenarioOn(page))).toBe(values[2]);
      }
      await expectAccessible(page, ".side");
    },
  );

  test("a setting follows a finger", async () => {
    const page = await playing(long, 390);
    const slider = page.locator('[name="loss"]');
    const touch = await page.context().newCDPSession(page);
    for (const share of [0, 0.25, 0.5]) {
      const type = share === 0 ? "touchStart" : "touchMove";
      await touch.send("Input.dispatchTouchEvent", { type, touchPoints: [await pointOf(slider, share)] });
      await playsOn(page);
    }
    await touch.send("Input.dispatchTouchEvent", { type: "touchEnd", touchPoints: [] });
    await expect.poll(() => scenarioOn(page).network.lossRate).toBe(0.05);
    const { x, y } = await pointOf(slider, 1 / 6);
    await page.touchscreen.tap(x, y);
    await expect.poll(() => scenarioOn(page).network.lossRate).toBe(0.01);
  });

  test("quick changes add up, although the worker has answered none of them", async () => {
    const page = await playing(long);
    await page.evaluate(`{
      const { postMessage } = Worker.prototype;
      const held = [];
      Worker.prototype.postMessage = function (command) { held.push(() => postMessage.call(this, command)); };
      window.deliver = () => { Worker.prototype.postMessage = postMessage; for (const post of held) post(); };
    }`);
    for (const name of ["loss", "loss", "peers"]) await page.locator(`[name="${name}"]`).press("ArrowRight");
    expect(await page.locator('[name="loss"] + output').textContent()).toBe("2 %");
    await page.evaluate("deliver()");
    await expect.poll(() => scenarioOn(page)).toMatchObject({ peers: 20, network: { lossRate: 0.02 } });
  });

  test("a seed can be typed slowly, and an impossible one is refused with its reason", async () => {
    const page = await playing(long);
    const seed = page.getByLabel("Random seed");
    await seed.selectText();
    for (const key of ["Backspace", "4", "2"]) {
      await page.keyboard.press(key);
      await playsOn(page);
    }
    await page.keyboard.press("Enter");
    await expect.poll(() => scenarioOn(page).randomSeed).toBe(42);
    await seed.fill("");
    await seed.blur();
    await expect.poll(() => seed.inputValue()).toBe("42");
    await seed.fill("-7");
    await seed.press("Enter");
    await page
      .getByRole("alert")
      .getByText(/must be .*not -7/)
      .waitFor();
    expect([await seed.inputValue(), scenarioOn(page).randomSeed]).toEqual(["42", 42]);
  });

  test.each([1_280, 390])(
    "at %i px, a held click on the timeline goes to its time, and the run goes on",
    async (width) => {
      const page = await playing(long, width);
      const timeline = page.locator(".line-of-time input");
      await hold(timeline, 0.5);
      const wanted = Number(await timeline.inputValue());
      expect(Math.abs(wanted - 100_000)).toBeLessThan(1_000);
      expect(await page.locator(".at").textContent()).toBe(`Go to ${(wanted / 1_000).toFixed(3)} s`);
      await page.mouse.up();
      expect(Number(await timeline.inputValue())).toBeGreaterThanOrEqual(wanted);
      await expect.poll(() => moment(page)).toBeGreaterThan(wanted);
      // The thumb is only held, and released away from the slider.
      await hold(timeline, Number(await timeline.inputValue()) / 200_000);
      await page.mouse.move((await pointOf(timeline, 0.5)).x, 100);
      await page.mouse.up();
      const released = Number(await timeline.inputValue());
      await expect.poll(async () => Number(await timeline.inputValue())).toBeGreaterThan(released + 50);
    },
  );

  test.each([1_280, 390])("the settings stay in place at %i px while the charts above them fill", async (width) => {
    const page = await playing(partition, width);
    await page.getByLabel("Speed").selectOption("5");
    const slider = page.locator('[name="loss"]');
    await slider.scrollIntoViewIfNeeded();
    const heights = new Set<number>();
    while ((await moment(page)) < 25_000) heights.add((await slider.boundingBox())!.y);
    expect(Math.max(...heights) - Math.min(...heights)).toBeLessThan(2);
    expect(heights.size).toBeGreaterThan(0);
  });

  test.each([
    ["a scene, also after a reload", partition],
    ["a scenario from a URL", long],
  ])("a button clears the user's actions in %s, and keeps its steps and the settings", async (_, played) => {
    const page = await playing(played);
    const clear = page.getByRole("button", { name: "Clear my actions" });
    expect(await clear.isDisabled()).toBe(true);
    await page.getByRole("button", { name: "+10 peers" }).click();
    await expect.poll(() => scenarioOn(page).steps).toHaveLength(played.steps.length + 1);
    await page.locator('[name="loss"]').press("ArrowRight");
    await expect.poll(() => scenarioOn(page).network.lossRate).toBe(0.01);
    if (played === partition) await page.reload();
    await clear.click();
    await expect.poll(() => scenarioOn(page).steps).toEqual(played.steps);
    expect(scenarioOn(page).network.lossRate).toBe(0.01);
    await expect.poll(() => clear.isDisabled()).toBe(true);
  });
});
