/** The dashboard in a real browser, of a real network. */
import { fileURLToPath } from "node:url";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { peerSubject } from "../../src/operate/http/peer-subject.ts";
import { type Endpoint, startEndpoint } from "../../src/operate/http/server.ts";
import { createSecret } from "../../src/peer/net/security/secret.ts";
import { splitAddress } from "../../src/protocol/core/model/address.ts";
import type { PeerStatus } from "../../src/protocol/core/model/record.ts";
import type { PeerOptions } from "../../src/runtime/peer-options.ts";
import { type StartedPeer, startPeer } from "../../src/runtime/start/start-peer.ts";
import { dashboardLink, type Running, until, Workshop } from "../operate/cli/running.ts";
import { freePort } from "../support/ports.ts";
import { browserPath, isBrowserRequired, launchBrowser, type WatchedPage, watchedPage } from "./browser.ts";

/** Stricter than what the endpoint sends: nothing of the page may be inline, made of text, or from elsewhere. */
const strictPolicy = "default-src 'self'; script-src 'self'; style-src 'self'; worker-src 'self'; object-src 'none'";
const peers = 8;
const webFolder = fileURLToPath(new URL("../../lib/web", import.meta.url));

if (browserPath === undefined && isBrowserRequired) throw new Error("there is no browser, and these tests need one");
if (browserPath === undefined) console.warn("skipped: the tests of the dashboard need chromium, and there is none");

let browser: Browser;
beforeAll(async () => {
  if (browserPath !== undefined) browser = await launchBrowser();
});
afterAll(() => browser?.close());

describe.skipIf(browserPath === undefined)("the dashboard of a network", () => {
  const workshop = new Workshop();
  let network: Running;
  let watched: WatchedPage;
  let page: Page;

  beforeAll(async () => {
    network = workshop.run(["up", "--peers", `${peers}`, "--seeds", "2", "--every", "1h", "--http", "0"]);
    await until(() => /all \d+ peers are linked/.test(output()), "links", network);
    watched = await watchedPage(browser);
    page = watched.page;
    await page.route("**/*", async (route) => {
      if (route.request().resourceType() !== "document") return route.continue();
      const response = await route.fetch();
      await route.fulfill({ response, headers: { ...response.headers(), "content-security-policy": strictPolicy } });
    });
    await page.goto(url());
    await page.waitForSelector(".connection.live");
  });
  afterAll(async () => {
    await watched?.page.close();
    workshop.close();
  });
  const output = () => network.stdout() + network.stderr();
  const url = () => dashboardLink(network);
  const pieces = (count: number) => page.waitForSelector(`.caption[data-pieces="${count}"]`);

  test("draws all peers, and states their number", async () => {
    await page.waitForSelector(`.totals [data-status="alive"]:has-text("${peers} alive")`);
    expect(await page.textContent(".caption")).toMatch(
      new RegExp(`^${peers} peers, 2 seeds, \\d+ links, all connected`),
    );
    await page.waitForSelector('.legend:has-text("direct fan-out")');
    await page.waitForSelector('.legend:has-text("path of a message")');
    // Those for the graph, not only the one for messages.
    expect(await page.locator(".canvas canvas").count()).toBeGreaterThan(1);
    await page.waitForSelector('.directory [data-peer="p8"][data-status="alive"]');
  });

  test("draws the path of a message that was published on the page", async () => {
    const drawn = async () => Number((await page.getAttribute(".canvas", "data-drawn-hops")) ?? 0);
    const before = await drawn();
    await page.fill("#publish", "hello from the page");
    await page.click('.publish button[type="submit"]');
    const line = page.locator(".message", { hasText: "hello from the page" });
    await line.getByText(`${peers - 1} of ${peers - 1}`).waitFor();
    await expect.poll(drawn).toBeGreaterThanOrEqual(before + peers - 1);
    await line.click();
    await page.waitForSelector(`.canvas[data-traced-hops="${peers}"]`);
    // A way to seven others is seven lines: more than specks.
    await expect.poll(() => paintedPixels(page)).toBeGreaterThan(1_000);
    await line.click();
  });

  test("shows a killed peer as dead", async () => {
    await page.click('.directory [data-peer="p5"] button');
    await page.getByRole("heading", { name: "Direct fan-out" }).waitFor();
    await page.getByRole("button", { name: "Kill", exact: true }).click();
    await page.waitForSelector('.panel .status[data-status="dead"]');
    expect(await page.innerText(".panel")).not.toMatch(/dead\s*dead|Links/);
    await page.waitForSelector('.totals [data-status="dead"]');
    await page.waitForSelector('.directory [data-peer="p5"][data-status="dead"]');
    await page.getByRole("tab", { name: "Timeline" }).click();
    // On a busy machine many links change meanwhile, and only lines near the top are on the page.
    await page.getByRole("button", { name: /^links/ }).click();
    await page.getByText("p5 was killed").first().waitFor();
    await page.getByText(/p5 was declared dead by all peers/).waitFor();
  });

  test("reports the incident in one line", async () => {
    await page.getByRole("tab", { name: "Incidents" }).click();
    await page.getByRole("heading", { name: `${peers - 1} of ${peers} peers are alive: 1 killed` }).waitFor();
    await page
      .locator(".incidents .story", { hasText: /^p5 killed → suspected by p\d.* → declared dead by all/ })
      .waitFor();
    await page.getByRole("tab", { name: "Overlay" }).click();
  });

  test("shows a partition, and how it heals", async () => {
    await page.getByRole("button", { name: "Partition" }).click();
    await pieces(2);
    // Wait until a peer has noticed the partition, or healing it would test nothing.
    await page.waitForSelector('.totals [data-status="unreachable"]');
    await page.getByRole("button", { name: "Heal" }).click();
    await pieces(1);
    await page.waitForSelector(`.totals [data-status="alive"]:has-text("${peers - 1} alive")`);
  });

  test("every control can be reached and used by keyboard", async () => {
    await page.keyboard.press("Escape");
    await page.keyboard.press("?");
    await page.getByRole("dialog").waitFor();
    await page.keyboard.press("Escape");
    await page.getByRole("dialog").waitFor({ state: "detached" });
    await page.keyboard.press("g");
    await page.waitForSelector(".canvas:focus");
    await page.keyboard.press("ArrowRight");
    await page.waitForSelector(".panel");
    await page.keyboard.press("/");
    await page.waitForSelector("#search:focus");
    await page.keyboard.type("p2");
    await expect.poll(() => page.locator(".directory tr[data-peer]").count()).toBe(1);
    const theme = await page.getAttribute("html", "data-theme");
    await page.keyboard.press("Escape");
    await page.keyboard.press("t");
    expect(await page.getAttribute("html", "data-theme")).not.toBe(theme);
  });

  test("nothing is cut off or too small to read, even on a phone", async () => {
    await page.setViewportSize({ width: 390, height: 844 });
    for (const part of [
      "Incidents",
      "Overlay",
      "Topics",
      "Queues",
      "Stores",
      "Directory",
      "Timeline",
      "Maps",
      "Messages",
    ]) {
      await page.getByRole("navigation").getByRole("button", { name: part }).click();
      expect(await page.evaluate(misfits), part).toEqual([]);
    }
    expect(await page.getByRole("button", { name: "Partition" }).isVisible()).toBe(true);
    await page.setViewportSize({ width: 1280, height: 800 });
    expect(await page.evaluate(misfits)).toEqual([]);
  });

  test("has no errors, and no violations of a strict Content-Security-Policy", () => {
    expect(watched.complaints).toEqual([]);
  });

  test("says that the connection is lost, and keeps what it shows", async () => {
    network.child.kill("SIGKILL");
    await page
      .getByText(/Connection lost/)
      .first()
      .waitFor();
    await page.waitForSelector(".connection.lost");
    expect(await page.locator(".directory").count()).toBe(1);
  });
});

describe.skipIf(browserPath === undefined)("the dashboard of one seed, and of one peer", () => {
  const workshop = new Workshop();
  const token = "open-sesame-0123456789";
  afterAll(() => workshop.close());

  test("asks for the token, shows the available data, and explains why the rest is unavailable", async () => {
    const env = { HEARSAY_HTTP_TOKEN: token };
    const seed = workshop.run(["seed", "--port", "0", "--http", "0"], undefined, env);
    const said = (pattern: RegExp, running: Running) => pattern.exec(running.stdout() + running.stderr())?.[1];
    await until(() => said(/port (\d+)/, seed) !== undefined, "the seed listens", seed);
    const seedArgs = ["--seed", `127.0.0.1:${said(/port (\d+)/, seed)}`];
    const peer = workshop.run(["peer", "--port", "0", "--http", "0", ...seedArgs], undefined, env);
    const endpoint = /(http:\/\/\S+)/;
    await until(() => said(endpoint, seed) !== undefined && said(endpoint, peer) !== undefined, "both serve", peer);

    const { page, complaints } = await watchedPage(browser);
    await page.goto(said(endpoint, seed)!);
    // The page shows its own form instead of the browser's, so a user with only the URL sees where to enter the token.
    await page.getByRole("heading", { name: "This endpoint requires a token" }).waitFor();
    await page.waitForSelector("#token:focus");
    await page.fill("#token", "guessed");
    await page.click(".token button");
    await page.getByText("Invalid token.").waitFor();
    await page.fill("#token", token);
    await page.click(".token button");
    await page.waitForSelector(".connection.live");
    await page.getByText("1 registered").first().waitFor();
    expect(await page.locator(".actions button, .actions input").count()).toBe(0);
    await page.getByText("A seed can't publish").waitFor();

    await page.goto(said(endpoint, peer)!);
    await page.fill("#token", token);
    await page.click(".token button");
    await page.waitForSelector(".connection.live");
    await page.waitForSelector('.directory tr[data-status="alive"]');
    expect(await page.isDisabled("#publish")).toBe(false);
    // The 401s that were asked for are all that the browser complains of.
    expect(complaints.filter((text) => !text.includes("401"))).toEqual([]);
  });
});

describe.skipIf(browserPath === undefined)("the dashboard of one peer, opened after an incident", () => {
  const started: StartedPeer[] = [];
  let victims: readonly string[];
  let endpoint: Endpoint;
  let page: Page;

  beforeAll(async () => {
    const start = async (wanted?: number) => {
      const port = wanted ?? (await freePort());
      const peers = started.slice(0, 1).map(({ peer }) => peer.address);
      const one = await startPeer({ listen: { host: "127.0.0.1", port }, peers });
      started.push(one);
      await one.join();
      return one;
    };
    const first = await start();
    endpoint = await startEndpoint(peerSubject(first), { port: 0, webFolder });
    const count = (status: PeerStatus) => first.peer.peers({ where: (state) => state.status === status }).length;
    await Promise.all([start(), start()]);
    const killed = await Promise.all([start(), start(), start()]);
    await until(() => count("alive") === 6, "6 are alive");
    for (const one of killed) one.crash();
    await until(() => count("dead") === 3, "3 are dead");
    victims = killed.map(({ peer }) => peer.address);
    // Another one in the place of the first.
    await start(splitAddress(killed[0]!.peer.address).port);
    await until(() => count("alive") === 4, "4 are alive");
    ({ page } = await watchedPage(browser));
    await page.goto(endpoint.url);
    await page.waitForSelector(".connection.live");
  });
  afterAll(async () => {
    await page?.close();
    await endpoint?.close();
    for (const one of started) one.crash();
  });

  test("counts and draws all members but the replaced one, and the links between them", async () => {
    await page.waitForSelector('.totals [data-status="alive"]:has-text("4 alive")');
    await page.waitForSelector('.totals [data-status="dead"]:has-text("2 dead")');
    await page.getByRole("tab", { name: "Overlay" }).click();
    await page.getByText(/^4 peers, \d+ links?, all connected/).waitFor();
    expect(await page.getAttribute(".canvas", "data-points")).toBe("6");
  });

  test("opens the dead peer that was clicked, and not the one that has its address now", async () => {
    await page.locator('.directory tr[data-status="replaced"] button', { hasText: victims[0]! }).click();
    await page.waitForSelector('.panel .status[data-status="dead"]');
    await page.getByRole("button", { name: "Show it" }).click();
    await page.waitForSelector('.panel .status[data-status="alive"]');
  });

  test("names the peer that died", async () => {
    await page.getByRole("tab", { name: "Timeline" }).click();
    for (const victim of victims) await page.getByText(`${victim} is dead`).waitFor();
  });

  test("shows the current shared state, and updates it live", async () => {
    const [first, second] = started.map(({ peer }) => peer);
    const config = first!.latest("config");
    config.set("color", "green");
    second!.presence("room").track("ann");
    await page.getByRole("tab", { name: "Shared maps" }).click();
    const row = (key: string, text: string) => page.locator(`.values tr[data-key="${key}"]`, { hasText: text });
    await row("color", "green").waitFor();
    await row("ann", `at ${second!.address}`).waitFor();
    config.set("color", "red");
    await row("color", "red").waitFor();
    await page.getByRole("button", { name: /^present/ }).click();
    await row("ann", "at").waitFor({ state: "detached" });
    await page.fill("#search-values", "size");
    await row("color", "red").waitFor({ state: "detached" });
    config.set("size", "12");
    await row("size", "12").waitFor();
  });
});

describe.skipIf(browserPath === undefined)("the dashboard of a peer with a secret", () => {
  test("tells which links are encrypted, and warns when other machines need not encrypt theirs", async () => {
    const secret = createSecret();
    const ends: (() => unknown)[] = [];
    const start = async (options: PeerOptions) => {
      const one = await startPeer(options);
      ends.push(() => one.crash());
      await one.join();
      return one;
    };
    const { page, complaints } = await watchedPage(browser);
    ends.push(() => page.close());
    const show = async (one: StartedPeer) => {
      const endpoint = await startEndpoint(peerSubject(one), { port: 0, webFolder });
      ends.push(() => endpoint.close());
      await page.goto(endpoint.url);
      await page.waitForSelector(".connection.live");
      await page.locator(".directory").getByRole("button", { name: one.peer.address }).click();
    };
    const warning = page.getByText("Other machines can link to this peer without encryption.");
    const lockOf = ({ peer }: StartedPeer) =>
      page.getByRole("table", { name: "Neighbors" }).getByRole("row", { name: peer.address }).getByRole("img");
    try {
      const open = await start({ secret, insecure: true, listen: { host: "0.0.0.0" }, advertise: "127.0.0.1" });
      const nearby = { listen: { host: "127.0.0.1" }, peers: [open.peer.address] };
      const [safe, plain] = [await start({ ...nearby, secret }), await start({ ...nearby, insecure: true })];
      const words = `encrypted, secret ${open.peer.peers()[0]!.secrets[0]}…`;
      await show(open);
      await warning.waitFor();
      await expect.poll(() => lockOf(safe).textContent()).toBe(words);
      await expect.poll(() => lockOf(plain).textContent()).toBe("not encrypted");
      await page.locator(".directory").getByRole("button", { name: plain.peer.address }).click();
      await page.locator(".facts").getByText("not encrypted").waitFor();

      await show(safe);
      await expect.poll(() => lockOf(open).textContent()).toBe(words);
      expect(await warning.count()).toBe(0);
      expect(complaints).toEqual([]);
    } finally {
      for (const end of ends.reverse()) await end();
    }
  });
});

/** How many pixels of the canvas for messages are painted. */
async function paintedPixels(page: Page): Promise<number> {
  return page.evaluate(`(() => {
    const canvas = document.querySelector("canvas.pulses");
    const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
    let painted = 0;
    for (let i = 3; i < data.length; i += 4) if (data[i] > 0) painted++;
    return painted;
  })()`);
}

/** Runs in the page: texts that are small, and things that reach out of the window. */
const misfits = `[...document.querySelectorAll("body *")].flatMap((element) => {
  const box = element.getBoundingClientRect();
  if (box.width === 0 || box.height === 0 || element.closest(".rows, .side, .unseen, canvas, dialog") !== null) return [];
  const words = element.tagName + "." + element.className + " " + element.textContent.slice(0, 40);
  const hasText = [...element.childNodes].some((child) => child.nodeType === 3 && child.textContent.trim() !== "");
  const isSmall = hasText && parseFloat(getComputedStyle(element).fontSize) < 12;
  const isBelow = box.bottom > innerHeight + 1 && element.closest(".wall > *") === null;
  const isOut = box.left < -1 || box.right > innerWidth + 1 || isBelow;
  return [...(isSmall ? ["small: " + words] : []), ...(isOut ? ["out: " + words] : [])];
})`;
