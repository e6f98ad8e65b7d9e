/** The dashboard cuts no input, shows every value whole, and claims nothing that has not happened. */
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { Keys } from "../../src/durable/keys/index.ts";
import type { Queue } from "../../src/durable/queue/index.ts";
import type { Peer } from "../../src/index.ts";
import { createSecret } from "../../src/peer/net/security/secret.ts";
import { until, Workshop } from "../operate/cli/running.ts";
import { addCompletedJob, addFailedJobs } from "../support/api/queues.ts";
import { atEnd, closedAtEnd, tempFolder } from "../support/cleanup.ts";
import { expectAccessible } from "./accessibility.ts";
import { built, hasBrowser, launchBrowser, watchedPage } from "./browser.ts";

const token = "correct-horse-battery-staple";

describe.skipIf(!hasBrowser()).each([1280, 390])("at a width of %i", (width) => {
  let browser: Browser;
  beforeAll(async () => {
    browser = await launchBrowser();
  });
  afterAll(() => browser?.close());

  async function pageAt(url: string): Promise<Page> {
    const { page } = await watchedPage(browser, { viewport: { width, height: 844 } });
    await closedAtEnd(page).goto(url);
    return page;
  }

  async function application(options: { readonly token?: string } = {}) {
    const [{ createPeer }, { serveAdmin }, { openQueue }] = await Promise.all(
      ["index.js", "admin/index.js", "queue/index.js"].map(built),
    );
    const peer: Peer = closedAtEnd(await createPeer({ dataDir: tempFolder() }));
    const mail: Queue = await openQueue(peer, "mail");
    const { url } = await serveAdmin(peer, options);
    return { peer, mail, url: url as string };
  }

  async function command(args: string[]) {
    const running = closedAtEnd(new Workshop()).run([...args, "--http", "0"], undefined, { HEARSAY_HTTP_TOKEN: token });
    const url = () => /http:\/\/\S+/.exec(running.stdout() + running.stderr())?.[0];
    await until(() => url() !== undefined, "the endpoint", running);
    return { running, url: url()! };
  }

  const press = (page: Page, name: string) => page.getByRole("button", { name, exact: true }).click();
  const said = (page: Page, text: string | RegExp) => page.getByText(text).first().waitFor();
  const signIn = async (page: Page, text: string) => {
    await page.getByLabel("Token").fill(text);
    await press(page, "Sign in");
  };
  const readWhole = async (page: Page) => {
    const text = await page.locator(".reader pre").textContent();
    await expectAccessible(page, ".reader");
    await page.keyboard.press("Escape");
    await page.locator(".reader").waitFor({ state: "detached" });
    return text!;
  };

  test("a long message is published whole, followed among others, and read whole", async () => {
    const { peer, url } = await application();
    const orders = peer.subscribe("orders");
    const page = await pageAt(`${url}#/messages`);
    await page.waitForSelector(".connection.live");
    const text = JSON.stringify({ items: Array.from({ length: 150 }, (_, at) => `item ${at}`) }, undefined, 2);
    await page.getByLabel("Topic of the message").fill("ö".repeat(200));
    await page.getByLabel("Message to all peers").focus();
    await page.keyboard.insertText(text);
    await press(page, "Publish");
    await said(page, "The topic has 400 bytes of UTF-8, and the limit is 255.");
    await page.getByLabel("Topic to follow").fill("orders");
    await page.getByLabel("Topic of the message").fill("orders");
    await page.getByLabel("Message to all peers").press("Enter");
    expect((await orders.next()).value!.text()).toBe(text);

    for (let at = 0; at < 100; at++) await peer.publish("noise", "x");
    const line = "0123456789".repeat(10);
    await peer.publish("orders", line);
    const preview = page.locator(".preview", { hasText: line });
    expect(await preview.evaluate((span) => span.scrollWidth - span.clientWidth)).toBe(0);
    expect(await page.locator(".message").count()).toBe(2);
    expect(page.url()).toContain("topic=orders");
    await press(page, "Read all of it");
    expect(await readWhole(page)).toBe(text);

    await press(page, "Hold");
    await peer.publish("orders", "later");
    await page.getByText("103 published").waitFor({ state: "attached" });
    expect(await page.locator(".message").count()).toBe(2);
    await press(page, "Hold");
    await said(page, "later");
  });

  test("a job's result and log and a map's value are read whole, and an error that was stored cut says so", async () => {
    const { peer, mail, url } = await application();
    const large = `${"word ".repeat(600)}end`;
    await addCompletedJob(mail, "ann", large, ["first line", ...Array(100).fill("line"), large]);
    const page = await pageAt(`${url}#/queues?queue=mail&job=ann`);
    for (const part of ["Payload", "Result"])
      await expect.poll(() => page.getByLabel(part).innerText()).toContain(large);
    await press(page, "Show the whole log");
    await said(page, "first line");
    expect(await page.getByLabel("Log").innerText()).toContain(large);
    await expectAccessible(page, ".queues");

    const [failed] = await addFailedJobs(mail, ["bob"], large);
    await page.evaluate(`location.hash = '#/queues?queue=mail&job=${failed}'`);
    await said(page, "The queue stores only 1,000 characters of an error.");
    expect(await page.getByLabel("Last error").innerText()).toContain(`${large.slice(0, 997)}...`);

    peer.latest("config").set("motd", large);
    await page.evaluate("location.hash = '#/maps'");
    await page.locator('[data-key="motd"] .words').click();
    expect(await readWhole(page)).toBe(large);
  });

  test.each([
    ["keeps", { keepCompleted: { count: 10 } }],
    ["deletes", {}],
  ])(
    "an edit that comes after the run is refused and stays in its field, if the queue %s the job",
    async (_fate, settings) => {
      const { mail, url } = await application();
      await mail.configure(settings);
      await mail.add("old", { key: "ann", delayMs: 3_600_000 });
      const page = await pageAt(`${url}#/queues?queue=mail&job=ann`);
      await press(page, "Edit");
      await page.getByLabel("New payload").fill("new");
      mail.work(() => {});
      await mail.promote("ann");
      await expect.poll(() => mail.counts()).toEqual({ waiting: 0, delayed: 0, running: 0, failed: 0 });
      await press(page, "Save");
      await page.locator(".notes .bad", { hasText: "This job has already run" }).waitFor();
      expect(await page.getByLabel("New payload").inputValue()).toBe("new");
      expect((await mail.get("ann"))?.text()).not.toBe("new");
    },
  );

  test("a wrong delay and a taken key are named, and the form keeps its input", async () => {
    const { mail, url } = await application();
    const holder = await mail.add("first", { key: "ann" });
    const page = await pageAt(`${url}#/queues?queue=mail`);
    await press(page, "Add a job");
    await page.getByLabel("Payload").fill("second");
    await page.getByLabel("Key", { exact: true }).fill("ann");
    await page.getByLabel("Delay in seconds").fill("99999999999");
    await press(page, "Add");
    await said(page, "The delay must be a number of seconds from 0 to 3,155,760,000 (100 years).");
    await page.getByLabel("Delay in seconds").fill("");
    await press(page, "Add");
    await said(page, `Nothing was added: the key “ann” is taken by the job ${holder}.`);
    expect(await page.getByLabel("Payload").inputValue()).toBe("second");
    await expectAccessible(page, ".queues");
  });

  test("a retried job that is not kept is said to be gone, and a removed one to run on", async () => {
    const { mail, url } = await application();
    const [failed] = await addFailedJobs(mail, ["ann"], "refused");
    const finish = Promise.withResolvers<void>();
    atEnd(() => finish.resolve());
    mail.work((job) => (job.text() === "slow" ? finish.promise : undefined));
    const page = await pageAt(`${url}#/queues?queue=mail&job=${failed}`);
    await press(page, "Retry");
    await said(page, "You have retried this job, and the queue no longer has it");

    await mail.add("slow", { key: "bob" });
    await page.evaluate("location.hash = '#/queues?queue=mail&job=bob'");
    await page.waitForSelector('.job-state[data-series="running"]');
    const asking = page.waitForEvent("dialog").then(async (dialog) => {
      await dialog.accept();
      return dialog.message();
    });
    await press(page, "Remove");
    expect(await asking).toContain("It is running. Its handler goes on");
    await said(page, "Removed a running job. Its handler goes on");
    await said(page, "You have removed this job.");
  });

  /** Two separate clicks at one place, as two taps are. The second comes 200 ms after the first one's action has ended. */
  async function pressTwice(page: Page, name: string, ended: string): Promise<void> {
    const button = page.getByRole("button", { name, exact: true }).first();
    await button.click({ trial: true });
    await button.evaluate(async (first, note) => {
      const { x, y, width, height } = first.getBoundingClientRect();
      const { ownerDocument: document } = first;
      const notes = document.querySelector(".notes");
      // The page's own timer starts in the same task as this one, so a busy machine can't change their order.
      await new Promise((resolve) => {
        const onChange = () => notes.textContent.includes(note) && setTimeout(resolve, 200);
        new document.defaultView.MutationObserver(onChange).observe(notes, { childList: true, subtree: true });
        first.click();
      });
      document.elementFromPoint(x + width / 2, y + height / 2).click();
    }, ended);
    await page.locator("[aria-disabled=true]").first().waitFor({ state: "detached" });
  }

  test("a double click is one action, although the page changes under the pointer", async () => {
    const { mail, url } = await application();
    await addFailedJobs(mail, ["ann", "bob"], "refused");
    for (const hours of [1, 24]) await mail.add("x", { key: `in ${hours} h`, delayMs: hours * 3_600_000 });
    const page = await pageAt(`${url}#/queues?queue=mail&list=delayed`);
    await pressTwice(page, "Run now", "Moved");
    expect(await mail.get("in 24 h")).toMatchObject({ state: "delayed" });
    await page.getByRole("link", { name: /^Failed/ }).click();
    await pressTwice(page, "Retry", "Retried");
    expect(await mail.counts()).toMatchObject({ waiting: 2, failed: 1 });

    await mail.schedule("nightly", "x", { cron: "0 3 * * *", timeZone: "Asia/Kathmandu" });
    await page.getByRole("link", { name: "Schedules" }).click();
    await said(page, /next run .* 03:00:00 GMT\+5:45/);
    await pressTwice(page, "Run now", "Added a run");
    expect(await mail.counts()).toMatchObject({ waiting: 3 });
    await press(page, "Pause");
    await pressTwice(page, "Resume", "Resumed");
    expect(await mail.status()).toMatchObject({ isPaused: false });
  });

  test("an edit asks before it saves broken JSON, or replaces somebody else's change", async () => {
    const { mail, url } = await application();
    await mail.add('{"to":"ann"}', { key: "ann", delayMs: 3_600_000 });
    const page = await pageAt(`${url}#/queues?queue=mail&job=ann`);
    const save = async (text: string, answer: "accept" | "dismiss") => {
      await page.getByLabel("New payload").fill(text);
      const asking = page.waitForEvent("dialog").then((dialog) => dialog[answer]().then(() => dialog.message()));
      await press(page, "Save");
      return asking;
    };
    const stored = async () => (await mail.get("ann"))!.text();
    await press(page, "Edit");
    expect(await save('{"to":', "dismiss")).toContain("not valid JSON");
    await mail.update("ann", { payload: '{"to":"bob"}' });
    expect(await save('{"to":"cy"}', "dismiss")).toMatch(/Somebody has changed.*"bob"/s);
    expect(await stored()).toBe('{"to":"bob"}');
    await save('{"to":"cy"}', "accept");
    await expect.poll(stored).toBe('{"to":"cy"}');
  });

  test("shards that can't open are shown with their error, as text, under Incidents and Topics", async () => {
    const { peer, url } = await application();
    const { openShards } = await built("shards/index.js");
    const open = () => Promise.reject(new Error("<img src=x> is down"));
    openShards(peer, "feeds", { count: 4 }).host(open, { onError() {} });
    const page = await pageAt(`${url}#/incidents`);
    await said(page, "The set “feeds” has 0 of 4 shards running");
    await said(page, "has failed: <img src=x> is down");
    expect(await page.innerText(".wall")).not.toContain("No recent incidents");
    await expectAccessible(page, ".wall");
    await page.getByRole("link", { name: "feeds" }).click();
    await page.locator(".shards").getByText("has failed: <img src=x> is down").waitFor();
    await expectAccessible(page, ".topics");
  });

  test("a killed process is no alarm once it has been restarted", async () => {
    const [{ createPeer }, { serveAdmin }] = await Promise.all(["index.js", "admin/index.js"].map(built));
    const secret = createSecret();
    const peer: Peer = closedAtEnd(await createPeer({ listen: { host: "127.0.0.1" }, secret }));
    const { url } = await serveAdmin(peer);
    const workshop = closedAtEnd(new Workshop());
    const start = () =>
      workshop.run(["peer", "--port", "0", "--host", "127.0.0.1", "--peer", peer.address], undefined, {
        HEARSAY_SECRET: secret,
      });
    const first = start();
    const page = await pageAt(`${url}#/incidents`);
    await said(page, "All 2 peers are alive");
    first.child.kill("SIGKILL");
    await said(page, "1 of 2 peers is alive: 1 killed");
    start();
    await said(page, "All 2 peers are alive");
    expect((await page.locator(".totals [data-status]").allTextContents()).join().trim()).toBe("2 alive");
    expect(await page.locator(".directory .chip").allTextContents()).toContainEqual(
      expect.stringContaining("replaced 1"),
    );
  });

  test("a classic network names the limit of a text, and accepts a text of that length", async () => {
    const { url } = await command(["up", "--dialect", "classic", "--peers", "2", "--every", "1h"]);
    const page = await pageAt(`${url}#/actions`);
    await signIn(page, token);
    await said(page, "2 alive");
    await page.getByLabel("Message to all peers").fill("ö".repeat(600));
    await press(page, "Publish");
    const refusal = await page.locator(".notes .bad").innerText();
    const [, limit] = /it has 1,200 bytes of UTF-8, and the limit is (\d+)/.exec(refusal)!;
    await page.getByLabel("Message to all peers").fill("x".repeat(Number(limit)));
    await press(page, "Publish");
    await said(page, "has published it");
  });

  test("a store is shown with its trouble and its keys, and a value is read whole, all as text", async () => {
    const { peer, url } = await application();
    const keys: Keys = await (await built("keys/index.js")).openKeys(peer, "app", { maxBytes: 100_000 });
    const note = `<img src=x>\u202e${"word ".repeat(600)}end`;
    await keys.set("note\u202e", note, { ttlMs: 3_600_000 });
    await expect(async () => {
      for (let at = 100; at < 1_000; at++) await keys.set(`user/${at}`, { bio: "x".repeat(1_000) });
    }).rejects.toMatchObject({ code: "busy" });
    const page = await pageAt(`${url}#/incidents`);
    await said(page, /The store “app” is .*full/);
    expect(await page.innerText(".wall")).not.toMatch(/No recent incidents|queue “/);
    await page.getByRole("link", { name: "app", exact: true }).click();
    await said(page, /leader, file/);
    await press(page, "note\\x202e");
    expect(await readWhole(page)).toBe(JSON.stringify(note).replace("\u202e", "\\x202e"));
    await page.getByLabel("Prefix of the keys").fill("user/");
    await page.reload();
    await press(page, "Next");
    await said(page, "user/120");
    expect(await page.locator(".job-title button").allTextContents()).toEqual(
      Array.from({ length: 20 }, (_, at) => `user/${120 + at}`),
    );
    await expectAccessible(page, ".stores");

    await page.getByRole("link", { name: "Stores" }).click();
    await said(page, "1 store");
    await expectAccessible(page, ".stores");
    await page.evaluate("location.hash = '#/queues'");
    await said(page, "1 queue");
  });

  test("a store's locks are shown with their holders and waiters, as text", async () => {
    const { peer, url } = await application();
    const { openKeys } = await built("keys/index.js");
    const [one, other]: Keys[] = [await openKeys(peer, "app"), await openKeys(peer, "app")];
    const name = `<img src=x>\u202e${"long".repeat(40)}`;
    await Promise.all(
      [name, ...Array.from({ length: 20 }, (_, at) => `order/${10 + at}`)].map((each) => one.lock(each)),
    );
    for (const _ of [1, 2]) other.lock(name).catch(() => {});
    const page = await pageAt(`${url}#/stores?store=app`);
    await said(page, "2 calls waiting:");
    const locks = page.getByRole("region", { name: "Locks" });
    expect(await locks.locator("li").first().innerText()).toMatch(/^<img src=x>\\x202e(long)+\s+held by .+ for \d+ s/);
    expect(await page.locator(".stores").evaluate((view) => view.scrollWidth - view.clientWidth)).toBe(0);
    await expectAccessible(page, ".stores");
    await press(page, "Next");
    await expect.poll(() => locks.locator("strong").allTextContents()).toEqual(["order/29"]);
  });

  test("a job that is added while the process is stalled may have been added, and stays in the form", async () => {
    const { running, url } = await command(["queue", "replica", "mail", "--data-dir", tempFolder()]);
    const page = await pageAt(`${url}#/queues?queue=mail`);
    await signIn(page, token);
    await press(page, "Add a job");
    await page.getByLabel("Payload").fill("ann");
    running.child.kill("SIGSTOP");
    try {
      await press(page, "Add");
      await said(page, "The job may have been added, but that is not confirmed");
    } finally {
      running.child.kill("SIGCONT");
    }
    expect(await page.getByLabel("Payload").inputValue()).toBe("ann");
  });

  test("a token in curly quotes is invalid, and signing out forgets a valid one", async () => {
    const page = await pageAt((await application({ token })).url);
    await signIn(page, `“${token}”`);
    await said(page, "Invalid token.");
    await page.reload();
    await signIn(page, token);
    await page.waitForSelector(".connection.live");
    await expectAccessible(page, ".top");
    await press(page, "Sign out");
    await said(page, "This endpoint requires a token");
    expect(await page.evaluate("sessionStorage.length")).toBe(0);
  });

  test("a partition shows unreachable peers, and the same counts everywhere", async () => {
    const { url } = await command(["up", "--peers", "8", "--seeds", "2", "--every", "1h"]);
    const page = await pageAt(`${url}#/messages`);
    await signIn(page, token);
    await said(page, "8 alive");
    await press(page, "Partition");
    await page.evaluate("location.hash = '#/incidents'");
    await said(page, "4 of 8 peers are alive: 4 unreachable");
    await said(page, /Network split, two sides: 4 and 4/);
    const texts = async (selector: string) =>
      (await page.locator(selector).allTextContents()).map((text) => text.trim());
    expect(await texts(".totals [data-status]")).toEqual(["4 alive", "4 unreachable"]);
    expect(await texts(".directory .chip")).toEqual(["alive 4", "suspected 0", "unreachable 4", "dead 0", "left 0"]);
    expect(await page.innerText(".wall")).not.toContain("frozen");
  });
});
