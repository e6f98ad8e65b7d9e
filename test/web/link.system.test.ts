/** The link that `npm start` and `npm run classic` print. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { dashboardLink, until, Workshop } from "../operate/cli/running.ts";
import { closedAtEnd } from "../support/cleanup.ts";
import { hasBrowser, launchBrowser, watchedPage } from "./browser.ts";

const { scripts } = JSON.parse(readFileSync("package.json", "utf8"));

test.runIf(hasBrowser()).each([
  ["start", "directory"],
  ["classic", "seeds"],
])(
  "the link of the script %s opens the dashboard, also after a reload, and leaves its token in no address",
  async (script, view) => {
    const words = scripts[script].replace(" --config config.txt", "").split(" ").slice(2);
    const up = new Workshop().run(words);
    await until(() => up.stdout().includes("are linked"), "the network runs", up);
    const link = dashboardLink(up);
    const { origin, pathname } = new URL(link);
    const browser = closedAtEnd(await launchBrowser());
    const { page, complaints } = await watchedPage(browser);
    const referrers: Promise<string | null>[] = [];
    page.on("request", (request) => referrers.push(request.headerValue("referer")));

    await page.goto(`${link}#/${view}`);
    await page.waitForSelector(".connection.live");
    expect(page.url()).toMatch(new RegExp(`^${origin}/#/${view}`));
    expect(await page.content()).not.toContain(pathname);
    expect((await Promise.all(referrers)).filter(Boolean)).toEqual([]);
    await page.reload();
    await page.waitForSelector(".connection.live");
    expect(complaints).toEqual([]);

    const { page: other } = await watchedPage(browser);
    await other.goto(page.url());
    await other.getByRole("heading", { name: "This endpoint requires a token" }).waitFor();
    await other.goto(`${origin}/token/${"0".repeat(32)}/`);
    await other.getByText("Invalid token.").waitFor();
    await other.goto(link);
    await other.waitForSelector(".connection.live");
  },
);
