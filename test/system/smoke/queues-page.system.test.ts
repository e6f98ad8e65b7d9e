/** The Queues tab, on a peer that has opened no queue itself. */
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { Queue } from "../../../src/durable/queue/index.ts";
import type { Peer } from "../../../src/index.ts";
import { addCompletedJob, addFailedJobs } from "../../support/api/queues.ts";
import { atEnd, closedAtEnd, tempFolder } from "../../support/cleanup.ts";
import { expectAccessible } from "../../web/accessibility.ts";
import { hasBrowser, launchBrowser, watchedPage } from "../../web/browser.ts";

const token = "correct-horse-battery-staple";
const markup = "<img src=x>\u202e";
const shownMarkup = "<img src=x>\\x202e";
const hourMs = 3_600_000;
const listen = { host: "127.0.0.1" };
const screens = [
  ["a desktop", { viewport: { width: 1280, height: 800 }, colorScheme: "dark" }],
  ["a phone", { viewport: { width: 360, height: 740 }, colorScheme: "light" }],
] as const;

describe.skipIf(!hasBrowser()).each(screens)("the Queues tab on %s", (_screen, options) => {
  let browser: Browser;
  let page: Page;
  let complaints: string[];
  let web: Peer;
  let store: Peer;
  let mail: Queue;
  let createPeer: typeof import("../../../src/index.ts").createPeer;
  let openQueue: typeof import("../../../src/durable/queue/index.ts").openQueue;
  let serveAdmin: typeof import("../../../src/operate/admin/index.ts").serveAdmin;
  const network = `queues-page-${process.pid}`;
  const textOf = async (selector = ".queues") => (await page.locator(selector).innerText()).replace(/\s+/g, " ");
  const shows = (wanted: RegExp | string) => expect.poll(() => textOf()).toMatch(wanted);
  const click = (name: string) => page.locator(".queues").getByRole("button", { name, exact: true }).first().click();
  const follow = (name: string | RegExp) =>
    page.locator(".queues").getByRole("link", { name, exact: true }).first().click();
  const goTo = (fragment: string) => page.goto(new URL(fragment, page.url()).href);
  const openPage = (queue: string) => goTo(`#/queues?${new URLSearchParams({ queue })}`);
  const confirmNext = () => page.once("dialog", (dialog) => void dialog.accept());
  const dismissNext = () => page.once("dialog", (dialog) => void dialog.dismiss());
  const check = () => expectAccessible(page, ".queues");
  const newQueue = (name: string) => openQueue(store, name, { store: true, copies: 1 });
  /** A browser logs each response with an error status. */
  const expectRefusals = (status: number) =>
    expect(new Set(complaints.splice(0).map((text) => /status of (\d+)/.exec(text)?.[1]))).toEqual(
      new Set([`${status}`]),
    );

  beforeAll(async () => {
    // Only the built entry has the dashboard's files.
    const built = (path: string) => import(new URL(`../../../lib/${path}`, import.meta.url).href);
    ({ createPeer } = await built("index.js"));
    ({ serveAdmin } = await built("admin/index.js"));
    ({ openQueue } = await built("queue/index.js"));
    web = closedAtEnd(await createPeer({ network, listen, tags: { name: "web" } }));
    store = closedAtEnd(await createPeer({ network, listen, tags: { name: "store" }, peers: [web.address] }));
    store.on("handler-error", () => {});
    browser = await launchBrowser();
    ({ page, complaints } = await watchedPage(browser, options));
    await page.goto((await serveAdmin(web, { token })).url);
    await page.fill(".token input", token);
    await page.keyboard.press("Enter");
    await page.waitForSelector(".connection.live");
    // The first request had no token.
    complaints.length = 0;
  });
  afterAll(() => browser?.close());

  test("starts empty, and then lists the queues with their failures and what is wrong, in any order", async () => {
    await page.keyboard.press("q");
    await page.getByText("No peer stores or processes a queue").waitFor();
    mail = await newQueue("mail");
    await addFailedJobs(
      mail,
      Array.from({ length: 22 }, (_, index) => `{"to":"user-${index}"}`),
      "connection refused",
    );
    await Promise.all([mail.add("now"), mail.add("later", { delayMs: hourMs })]);
    await openQueue(store, "reports", { store: true });
    (await openQueue(store, "thumbnails")).work(() => {});
    await newQueue("audit");
    await shows(/mail connection refused 1 attempt · failed .* Total 1 .*22 .*audit .* mail No workers 1 .*22/);
    await shows(/reports Unavailable: needs 1 more replica.* thumbnails Unavailable: no replica is running/);
    await follow("Failed");
    await shows(/Total [^a-z]*(\/s )?mail .* audit/);
    await check();
  });

  test("gives a queue the whole page, with its depth, its chart and its replicas", async () => {
    await follow("mail");
    await shows(
      /No workers .* Waiting 1 Oldest \d+ s .* 1 waiting 1 delayed .* 22 failed 0 completed .* store leader, memory/,
    );
    await shows("Waiting 1 Delayed 1 Running 0 Completed 0 Failed 22");
    expect((await page.locator(".queues").boundingBox())?.width).toBe(options.viewport.width);
    expect(await page.locator(".dock").isVisible()).toBe(false);
    await follow("1 hour");
    await shows(/Finished per minute 22 failed/);
    expect(await page.locator('rect[data-series="failed"]').count()).toBeGreaterThan(0);
    await check();
  });

  test("pages through failed jobs, also after a reload, retries them, and removes one only after confirmation", async () => {
    await click("Last");
    await page.waitForURL(/page=2/);
    await page.reload();
    await shows(/per minute.* 21–22 of 22, newest first.* connection refused \{"to":"user-1"\}/);
    dismissNext();
    await click("Remove");
    await click("Retry");
    await shows(/Waiting 2 .* 21–21 of 21(?!.*"user-1")/);
    confirmNext();
    await click("Remove");
    await shows(/1–20 of 20.*"user-21"/);
    await click("Retry this page");
    await page.getByText("No failed jobs.").waitFor();
    expect(await mail.counts()).toMatchObject({ waiting: 22, failed: 0 });
  });

  test("pauses and resumes, and shows the throughput", async () => {
    await click("Pause");
    await page.locator(".warning", { hasText: "Paused" }).waitFor();
    expect((await mail.status()).isPaused).toBe(true);
    mail.work(() => {});
    const timer = setInterval(() => void mail.add("tick").catch(() => {}), 50);
    atEnd(() => clearInterval(timer));
    await click("Resume");
    await shows(/Added [1-9][\d.]*\/s Completed [1-9][\d.]*\/s/);
  });

  test("finds a job that retries, shows its error and stack, edits its whole payload, and runs it now", async () => {
    const queue = await newQueue("orders");
    const runs: string[] = [];
    const stop = queue.work((job) => {
      if (runs.push(job.text()) === 1) throw new Error("the bank is closed");
      return new Promise((resolve) => job.signal.addEventListener("abort", resolve));
    });
    const payload = `{"order":12345678901234567890,"note":"${"x".repeat(2_000)}end"}`;
    await queue.add(payload, { key: "order 42", backoff: { initialMs: hourMs, maxMs: hourMs } });
    await goTo("#/queues");
    await shows(/orders the bank is closed 1 of 20 attempts · next attempt in/);
    await follow("orders");
    await page.getByLabel("Key or ID of a job").fill("order 42");
    await click("Find");
    await page.waitForURL(/job=order/);
    await page.reload();
    await shows(/order 42 delayed .* the bank is closed at .*queues-page.* "order": 12345678901234567890, .*xend"/);
    await check();
    await click("Edit");
    expect(await page.getByLabel("New payload").inputValue()).toBe(payload);
    await page.getByLabel("New payload").fill("");
    // These letters are also shortcuts.
    await page.keyboard.type("quiet Zoë");
    await check();
    // The payload was JSON, so the page asks before it saves plain text.
    confirmNext();
    await click("Save");
    await shows("Payload 10 B Edit quiet Zoë");
    await click("Run now");
    await shows(/running .* 2 of 20 attempts Worker store .* Started \d+ s ago .* the bank is closed/);
    expect(runs).toEqual([payload, "quiet Zoë"]);
    confirmNext();
    await click("Remove");
    await shows("You have removed this job.");
    await page.goBack();
    await shows("Add a job");
    expectRefusals(404);
    stop();
  });

  test("adds a job, and keeps the form if it is refused", async () => {
    const queue = await newQueue("bull:sms");
    await openPage("bull:sms");
    await click("Add a job");
    const values = {
      Payload: "{",
      "BullMQ name": markup,
      Key: "k",
      "Delay in seconds": "3600",
      Priority: "2",
      Attempts: "3",
    };
    for (const [name, value] of Object.entries(values)) await page.getByLabel(name, { exact: true }).fill(value);
    // The page asks first, because the payload looks like broken JSON.
    confirmNext();
    await click("Add");
    await page.getByText("The payload of a BullMQ job must be JSON.").waitFor();
    expectRefusals(400);
    await check();
    await page.getByLabel("Payload").fill('{"to":1}');
    await click("Add");
    await follow("Delayed 1");
    await shows(`${shownMarkup} k due in 60 min · priority 2 {"to":1}`);
    await click("Run now");
    await expect.poll(() => queue.get("k")).toMatchObject({ state: "waiting", name: markup, maxAttempts: 3 });
  });

  test("shows names, payloads, errors and stacks as text, and acts on the exact name", async () => {
    const queue = await newQueue(markup);
    await addFailedJobs(queue, ["x".repeat(5_000), markup], markup);
    await goTo(`#/queues?${new URLSearchParams({ queue: markup, list: "failed" })}`);
    await shows(`${shownMarkup} ${shownMarkup} Retry`);
    await check();
    await page.locator(".job-title a").first().click();
    await shows(`Last error ${shownMarkup} Error: ${shownMarkup} at`);
    expect([await page.locator(".queues img").count(), (await textOf()).includes("\u202e")]).toEqual([0, false]);
    await click("Retry");
    await expect.poll(() => queue.counts()).toMatchObject({ waiting: 1, failed: 1 });
  });

  test("shows a result and a log as text, and purges after confirmation", async () => {
    const queue = await newQueue("invoices");
    await addCompletedJob(queue, markup, markup, [`sent ${markup}`]);
    await Promise.all([queue.add("first"), queue.add("second")]);
    await openPage("invoices");
    await follow("Waiting 2");
    await shows(/1–2 of 2, next first .* first .* second/);
    confirmNext();
    await click("Purge");
    await page.getByText("No waiting jobs.").waitFor();
    await follow("Completed 1");
    await shows("1–1 of 1");
    dismissNext();
    await click("Purge");
    await follow(shownMarkup);
    await shows(`Progress 50 Result "${shownMarkup}" Log sent ${shownMarkup}`);
    await shows(/Duration \d.* Options \{ "attempts": 20,.* Headers \{ "tenant": "a" \}/);
    expect([await page.locator(".queues img").count(), await queue.count("completed")]).toEqual([0, 1]);
  });

  test("runs a schedule, and removes it after confirmation", async () => {
    const queue = await newQueue("nightly");
    await queue.schedule(markup, "", { everyMs: 24 * hourMs });
    await openPage("nightly");
    await follow("Schedules");
    await shows(`${shownMarkup} every 1 d next run in 24 h`);
    await check();
    dismissNext();
    await click("Remove");
    await click("Run now");
    await shows("Waiting 1 Delayed 1");
    confirmNext();
    await click("Remove");
    await shows("No schedules.");
    expect(await queue.counts()).toMatchObject({ waiting: 1, delayed: 0 });
  });

  test("marks a failover, and stops showing a dead leader even before it has a new status", async () => {
    const first = closedAtEnd(await createPeer({ network, listen, tags: { name: "first" }, peers: [web.address] }));
    const queue = await openQueue(first, "moving", { store: true, copies: 1 });
    await queue.add("kept");
    await newQueue("moving");
    await openPage("moving");
    await shows(/first leader.* store (follower|standby)/);
    const stale = await page.evaluate<string>(
      `fetch("api/v1/queues", { headers: { Authorization: "Bearer ${token}" } }).then((r) => r.text())`,
    );
    await page.route("**/api/v1/queues", (route) => route.fulfill({ body: stale }));
    await first.drain();
    await shows(/its leader has just stopped.* No leader is known.* kept/);
    await page.unrouteAll({ behavior: "wait" });
    await shows(/Failover to store at .* store leader/);
    expect(await page.locator("line.failover").count()).toBe(2);
    await check();
  });

  test("the Incidents page names queues in trouble with the remedy, until they recover", async () => {
    await goTo("#/incidents");
    const troubles = page.getByRole("list", { name: "Queues in trouble" });
    const text = async () => ((await troubles.count()) === 0 ? "" : await troubles.innerText());
    await expect.poll(text).toMatch(/“reports” has only 1 of the 2 replicas.*Do: start more/s);
    await expect.poll(text).toContain("“thumbnails” has no replica");
    await expect.poll(text).toContain(`“${shownMarkup}” has due jobs, but no worker`);
    expect(await text()).not.toContain("“mail”");
    expect(await page.getByText("No recent incidents").count()).toBe(0);
    await openQueue(store, "thumbnails", { store: true, copies: 1 });
    await expect.poll(text).not.toContain("thumbnails");
  });

  test("every view has a URL that survives a reload, and Back returns to the previous one", async () => {
    const views = { o: "topics", l: "timeline", v: "values", m: "messages", d: "directory" };
    for (const [key, view] of Object.entries(views)) {
      const before = page.url();
      await page.keyboard.press(key);
      await page.waitForURL((url) => url.href !== before);
      await page.reload();
      await page.locator(`.page[data-view="${view}"] .${view}`).waitFor();
    }
    await page.goBack();
    await page.locator('.page[data-view="messages"]').waitFor();
    await goTo(`#/incidents?peer=${store.id}`);
    await page.reload();
    await page.locator(".panel h2", { hasText: "store" }).waitFor();
  });

  test("had no errors", () => {
    expect(complaints).toEqual([]);
  });

  test("the first page of a lone process shows its queues and their failures, and counts no exited tools", async () => {
    const shared = { network: `${network}-alone`, dataDir: tempFolder() };
    const alone = closedAtEnd(await createPeer(shared));
    await addFailedJobs(await openQueue(alone, "mail"), ["a"], "mailbox full");
    const tool = await createPeer({ ...shared, observer: true });
    await expect.poll(() => alone.peers().length).toBe(2);
    await tool.close();
    await expect.poll(() => alone.peers().some(({ status }) => status === "left")).toBe(true);
    await page.goto((await serveAdmin(alone)).url);
    await shows("mail mailbox full");
    expect(await textOf(".totals")).not.toContain("left");
    await follow("mailbox full");
    await shows("Last error mailbox full");
    await goTo("#/incidents");
    await page.getByRole("heading", { name: "This is the only running peer" }).waitFor();
    expect(await textOf(".wall")).not.toContain("left");
  });
});
