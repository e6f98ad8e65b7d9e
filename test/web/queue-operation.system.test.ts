/** An operator's way from the dashboard's first page to a queue that needs attention. */
import { writeFileSync } from "node:fs";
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
    const [{ createPeer }, { serveAdmin }, { openQueue, listQueues }] = await Promise.all(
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
    await expect.poll(() => listQueues(api)).toMatchObject([{ name: "mail" }]);

    await page.getByRole("tab", { name: "Incidents" }).click();
    await expect.poll(text).toContain("30 failed jobs in mail");
    expect(await text()).not.toContain("No recent incidents");
    await page.getByRole("link", { name: "30 failed jobs in mail" }).click();
    await press("Retry all", "dismiss");
    await press("Retry all", "accept");
    await expect.poll(() => mail.counts()).toMatchObject({ waiting: 30, failed: 0 });
  },
);

test.skipIf(!hasBrowser())("the first page names damaged files once for all queues", async () => {
  const [{ createPeer }, { serveAdmin }, { openQueue }] = await Promise.all(
    ["index.js", "admin/index.js", "queue/index.js"].map(built),
  );
  const dataDir = tempFolder();
  const peer = await createPeer({ dataDir });
  for (const name of ["mail", "orders"]) await (await openQueue(peer, name)).add("ann");
  await peer.close();
  writeFileSync(join(dataDir, "hearsay.db"), "A".repeat(3_000));
  const { page } = await watchedPage(closedAtEnd(await launchBrowser()));
  await page.goto((await serveAdmin(closedAtEnd(await createPeer({ dataDir })))).url);
  await expect
    .poll(() => page.locator("[data-cause=damaged-file]").allInnerTexts())
    .toEqual([expect.stringMatching(/^The deployment of 2 queues has had .*hearsay\.aside/)]);
  const list = new Workshop().run(["queue", "list", "--data-dir", dataDir]);
  expect(await list.exit()).toBe(0);
  expect(list.stderr()).toContain("the deployment of 2 queues has had");
});

test.skipIf(!hasBrowser())("a deployment's voters are shown once, also on a phone", async () => {
  const [{ createPeer }, { serveAdmin }, { openQueue }, { openKeys }] = await Promise.all(
    ["index.js", "admin/index.js", "queue/index.js", "keys/index.js"].map(built),
  );
  const start = async (peers: string[]) =>
    closedAtEnd(await createPeer({ dataDir: tempFolder(), listen: { host: "127.0.0.1" }, insecure: true, peers }));
  const first = await start([]);
  const peers = [first, await start([first.address]), await start([first.address])];
  await Promise.all(peers.map((peer) => openKeys(peer, "app")));
  for (const name of ["mail", "orders", "sms"]) (await openQueue(first, name)).work(() => {});
  const { page } = await watchedPage(closedAtEnd(await launchBrowser()));
  await page.goto((await serveAdmin(first)).url);
  await page.getByRole("tab", { name: "Queues" }).click();
  const voters = () => page.getByRole("list", { name: "Voters" }).allInnerTexts();
  await expect.poll(voters).toEqual([expect.stringContaining("3 voters, survives 1 more failure")]);

  await peers[2].close();
  const troubles = () => page.locator("[data-cause=missing-voter]").allInnerTexts();
  await expect.poll(troubles).toEqual([expect.stringContaining("The deployment of 3 queues runs without 1 of its 3")]);
  expect(await voters()).toEqual([expect.stringContaining("missing")]);
  expect(await page.locator(".queue-table").innerText()).not.toContain("voter");
  await expectAccessible(page, ".stage");

  await page.getByRole("tab", { name: "Incidents" }).click();
  await expect.poll(troubles).toEqual([expect.stringContaining("The deployment of 3 queues and 1 store runs")]);

  await page.getByRole("tab", { name: "Stores" }).click();
  await page.setViewportSize({ width: 360, height: 740 });
  await expect.poll(voters).toEqual([expect.stringContaining("3 voters, survives no further failure")]);
  expect(await page.locator(".stores").evaluate((view) => view.scrollWidth - view.clientWidth)).toBe(0);
});

test.skipIf(!hasBrowser())("a queue's page shows groups as text, and adds a job to one", async () => {
  const [{ createPeer }, { serveAdmin }, { openQueue }] = await Promise.all(
    ["index.js", "admin/index.js", "queue/index.js"].map(built),
  );
  const peer = closedAtEnd(await createPeer({ dataDir: tempFolder() }));
  const group = "<b>ann</b>";
  await (await openQueue(peer, "mail")).add("first", { group, key: "first" });
  const { page } = await watchedPage(closedAtEnd(await launchBrowser()));
  await page.goto(`${(await serveAdmin(peer)).url}#/queues`);
  await page.getByRole("link", { name: "mail" }).first().click();
  await page.getByRole("button", { name: "Add a job" }).click();
  await page.getByLabel("Group").fill(group);
  await page.getByRole("button", { name: "Add", exact: true }).click();
  await expect.poll(() => page.locator(".figures").innerText()).toMatch(/Groups\s+1\s+Blocked\s+1$/);
  await expect
    .poll(() => page.locator(".job-title").allInnerTexts())
    .toEqual(Array(2).fill(expect.stringContaining(`group ${group}`)));
  await page.getByRole("link", { name: "first" }).click();
  await expect.poll(() => page.locator(".job-facts").innerText()).toContain(group);
});
