/**
 * `npm run pictures [scene…]`: takes the pictures of the manual and writes them to docs/pictures. They show
 * `npm run classic`, and the dashboard of a network that `hearsay up --demo` runs.
 */
import { execFileSync } from "node:child_process";
import { mkdirSync, statSync, symlinkSync } from "node:fs";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import type { Page } from "playwright-core";
import { dashboardLink, until, Workshop } from "../test/operate/cli/running.ts";
import { launchBrowser } from "../test/web/browser.ts";
import { Terminal } from "./terminal.ts";

const folder = fileURLToPath(new URL("../docs/pictures/", import.meta.url));
const bytesMax = 200_000;

const scenes: Record<string, () => Promise<void>> = { classic, network: dashboard, queues: queuePage };
const wanted = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(scenes);
for (const name of wanted) {
  if (!Object.hasOwn(scenes, name)) throw new Error(`there is no scene ${name}: use ${Object.keys(scenes).join(", ")}`);
}

const workshop = new Workshop();
const browser = await launchBrowser();
try {
  mkdirSync(folder, { recursive: true });
  for (const name of wanted) await scenes[name]!();
} finally {
  await browser.close();
  workshop.close();
}

/** One run of `npm run classic` in the terminal and in the dashboard: a message's path, and the death of a peer. */
async function classic(): Promise<void> {
  for (const name of ["package.json", "lib"]) symlinkSync(resolve(name), join(workshop.folder, name));
  const terminal = new Terminal("npm run classic -- --base-port 5001 --random-seed 7", workshop.folder);
  try {
    await until(() => terminal.text().includes("all are linked"), "the network is there");
    const dashboardPage = await opened(/http:\S+/.exec(terminal.text())![0], 1280, 800, "dark");
    await until(() => /\b1[5-9] messages/.test(terminal.text()), "the peers have gossiped for a while");
    terminal.type("k");
    await until(() => terminal.text().split(" removed ").length > 2, "two seeds have removed the peer");
    await until(() => /hop 2 .*p\d→p\d {2}dropped/.test(terminal.text()), "a message has taken two hops");
    const [screen, text] = [terminal.html(), terminal.text()];

    await dashboardPage
      .locator(".message", { hasText: new RegExp(/(p\d) gossips/.exec(text)![1]!) })
      .first()
      .click();
    await dashboardPage
      .locator(`[data-removed="${/(p\d) was killed/.exec(text)![1]}"] button`)
      .first()
      .click();
    await dashboardPage.waitForSelector(".hops");
    await shoot(dashboardPage, "classic-dashboard-dark.png");
    const page = await browser.newPage();
    await page.setContent(screen);
    await shoot(page, "classic-dark.png", "pre");
    await Promise.all([page.close(), dashboardPage.close()]);
  } finally {
    terminal.close();
  }
}

async function dashboard(): Promise<void> {
  const args = ["--peers", "16", "--seeds", "3", "--every", "1h", "--random-seed", "7", "--http", "0"];
  const network = workshop.run(["up", "--demo", ...args]);
  const output = () => network.stdout() + network.stderr();
  await until(() => /all \d+ peers are linked/.test(output()), "the network is there", network);
  const url = dashboardLink(network);

  const page = await opened(url, 1280, 800, "dark");
  await say(page, "cache: drop user 4711");
  await page.locator(".message").first().click();
  await shoot(page, "dashboard-dark.png");
  await page.locator(".message").first().click();

  const light = await opened(url, 1280, 800, "light");
  await page.click('.directory [data-peer="p6"] button');
  await page.getByRole("button", { name: "Kill", exact: true }).click();
  await page.waitForSelector('.panel .status[data-status="dead"]');
  await page.getByRole("button", { name: "Partition" }).click();
  await light.getByRole("tab", { name: "Timeline" }).click();
  await light.waitForSelector('.caption[data-pieces="2"]');
  await light.waitForSelector('.totals [data-status="suspect"]');
  // The layout starts again without the cut links, and must finish.
  await light.waitForTimeout(500);
  await settled(light);
  await shoot(light, "partition-light.png");
  await page.getByRole("button", { name: "Heal" }).click();
  await page.waitForSelector('.totals [data-status="suspect"]', { state: "detached" });

  const phone = await opened(url, 390, 844, "dark");
  await shoot(phone, "phone-dark.png");
  await Promise.all([page.close(), light.close(), phone.close()]);
  network.child.kill();
}

async function queuePage(): Promise<void> {
  const queues = await browser.newPage({ viewport: { width: 1280, height: 800 }, colorScheme: "dark" });
  const shop = workshop.run(["up", "--demo", "--every", "1h", "--random-seed", "7", "--http", "0"]);
  await until(() => shop.stdout().includes("leads the queue"), "the demo runs", shop);
  await queues.goto(`${dashboardLink(shop)}#/queues?queue=mail&list=failed`);
  // The charts cover five minutes, and should be half full.
  await queues.waitForTimeout(100_000);
  await queues.getByRole("button", { name: "Kill the leader" }).click();
  await queues.waitForTimeout(50_000);
  await shoot(queues, "queues-dark.png");
  shop.child.kill();
}

async function opened(url: string, width: number, height: number, colorScheme: "dark" | "light"): Promise<Page> {
  const page = await browser.newPage({ viewport: { width, height }, colorScheme });
  await page.goto(url);
  await page.waitForSelector(".connection.live");
  await settled(page);
  return page;
}

async function say(page: Page, text: string): Promise<void> {
  await page.fill("#publish", text);
  await page.click('.publish button[type="submit"]');
  await page.locator(".message .reach.whole").first().waitFor();
}

async function settled(page: Page): Promise<void> {
  await page.waitForSelector('.canvas[data-settled="true"]');
}

/** Takes a picture without notices. Its size is limited, because everybody who clones the repository gets it. */
async function shoot(page: Page, name: string, element?: string): Promise<void> {
  await page.waitForSelector(".notes li", { state: "detached" });
  await (element === undefined ? page : page.locator(element)).screenshot({ path: `${folder}${name}` });
  // A palette shrinks a picture to a third, which matters because some of them ship in the package.
  execFileSync("pngquant", ["--force", "--strip", "--ext", ".png", `${folder}${name}`]);
  const { size } = statSync(`${folder}${name}`);
  process.stdout.write(`docs/pictures/${name} ${Math.round(size / 1_000)} kB\n`);
  if (size > bytesMax) throw new Error(`${name} has ${size} bytes, and may have ${bytesMax}`);
}
