/** Drives an installed browser in headless mode. */
import { existsSync } from "node:fs";
import { type Browser, chromium, type Page } from "playwright-core";
import { patienceMs } from "../support/patience.ts";

/** The usual paths of the browser on Debian and other systems. */
const places = ["/usr/bin/chromium", "/usr/bin/chromium-browser", "/usr/bin/google-chrome"];

/** The browser's program; undefined when there is none. */
export const browserPath = [process.env.HEARSAY_BROWSER ?? "", ...places].find(
  (path) => path !== "" && existsSync(path),
);

/** Whether the browser tests must not be skipped. */
export const isBrowserRequired = process.env.CI === "true" || process.env.HEARSAY_REQUIRE_BROWSER === "1";

/** Whether a browser is installed. Throws if one is required but missing. */
export function hasBrowser(): boolean {
  if (browserPath !== undefined) return true;
  if (isBrowserRequired) throw new Error(`a browser is required here, and there is none at ${places.join(", ")}`);
  process.stderr.write(`tests of pages are skipped: there is no browser at ${places.join(", ")}\n`);
  return false;
}

/** Launches the browser without its sandbox, which can't be set up in a container. It loads only our own pages. */
export async function launchBrowser(): Promise<Browser> {
  return chromium.launch({ executablePath: browserPath!, args: ["--no-sandbox"] });
}

/** A page, with its errors, its own warnings and its Content-Security-Policy violations. */
export interface WatchedPage {
  readonly page: Page;
  readonly complaints: string[];
}

/** Opens a page that is watched from its first request on. */
export async function watchedPage(
  browser: Browser,
  options: Parameters<Browser["newPage"]>[0] = {},
): Promise<WatchedPage> {
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 }, ...options });
  page.setDefaultTimeout(patienceMs);
  return { page, complaints: await complaintsOf(page) };
}

/** Collects a page's errors and warnings from now on. Call it before the page loads anything. */
export async function complaintsOf(page: Page): Promise<string[]> {
  const complaints: string[] = [];
  page.on("console", (message) => {
    // The GPU is emulated here, and its driver warns that this is slow.
    if (message.text().includes("GL Driver Message")) return;
    if (message.type() === "error" || message.type() === "warning") complaints.push(message.text());
  });
  page.on("pageerror", (error) => complaints.push(error.message));
  await page.exposeFunction("tellRefusal", (text: string) => complaints.push(`refused: ${text}`));
  await page.addInitScript(
    'document.addEventListener("securitypolicyviolation", (event) => window.tellRefusal(event.violatedDirective + " " + event.blockedURI))',
  );
  return complaints;
}

/** Imports a built entry, such as `admin/index.js`. Only those have the dashboard's files. */
export function built(path: string) {
  return import(new URL(`../../lib/${path}`, import.meta.url).href);
}
