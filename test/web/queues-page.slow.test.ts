/** The Queues tab, on a peer that has opened no queue itself. */
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { Peer } from "../../src/index.js";
import type { Queue } from "../../src/queue/index.js";
import { addCompletedJob, addFailedJobs } from "../support/api/queues.js";
import { atEnd, closedAtEnd } from "../support/cleanup.js";
import { hasBrowser, launchBrowser, watchedPage } from "./browser.js";

const token = "correct-horse-battery-staple";
const markup = "<img src=x>\u202e";
const shownMarkup = "<img src=x>\\x202e";

describe.skipIf(!hasBrowser())("the Queues tab", () => {
  let browser: Browser;
  let page: Page;
  let complaints: string[];
  let store: Peer;
  let mail: Queue;
  let openQueue: typeof import("../../src/queue/index.js").openQueue;
  const card = (name: string) => page.getByRole("article", { name });
  const textOf = async (name: string) => (await card(name).innerText()).replace(/\s+/g, " ");
  const click = (queue: string, name: string) => card(queue).getByRole("button", { name, exact: true }).first().click();

  beforeAll(async () => {
    // Only the built entry has the dashboard's files.
    const built = (path: string) => import(new URL(`../../lib/${path}`, import.meta.url).href);
    const { createPeer }: typeof import("../../src/index.js") = await built("index.js");
    const { serveAdmin }: typeof import("../../src/admin/index.js") = await built("admin/index.js");
    ({ openQueue } = await built("queue/index.js"));
    const listen = { host: "127.0.0.1" };
    const web = closedAtEnd(await createPeer({ listen, tags: { name: "web" } }));
    store = closedAtEnd(await createPeer({ listen, tags: { name: "store" }, peers: [web.address] }));
    store.on("handler-error", () => {});
    browser = await launchBrowser();
    ({ page, complaints } = await watchedPage(browser));
    await page.goto((await serveAdmin(web, { token })).url);
    await page.fill(".token input", token);
    await page.keyboard.press("Enter");
    await page.waitForSelector(".connection.live");
    // The first request had no token.
    complaints.length = 0;
  });
  afterAll(() => browser?.close());

  test("starts empty, and then shows depth, the oldest job, replicas and what is wrong", async () => {
    await page.keyboard.press("q");
    await page.getByText("No peer stores or processes a queue").waitFor();
    mail = await openQueue(store, "mail", { store: true, copies: 1 });
    await addFailedJobs(
      mail,
      Array.from({ length: 22 }, (_, index) => `{"to":"user-${index}"}`),
      "connection refused",
    );
    await Promise.all([mail.add("now"), mail.add("later", { delayMs: 3_600_000 })]);
    await openQueue(store, "reports", { store: true });
    (await openQueue(store, "thumbnails")).work(() => {});
    await expect
      .poll(() => textOf("mail"))
      .toMatch(/No workers .* Waiting 1 Oldest \d+ s Delayed 1 Running 0 Failed 22 .* store leader, memory/);
    await expect.poll(() => textOf("reports")).toContain("Unavailable: needs 1 more replica");
    await expect.poll(() => textOf("thumbnails")).toContain("Unavailable: no replica is running");
  });

  test("pages through failed jobs, retries them, and removes one only after confirmation", async () => {
    await click("mail", "Failed jobs");
    await click("mail", "Next");
    await expect.poll(() => textOf("mail")).toMatch(/21–22 of 22.* connection refused \{"to":"user-20"\}/);
    page.once("dialog", (dialog) => void dialog.dismiss());
    await click("mail", "Remove");
    await click("mail", "Retry");
    await expect.poll(() => textOf("mail")).toMatch(/Waiting 2 .* 21–21 of 21/);
    page.once("dialog", (dialog) => void dialog.accept());
    await click("mail", "Remove");
    await expect.poll(() => textOf("mail")).toContain("1–20 of 20");
    await click("mail", "Retry this page");
    await page.getByText("No failed jobs.").waitFor();
    expect(await mail.counts()).toMatchObject({ waiting: 22, failed: 0 });
  });

  test("pauses and resumes, and shows the throughput", async () => {
    await click("mail", "Pause");
    await card("mail").getByText("Paused").waitFor();
    expect((await mail.status()).isPaused).toBe(true);
    mail.work(() => {});
    const timer = setInterval(() => void mail.add("tick").catch(() => {}), 50);
    atEnd(() => clearInterval(timer));
    await click("mail", "Resume");
    await expect.poll(() => textOf("mail")).toMatch(/Added [1-9][\d.]*\/s Completed [1-9][\d.]*\/s/);
  });

  test("shows names, payloads and errors as text, and acts on the exact name", async () => {
    const queue = await openQueue(store, markup, { store: true, copies: 1 });
    await addFailedJobs(queue, [markup, "x".repeat(5_000)], markup);
    await click(shownMarkup, "Failed jobs");
    await expect.poll(() => textOf(shownMarkup)).toContain(`${shownMarkup} ${shownMarkup}`);
    expect(await page.locator(".queues img").count()).toBe(0);
    await click(shownMarkup, "Retry");
    await expect.poll(() => queue.counts()).toMatchObject({ waiting: 1, failed: 1 });
  });

  test("browses every state and the schedules, shows a result and a log as text, and purges after confirmation", async () => {
    const queue = await openQueue(store, "invoices", { store: true, copies: 1 });
    await addCompletedJob(queue, markup, markup, [`sent ${markup}`]);
    await Promise.all([queue.add("first"), queue.add("second"), queue.schedule("daily", "", { everyMs: 86_400_000 })]);
    await click("invoices", "Browse");
    await expect.poll(() => textOf("invoices")).toMatch(/1–2 of 2, next first .* first .* second/);
    page.once("dialog", (dialog) => void dialog.accept());
    await click("invoices", "Purge");
    await page.getByText("No waiting jobs.").waitFor();
    await click("invoices", "Schedules");
    await expect.poll(() => textOf("invoices")).toContain("daily every 86400 s");
    await click("invoices", "Completed 1");
    page.once("dialog", (dialog) => void dialog.dismiss());
    await click("invoices", "Purge");
    await click("invoices", "Log");
    await expect.poll(() => textOf("invoices")).toContain(`sent ${shownMarkup}`);
    expect(await textOf("invoices")).toContain(`Progress: 50 Result: "${shownMarkup}"`);
    expect([await page.locator(".queues img").count(), await queue.count("completed")]).toEqual([0, 1]);
  });

  test("lists only the failed jobs of a leader of release 0.5", async () => {
    await page.route("**/api/v1/queues", async (route) => {
      const body = (await (await route.fetch()).text()).replace(/"completedJobs":\d+/g, '"completedJobs":null');
      await route.fulfill({ body });
    });
    await expect.poll(() => card(shownMarkup).getByRole("button", { name: "Browse" }).isDisabled()).toBe(true);
    await Promise.all([page.waitForResponse(/queues\/failed/), click(shownMarkup, "Failed jobs")]);
    await expect.poll(() => textOf(shownMarkup)).toContain("1–1 of 1");
    expect(await textOf(shownMarkup)).not.toMatch(/Purge|Log/);
    await page.unrouteAll({ behavior: "wait" });
    await click("invoices", "Browse");
  });

  test("the Incidents page names queues in trouble with the remedy, until they recover", async () => {
    await page.locator(".stage").getByText("Incidents").first().click();
    const troubles = page.getByRole("list", { name: "Queues in trouble" });
    const text = async () => ((await troubles.count()) === 0 ? "" : await troubles.innerText());
    await expect.poll(text, { timeout: 30_000 }).toMatch(/“reports” has only 1 of the 2 replicas.*Do: start more/s);
    await expect.poll(text, { timeout: 30_000 }).toContain("“thumbnails” has no replica");
    await expect.poll(text, { timeout: 30_000 }).toContain(`“${shownMarkup}” has due jobs, but no worker`);
    expect(await text()).not.toContain("“mail”");
    expect(await page.getByText("No recent incidents").count()).toBe(0);
    await openQueue(store, "thumbnails", { store: true, copies: 1 });
    await expect.poll(text, { timeout: 30_000 }).not.toContain("thumbnails");
  });

  test("fits a phone, and had no errors", async () => {
    await page.setViewportSize({ width: 360, height: 740 });
    await page.locator(".views button", { hasText: "Queues" }).click();
    const widths = '[".queue-list", ".views"].map((s) => document.querySelector(s).scrollWidth)';
    expect(await page.evaluate(widths)).toEqual([360, 360]);
    expect(complaints).toEqual([]);
  });
});
