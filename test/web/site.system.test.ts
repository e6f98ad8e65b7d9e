/** The built documentation site, in a browser. */
import type { Page } from "playwright-core";
import { describe, expect, test } from "vitest";
import { closedAtEnd } from "../support/cleanup.ts";
import { hasBrowser, launchBrowser, watchedPage } from "./browser.ts";
import { hasSite, servedSite } from "./site.ts";

describe.skipIf(!hasBrowser() || !hasSite())("the site", () => {
  async function opened(path: string, colorScheme: "light" | "dark" = "light"): Promise<Page> {
    const { page } = await watchedPage(closedAtEnd(await launchBrowser()), { colorScheme });
    await page.goto((await servedSite()) + path);
    return page;
  }

  test("links an option to its description for the call that the sentence names", async () => {
    const page = await opened("guides/keys.html");
    const targetOf = (call: string, option: string) =>
      page
        .locator("main p", { has: page.getByRole("link", { name: call, exact: true }) })
        .getByRole("link", { name: option, exact: true })
        .first()
        .getAttribute("href");
    expect(await targetOf("lock", "waitMs")).toMatch(/\/LockOptions\.html#property-waitms$/);
    expect(await targetOf("increment", "ttlMs")).toMatch(/\/IncrementOptions\.html#property-ttlms$/);
    // The type of its options has the default of all other calls, and only its own comment says that it has none.
    await page.goto(new URL("queues.html", page.url()).href);
    expect(await targetOf("waitFor", "waitMs")).toMatch(/\/Queue\.html#waitfor$/);
  });

  test.each([
    ["light", "dark"],
    ["dark", "light"],
  ] as const)("on a %s system, the %s theme lasts through the tutorial and its code", async (system, chosen) => {
    const page = await opened("", system);
    const scheme = () => page.evaluate("getComputedStyle(document.documentElement).colorScheme");
    const siteTheme = () => page.evaluate("document.documentElement.classList.contains('dark') ? 'dark' : 'light'");
    // The network appears when the page's scripts run.
    await page.locator(".live figure").waitFor();
    await page.getByRole("switch").filter({ visible: true }).click();
    await expect.poll(siteTheme).toBe(chosen);
    const site = page.url();
    await page.getByRole("link", { name: "Learn gossip" }).click();
    await page.getByRole("heading", { name: /^A\. / }).waitFor();
    expect(await scheme()).toBe(chosen);
    await page.locator("footer a").click();
    await page.waitForURL(/\/code\//);
    expect(await scheme()).toBe(chosen);

    // The site has the theme from its first paint on, when its modules have not yet come.
    await page.route("**/assets/app.*.js", (route) => route.abort());
    await page.goto(site);
    expect(await siteTheme()).toBe(chosen);
    await page.goto(`${site}playground/index.html`);
    await page.getByRole("button", { name: / theme$/ }).click();
    await page.getByRole("link", { name: "Manual" }).click();
    await page.waitForURL(/contents/);
    expect(await siteTheme()).toBe(system);
  });
});
