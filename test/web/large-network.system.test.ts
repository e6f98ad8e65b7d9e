/** The dashboard with more peers than can run here. The network is generated, but the endpoint is real. */
import { fileURLToPath } from "node:url";
import type { Browser } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { type Endpoint, startEndpoint } from "../../src/operate/http/server.ts";
import { palettes } from "../../web/graph/palette.ts";
import { hasBrowser, launchBrowser, type WatchedPage, watchedPage } from "./browser.ts";
import { madeNetwork } from "./made-network.ts";
import { countColors, savedPicture } from "./pixels.ts";

const peers = 1_000;
const dead = 30;
/** Every 41st peer of the made network is a suspect. */
const suspects = 25;
const webFolder = fileURLToPath(new URL("../../lib/web", import.meta.url));

describe.skipIf(!hasBrowser())("the dashboard of a large network", () => {
  let browser: Browser;
  let endpoint: Endpoint;
  let watched: WatchedPage;

  beforeAll(async () => {
    const subject = madeNetwork({ peers, links: 3 * peers, messageEveryMs: 1_000, dead });
    endpoint = await startEndpoint(subject, { port: 0, webFolder });
    browser = await launchBrowser();
    watched = await watchedPage(browser);
    await watched.page.goto(endpoint.url);
    await watched.page.waitForSelector('.canvas[data-drawing="field"]');
  });
  afterAll(async () => {
    await browser?.close();
    await endpoint?.close();
  });

  test("draws all points and lines on the graphics card", async () => {
    const { page } = watched;
    expect(await page.getAttribute(".canvas", "data-points")).toBe(`${peers + dead + 3}`);
    const show = (canvas: string) =>
      page.evaluate(
        `for (const one of document.querySelectorAll(".canvas canvas")) one.style.visibility = one.matches("${canvas}") ? "" : "hidden"`,
      );
    const bytes = async () => (await page.locator(".canvas").screenshot()).length;
    await show(".none");
    const empty = await bytes();
    await show(".field");
    // Thousands of lines make a large picture: the empty one has but the buttons above it.
    await expect.poll(bytes).toBeGreaterThan(10 * empty);
    await show("canvas");
  });

  test("draws suspects and dead peers on discs of the highest contrast, in both themes", async () => {
    const { page } = watched;
    await page.waitForSelector('.canvas[data-settled="true"]');
    for (const _ of ["light", "dark"]) {
      await page.keyboard.press("t");
      const { ink } = palettes[(await page.getAttribute("html", "data-theme")) as "light" | "dark"];
      const inked = async () => (await countColors(page, await page.locator(".canvas").screenshot(), [ink]))[0];
      // A disc has 300 pixels, and its shape covers about half of them. A whole label has fewer than 20.
      await expect.poll(inked).toBeGreaterThan(80 * (suspects + dead));
    }
  });

  test("saves the whole graph as a picture, although WebGL draws it and the view is zoomed", async () => {
    const { page } = watched;
    const colors = [palettes.light.status.alive, palettes.dark.status.suspect, palettes.dark.status.dead];
    // This puts the dead peers, which stand at the side, out of sight.
    for (let i = 0; i < 4; i++) await page.locator(".canvas").press("+");
    const whole = await countColors(page, (await savedPicture(page)).png, colors, 0.85);
    expect(whole[0]).toBeGreaterThan(200 * peers);
    expect(whole[1]).toBeGreaterThan(100 * suspects);
    expect(whole[2]).toBeGreaterThan(100 * dead);
    await page.getByRole("button", { name: "Show all" }).click();
  });

  test("has no link to a playground that its endpoint does not serve", async () => {
    expect(await watched.page.getByRole("link").count()).toBe(0);
  });

  test("pans, zooms, and shows the peer that is clicked", async () => {
    const { page } = watched;
    await page.waitForSelector('.canvas[data-settled="true"]');
    await page.locator('.directory [data-peer="p1"] button').click();
    await page.waitForSelector('.panel:has-text("p1")');
    await page.keyboard.press("Escape");
    const box = (await page.locator(".canvas").boundingBox())!;
    const [x, y] = [box.x + box.width / 2, box.y + box.height / 2];
    // The middle of the graph is dense enough for a click to hit a peer.
    await page.mouse.click(x, y);
    const before = await page.locator(".panel h2").textContent();
    expect(before).toMatch(/^Peer p\d+/);
    await page.mouse.move(x, y);
    await page.mouse.down();
    await page.mouse.move(x + 150, y + 60, { steps: 4 });
    await page.mouse.up();
    // The peer that was in the middle has moved with the drag.
    await page.keyboard.press("Escape");
    await page.waitForSelector(".panel", { state: "detached" });
    // Clicks are ignored briefly after a drag, so that its end does not count as one.
    await page.waitForTimeout(100);
    await page.mouse.click(x + 150, y + 60);
    expect(await page.locator(".panel h2").textContent()).toBe(before);
  });

  test("finds one peer among thousands, without errors", async () => {
    const { page } = watched;
    await page.fill("#search", "p577");
    await expect.poll(() => page.locator(".directory tr[data-peer]").count()).toBe(1);
    // Made peers have no trees and no history to be asked for.
    expect(watched.complaints.filter((text) => !text.includes("404"))).toEqual([]);
  });
});
