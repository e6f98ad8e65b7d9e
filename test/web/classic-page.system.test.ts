/** The dashboard of classic peers, in a real browser. */
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { NetworkAnswer } from "../../src/operate/http/schemas.ts";
import { palettes } from "../../web/graph/palette.ts";
import { dashboardLink, until, Workshop } from "../operate/cli/running.ts";
import { expectAccessible } from "./accessibility.ts";
import { complaintsOf, hasBrowser, launchBrowser, type WatchedPage, watchedPage } from "./browser.ts";
import { countColors, savedPicture } from "./pixels.ts";

const peers = 6;

describe.skipIf(!hasBrowser())("the dashboard", () => {
  let browser: Browser;
  beforeAll(async () => {
    browser = await launchBrowser();
  });
  afterAll(() => browser?.close());

  async function open(workshop: Workshop, dialect: string): Promise<WatchedPage & { readonly url: string }> {
    const flags = `--dialect ${dialect} --peers ${peers} --seeds 3 --every 1h --liveness 2s --http 0`;
    const up = workshop.run(["up", ...flags.split(" ")]);
    const output = () => up.stdout() + up.stderr();
    await until(() => /all \d+ peers are linked/.test(output()), "links", up);
    const url = dashboardLink(up);
    const watched = await watchedPage(browser, { colorScheme: "dark" });
    await watched.page.goto(url);
    await watched.page.waitForSelector(".connection.live");
    return { ...watched, url };
  }

  const select = (page: Page, name: string) => page.locator(`.seeds [data-peer="${name}"] button`).first().click();

  /** Publishes a text from the selected peer, and draws its path. Resolves with the listed hops. */
  async function trace(page: Page, text: string): Promise<string[]> {
    await page.fill("#publish", text);
    await page.press("#publish", "Enter");
    await page.locator(".messages .message:has(.whole)", { hasText: text }).click();
    await page.waitForSelector(`.canvas[data-traced-hops="${peers}"]`);
    return page.getByRole("list", { name: "Hops" }).getByRole("listitem").allTextContents();
  }

  describe("of a classic network", () => {
    const workshop = new Workshop();
    let page: Page;
    let complaints: string[];
    let url: string;
    const network = async () => (await (await fetch(`${url}api/v1/network`)).json()) as NetworkAnswer;
    const listed = (seed: string) => page.locator(`[data-seed="${seed}"] [data-peer] button`).allTextContents();

    beforeAll(async () => {
      ({ page, complaints, url } = await open(workshop, "classic"));
    });
    afterAll(async () => {
      await page?.close();
      workshop.close();
    });

    test("shows each seed's list, and nothing that only native peers have", async () => {
      expect(await page.getByRole("tab").allTextContents()).toEqual(["Seeds’ lists", "Timeline"]);
      await expect.poll(async () => (await network()).seedLists!.flatMap((list) => list.peers).length).toBe(2 * peers);
      for (const list of (await network()).seedLists!) await expect.poll(() => listed(list.seed)).toEqual(list.peers);
      expect(await page.locator("#publish-topic").count()).toBe(0);
      await page.keyboard.press("?");
      expect(await page.getByRole("dialog").innerText()).not.toMatch(/directory|queues|maps/);
      await page.keyboard.press("Escape");
    });

    test("draws the path of a message, whose last hop is in the receiver's Message List", async () => {
      await select(page, "p1");
      const hops = await trace(page, "<b>hello</b>");
      expect(hops).toHaveLength(peers - 1);
      for (const hop of hops) expect(hop).toMatch(/^hop \dp\d → p\d after/);
      const [, from, to] = /(p\d) → (p\d)/.exec(hops.at(-1)!)!;
      await select(page, to!);
      const entry = page.getByRole("list", { name: "Message List" }).getByRole("button", { pressed: true });
      expect(await entry.textContent()).toMatch(new RegExp(`:127.0.0.1:\\d+:GOSSIP <b>hello</b>from ${from} `));
      await page.getByRole("table", { name: "Neighbors" }).getByRole("button", { name: from! }).first().waitFor();
    });

    test("saves a picture with the peers, the links and that path, on white", async () => {
      const { name, png } = await savedPicture(page);
      expect(name).toMatch(/^hearsay-overlay-[\dT-]+\.png$/);
      const { status, pulse } = palettes.light;
      const [white, alive, path] = await countColors(page, png, ["#ffffff", status.alive, pulse], 0.8);
      expect(white).toBeGreaterThan(500_000);
      expect(alive).toBeGreaterThan(800 * peers);
      expect(path).toBeGreaterThan(400 * (peers - 1));
    });

    test("is accessible in both themes, and on a phone", async () => {
      await expectAccessible(page, ".side");
      await page.keyboard.press("t");
      await expectAccessible(page, ".side");
      await page.keyboard.press("Escape");
      await page.setViewportSize({ width: 390, height: 844 });
      const parts = page.getByRole("navigation").getByRole("button");
      expect(await parts.allTextContents()).toEqual(["Overlay", "Messages", "Seeds", "Timeline", "Actions"]);
      for (const part of ["Overlay", "Messages", "Seeds"]) {
        await parts.filter({ hasText: part }).click();
        await expectAccessible(page, ".seeds .rows");
      }
      await page.setViewportSize({ width: 1280, height: 800 });
    });

    test("lets the keyboard find a peer in the seeds' lists", async () => {
      await page.keyboard.press("/");
      await page.waitForSelector("#search-seeds:focus");
      await page.keyboard.type("p3");
      await expect.poll(() => page.locator(".seeds [data-peer] button").allTextContents()).toEqual(["p3", "p3"]);
      await page.keyboard.press("Tab");
      await page.keyboard.press("Enter");
      await page.getByRole("region", { name: "Seed s1" }).getByRole("list", { name: "The list of s1" }).waitFor();
      await page.fill("#search-seeds", "");
    });

    test("follows a death from the first miss to the removal from the seeds' lists", async () => {
      const victim = (await network()).peers[0]!.neighbors[0]!;
      await select(page, "p1");
      await page.waitForSelector(`.panel tr[data-peer="${victim}"]`);
      await Promise.all([
        page.waitForSelector(`.seeds [data-peer="${victim}"][data-status="suspect"]`),
        page.waitForSelector(`.panel tr[data-peer="${victim}"]:not([data-misses="0"])`),
        page.request.post(`${url}api/v1/peers/${victim}/kill`, { data: {} }),
      ]);
      await expect.poll(() => page.locator(`.seeds [data-removed="${victim}"]`).count()).toBe(2);
      expect(await page.locator(`.seeds [data-peer="${victim}"]`).count()).toBe(0);
      await page.locator(`.seeds [data-removed="${victim}"] button`).first().click();
      await page.waitForSelector('.panel .status[data-status="dead"]');
      expect(await page.getByRole("list", { name: "What happened" }).textContent()).toMatch(
        /was killed.*test 1 of 3.*test 2 of 3.*test 3 of 3.*Dead Node.*no longer registered/,
      );
      await expectAccessible(page, ".side");
    });

    test.each([
      ["Playground", "Hearsay playground"],
      ["Tutorial", "How gossip works"],
    ])("links to the %s, which runs", async (name, title) => {
      const [opened] = await Promise.all([page.waitForEvent("popup"), page.getByRole("link", { name }).click()]);
      await opened.waitForLoadState();
      expect(await opened.title()).toContain(title);
      const own = await complaintsOf(opened);
      await Promise.all([opened.waitForEvent("worker"), opened.reload()]);
      await opened.waitForSelector(".first-words", { state: "detached" });
      expect(own).toEqual([]);
      await opened.close();
    });

    test("leads a link to a tab that it lacks to the seeds' lists, and has no errors", async () => {
      await page.goto(`${url}#/directory`);
      await page.waitForURL(/#\/seeds/);
      expect(complaints).toEqual([]);
    });
  });

  test("of a mixed network draws paths through both dialects, and says whom the incidents cover", async () => {
    const workshop = new Workshop();
    const { page, complaints } = await open(workshop, "mixed");
    try {
      await page.getByRole("tab", { name: "Seeds’ lists" }).click();
      for (const name of ["p1", "p2"]) {
        await select(page, name);
        for (const hop of await trace(page, `from ${name}`)) expect(hop).toMatch(/^hop \dp\d → p\d after/);
      }
      await page.getByRole("heading", { name: /^Message List/ }).waitFor();
      await page.getByRole("tab", { name: "Incidents" }).click();
      await page.getByRole("heading", { name: "All 3 native peers are alive" }).waitFor();
      expect(complaints).toEqual([]);
    } finally {
      await page.close();
      workshop.close();
    }
  });
});
