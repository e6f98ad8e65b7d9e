/** The dashboard of `npm start`. */
import { readFileSync } from "node:fs";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { dashboardLink, type Running, until, Workshop } from "../operate/cli/running.ts";
import { expectAccessible } from "./accessibility.ts";
import { hasBrowser, launchBrowser, watchedPage } from "./browser.ts";

const workshop = new Workshop();

describe.skipIf(!hasBrowser())("the demo", () => {
  let browser: Browser;
  let page: Page;
  let up: Running;
  const textOf = async (selector: string) => (await page.locator(selector).innerText()).replace(/\s+/g, " ");
  const shows = (selector: string, pattern: RegExp) => expect.poll(() => textOf(selector)).toMatch(pattern);
  const leader = async () => /(p\d+) leader/.exec(await textOf(".queues"))![1]!;

  beforeAll(async () => {
    const start: string = JSON.parse(readFileSync("package.json", "utf8")).scripts.start;
    up = workshop.run([...start.split(" ").slice(2), "--every", "1s"]);
    await until(() => up.stdout().includes("leads the queue"), "the demo runs", up);
    browser = await launchBrowser();
    ({ page } = await watchedPage(browser));
    await page.goto(dashboardLink(up));
    await page.waitForSelector(".connection.live");
  });
  afterAll(() => browser?.close());

  test("shows requests", async () => {
    await page.getByRole("tab", { name: "Topics" }).click();
    await shows(".topics", /price .*called by .*answered by/);
  });

  test("shows jobs in every state and a schedule, and does not warn of the planned failures", async () => {
    await page.getByRole("tab", { name: "Queues" }).click();
    await page.getByRole("link", { name: "mail", exact: true }).click();
    await shows(".queues", /Delayed [1-9]\d* Running [1-9]\d* Completed [1-9]\d* Failed [1-9]/);
    await page.getByRole("link", { name: /^Failed/ }).click();
    await shows(".queues", /on purpose.*@example\.invalid/);
    await page.getByRole("link", { name: "Schedules" }).click();
    await shows(".queues", /digest every 15 s/);
    expect(up.stderr()).not.toContain("on purpose");
  });

  test.each([1, 2, 3])("completes jobs after leader %i is killed", async () => {
    const killed = await leader();
    await page.getByRole("button", { name: "Kill the leader" }).click();
    await page.getByText(`${killed} was killed without`).waitFor();
    expect(await textOf(".queues")).not.toContain(`${killed} leader`);
    await shows(
      ".queues",
      new RegExp(`Completed [1-9][\\d.]*/s.* 3 replicas, 2 required:(?!.*(${killed} |not synced)).* leader`),
    );
    expect(up.stdout()).toContain(`${killed} was killed`);
    expect(up.stdout()).toContain(`${await leader()} leads the queue`);
    await shows(".charts", new RegExp(`Failover to ${await leader()} `));
  });

  test("keeps publishing", async () => {
    // Without the demo, each of the eleven peers would stop after ten messages.
    await expect.poll(async () => Number(/(\d+) messages ·[^·]*$/.exec(up.stdout())?.[1])).toBeGreaterThan(110);
  });

  test("opens the panel of a replica", async () => {
    await expectAccessible(page, ".queues");
    await page.locator(".replicas button").first().click();
    await page.locator(".panel").getByRole("button", { name: "Freeze" }).waitFor();
    await page.keyboard.press("Escape");
  });

  test("fits a phone", async () => {
    await page.setViewportSize({ width: 360, height: 740 });
    await page.getByRole("button", { name: "Kill the leader" }).waitFor();
    await expectAccessible(page, ".queues");
  });
});
