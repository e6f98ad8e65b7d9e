/**
 * Measures how smoothly the playground draws in a headless browser: frames a second, and the speed of virtual
 * time. The goal is 30 frames a second with 1,000 peers.
 *
 * Peers start 2 ms apart. The measurement begins when all have started, and includes the busy time after that.
 */

import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { fileURLToPath } from "node:url";
import { chromium, type Page } from "playwright-core";
import { fileServer } from "../src/http/file-server.js";
import { scenarioFragment } from "../src/sim/scenario/fragment.js";
import { scenario } from "../src/sim/scenario/scenario.js";
import { type Row, row } from "../tools/lab/experiments/rows.js";
import { columns } from "./figures.js";

/** Options of the benchmark. */
export interface PlaygroundBenchOptions {
  readonly peers: readonly number[];
  /** Real seconds to measure. */
  readonly seconds: number;
  /** Path of the browser. Default: Debian's chromium. */
  readonly browser: string;
  readonly progress: (line: string) => void;
}

const joinEveryMs = 2;
const framesGoal = 30;

/** Returns all figures, in the order of measuring. */
export async function benchPlayground(options: PlaygroundBenchOptions): Promise<Row[]> {
  const server = fileServer(fileURLToPath(new URL("../lib/playground/", import.meta.url)));
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  const browser = await chromium.launch({ executablePath: options.browser, args: ["--no-sandbox"] });
  const rows: Row[] = [];
  try {
    for (const peers of options.peers) {
      options.progress(`${peers} peers`);
      const page = await browser.newPage({ viewport: { width: 1_280, height: 800 } });
      const fragment = scenarioFragment(scenario({ peers, joinEveryMs, forMs: 600_000 }));
      await page.goto(`http://127.0.0.1:${(server.address() as AddressInfo).port}/#${fragment}`);
      await page.locator(".transport select").selectOption("1");
      while ((await told(page)).at < peers * joinEveryMs) await page.waitForTimeout(500);
      const before = await told(page);
      await page.waitForTimeout(1_000 * options.seconds);
      const after = await told(page);
      await page.close();
      const seconds = (after.now - before.now) / 1_000;
      const frames = (after.drawn - before.drawn) / seconds;
      rows.push(row("frames-per-second", peers, [frames], { goal: framesGoal, isShare: true }));
      rows.push(row("times-real-time", peers, [(after.at - before.at) / 1_000 / seconds], { goal: null }));
    }
  } finally {
    await browser.close();
    server.close();
    server.closeAllConnections();
  }
  return rows;
}

/** Formats the figures as a table. */
export function playgroundTable(rows: readonly Row[]): string {
  return columns(
    ["figure", "peers", "ours", "goal", ""],
    rows.map(({ figure, peers, median, goal, met }) => [
      figure,
      peers.toLocaleString("en"),
      median.toLocaleString("en"),
      goal === null ? "" : `≥ ${goal}`,
      met === null ? "" : met ? "met" : "MISSED",
    ]),
  );
}

async function told(page: Page): Promise<{ readonly at: number; readonly drawn: number; readonly now: number }> {
  const at = Number(await page.locator(".at").getAttribute("data-at"));
  const drawn = Number(await page.locator(".room").getAttribute("data-drawn"));
  return { at, drawn, now: performance.now() };
}
