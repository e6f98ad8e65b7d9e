/** An operator's way from the dashboard's first page to a queue that needs attention. */
import { copyFileSync, existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { Workshop } from "../operate/cli/running.ts";
import { addFailedJobs } from "../support/api/queues.ts";
import { closedAtEnd, tempFolder } from "../support/cleanup.ts";
import { expectAccessible } from "./accessibility.ts";
import { built, hasBrowser, launchBrowser, watchedPage } from "./browser.ts";

test.skipIf(!hasBrowser()).each([1, 2])(
  "with %i processes, the first page shows failed jobs and trouble, and leads to retrying and deleting",
  async (count) => {
    const [{ createPeer }, { serveAdmin }, { openQueue }] = await Promise.all(
      ["index.js", "admin/index.js", "queue/index.js"].map(built),
    );
    const dataDir = tempFolder();
    const api = closedAtEnd(await createPeer({ dataDir }));
    const worker = count === 1 ? api : closedAtEnd(await createPeer({ dataDir }));
    const mail = await openQueue(worker, "mail");
    await addFailedJobs(mail, Array(30).fill("ann"), "SMTP is down");
    const mistyped = await openQueue(api, "mial");
    await mistyped.add("bob");
    await mistyped.close();

    const { page } = await watchedPage(closedAtEnd(await launchBrowser()));
    const text = () => page.locator(".stage").innerText();
    const press = (name: string, answer: "accept" | "dismiss") => {
      page.once("dialog", (dialog) => void dialog[answer]());
      return page.getByRole("button", { name }).click();
    };
    await page.goto((await serveAdmin(api)).url);
    await expect.poll(text).toContain("SMTP is down");
    await expect.poll(text).toContain("“mial” has due jobs, but no worker");
    await expectAccessible(page, ".stage");

    await page.getByRole("link", { name: "mial" }).first().click();
    await press("Delete queue", "dismiss");
    await press("Delete queue", "accept");
    await page.waitForURL(/#\/queues$/);
    await expect.poll(() => existsSync(join(dataDir, "mial.queue"))).toBe(false);

    await page.getByRole("tab", { name: "Incidents" }).click();
    await expect.poll(text).toContain("30 failed jobs in mail");
    expect(await text()).not.toContain("No recent incidents");
    await page.getByRole("link", { name: "30 failed jobs in mail" }).click();
    await press("Retry all", "dismiss");
    await press("Retry all", "accept");
    await expect.poll(() => mail.counts()).toMatchObject({ waiting: 30, failed: 0 });
  },
);

test.skipIf(!hasBrowser())("the first page names a damaged file, and one that can't be opened", async () => {
  const [{ createPeer }, { serveAdmin }, { openQueue }] = await Promise.all(
    ["index.js", "admin/index.js", "queue/index.js"].map(built),
  );
  const [dataDir, foreignDir] = [tempFolder(), tempFolder()];
  for (const [name, options] of [
    ["mail", { dataDir }],
    ["orders", { dataDir: foreignDir, network: "other" }],
  ]) {
    const peer = await createPeer(options);
    await (await openQueue(peer, name)).add("ann");
    await peer.close();
  }
  writeFileSync(join(dataDir, "mail.queue"), "A".repeat(3_000));
  copyFileSync(join(foreignDir, "orders.queue"), join(dataDir, "orders.queue"));
  const { page } = await watchedPage(closedAtEnd(await launchBrowser()));
  await page.goto((await serveAdmin(closedAtEnd(await createPeer({ dataDir })))).url);
  const text = () => page.locator(".stage").innerText();
  await expect.poll(text).toMatch(/“mail” has had a damaged file .*mail\.queue\.damaged/);
  await expect.poll(text).toMatch(/“orders” is not stored: .*other/);
  const list = new Workshop().run(["queue", "list", "--data-dir", dataDir]);
  expect(await list.exit()).toBe(0);
  expect(list.stderr()).toContain('"mail" has had a damaged file');
});
