/** The dashboard of an application: mounted in Express under a prefix, with topics, names and numbers of its own. */
import { createServer } from "node:http";
import express from "express";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { Peer } from "../../src/index.ts";
import { atEnd, closedAtEnd } from "../support/cleanup.ts";
import { serve } from "../support/ports.ts";
import { hasBrowser, launchBrowser, watchedPage } from "./browser.ts";

const token = "correct-horse-battery-staple";
const markup = "<img src=x>";

describe.skipIf(!hasBrowser())("the dashboard of an application", () => {
  let browser: Browser;
  let page: Page;
  let complaints: string[];
  let shop: Peer;
  let mail: Peer;
  const row = async (topic: string) => (await page.innerText(`tr[data-topic="${topic}"]`)).replace(/\s+/g, " ");

  beforeAll(async () => {
    // Only the built entry has the dashboard's files.
    const built = (path: string) => import(new URL(`../../lib/${path}`, import.meta.url).href);
    const { addMetrics, createPeer }: typeof import("../../src/index.ts") = await built("index.js");
    const { createAdmin }: typeof import("../../src/operate/admin/index.ts") = await built("admin/index.js");
    const listen = { host: "127.0.0.1" };
    shop = closedAtEnd(await createPeer({ listen, tags: { name: "shop" } }));
    mail = closedAtEnd(await createPeer({ listen, tags: { name: "mail" }, zone: "eu-1a", peers: [shop.address] }));
    mail.subscribe("orders", { bufferMax: 100, overflow: "drop-oldest" });
    mail.answer("price", () => "3");
    await Promise.all(Array.from({ length: 120 }, () => shop.publish("orders", "two apples")));
    await shop.ask("price");
    await mail.publish(markup, "");
    addMetrics(shop, [{ name: "carts", type: "gauge", help: "Open carts", read: () => 1_234 }]);
    const server = createServer(express().use("/ops/hearsay", createAdmin(shop, { token }).handler));
    const port = await serve(server);
    atEnd(() => server.closeAllConnections());
    browser = await launchBrowser();
    ({ page, complaints } = await watchedPage(browser));
    await page.goto(`http://127.0.0.1:${port}/ops/hearsay`);
    await page.fill(".token input", token);
    await page.keyboard.press("Enter");
    await page.waitForSelector(".connection.live");
    // The first request had no token.
    complaints.length = 0;
  });
  afterAll(() => browser?.close());

  test("shows who publishes, reads and answers, and the slow subscriber first", async () => {
    await page.getByRole("tab", { name: "Topics" }).click();
    expect(await row("orders")).toContain("published by shop read by mail mail is slow: 100 waiting, 20 dropped");
    expect(await row("price")).toContain("called by shop answered by mail");
    expect(await row(markup)).toContain("published by mail nobody");
    expect(await page.locator(".topics tbody th").allInnerTexts()).toEqual(["orders", markup, "price"]);
  });

  test("shows rates, and searches", async () => {
    const timer = setInterval(() => void shop.publish("ticks", "x").catch(() => {}), 50);
    atEnd(() => clearInterval(timer));
    await page.fill("#search-topics", "TICK");
    await expect.poll(() => row("ticks")).toMatch(/^ticks [1-9][\d.]*\/s messages, \d+ B\/s/);
    expect(await page.locator(".topics tbody tr").count()).toBe(1);
    await page.fill("#search-topics", "");
  });

  test("shows the throughput of dispatched jobs, and their permanent failures", async () => {
    mail.work("resize", (job) => String(job.json()));
    await Promise.allSettled(["1", "not JSON"].map((text) => shop.dispatch("resize", text, { attempts: 2 })));
    await expect.poll(() => row("resize")).toMatch(/\/s jobs completed .* 1 job failed permanently/);
  });

  test("names peers by their tag everywhere, and shows the application's numbers", async () => {
    await mail.publish("news", "sent");
    await page.locator(".message .origin", { hasText: "mail · news" }).waitFor();
    expect(await page.innerText(".top .whose")).toMatch(/^peer shop of/);
    expect(await page.locator(".directory td .link").allInnerTexts()).toEqual(["mail", "shop"]);
    await page.locator(".directory td .link", { hasText: "shop" }).click();
    await page.locator('.panel [aria-label="Neighbors"] .link', { hasText: "mail" }).waitFor();
    await page.keyboard.press("Escape");
    await page.getByRole("tab", { name: "Timeline" }).click();
    await page.getByText("mail has joined").waitFor();
    expect(await page.innerText(".custom")).toMatch(/Open carts\s+1,234/);
  });

  test("publishes on the topic that is typed, shows all of it, and has no buttons of the demo", async () => {
    const topic = "tenants/a-customer-with-a-long-name/orders/created";
    const demo = mail.subscribe(topic);
    await page.fill("#publish-topic", topic);
    await page.fill("#publish", "from the page");
    await page.keyboard.press("Enter");
    expect((await demo.next()).value?.text()).toBe("from the page");
    const origin = page.locator(".message .origin", { hasText: topic });
    expect(await origin.evaluate((element) => element.scrollWidth - element.clientWidth)).toBe(0);
    expect(await page.locator(".actions button").allInnerTexts()).toEqual(["Publish"]);
  });

  test("shows where the shards are, and searches their sets", async () => {
    const { openShards }: typeof import("../../src/durable/shards/index.ts") = await import(
      new URL("../../lib/shards/index.js", import.meta.url).href
    );
    const rooms = openShards(mail, "rooms", { count: 5 });
    const table = async () => (await page.innerText('table[aria-label="Shards of rooms"]')).replace(/\s+/g, " ");
    rooms.host(() => {});
    await page.getByRole("tab", { name: "Topics" }).click();
    await expect.poll(table).toBe("rooms: 5 of 5 shards running on 1 host Host Shards mail 5 shards 0-4");
    openShards(shop, "rooms", { count: 5 }).host(() => {});
    await expect.poll(table).toMatch(/5 of 5 shards running on 2 hosts .*shop [23] shards \d/);

    openShards(mail, "feeds", { count: 1 }).host(() => {});
    const captions = () => page.locator(".shards caption").allInnerTexts();
    await expect.poll(captions).toHaveLength(2);
    await page.fill("#search-topics", "ROOMS");
    await expect.poll(captions).toEqual([expect.stringMatching(/^rooms: /)]);
    await page.fill("#search-topics", "");
  });

  test("says which host serves a key, in each set", async () => {
    const { openShards }: typeof import("../../src/durable/shards/index.ts") = await import(
      new URL("../../lib/shards/index.js", import.meta.url).href
    );
    const rooms = openShards(mail, "rooms", { count: 5 });
    for (const key of ["room-1", "room-2", "room-3", markup]) {
      const shard = rooms.shardOf(key);
      const host = rooms.placement().find(({ shards }) => shards.includes(shard))!.peer.tags.name;
      await page.fill("#shard-key", key);
      const lines = () => page.locator(".key-finder p").allInnerTexts();
      await expect.poll(lines).toEqual(["feeds: shard 0, on mail", `rooms: shard ${shard}, on ${host}`]);
    }
  });

  test("shows a peer's zone in its panel, because a phone has no column for it", async () => {
    await page.locator(".shards .link", { hasText: "mail" }).first().click();
    await expect.poll(() => page.innerText(".panel")).toMatch(/Zone\s+eu-1a/);
    await page.keyboard.press("Escape");
  });

  test("fits a phone, and had no errors", async () => {
    await page.setViewportSize({ width: 360, height: 740 });
    await page.locator(".views button", { hasText: "Topics" }).click();
    expect(await row("orders")).toContain("mail is slow");
    const widths = '[".topic-rows", ".views"].map((s) => document.querySelector(s).scrollWidth)';
    expect(await page.evaluate(widths)).toEqual([360, 360]);
    expect(complaints).toEqual([]);
  });
});
