/** The live network of the site's first page, in a browser. The site itself takes too long to build for a test. */
import { readFileSync } from "node:fs";
import { build } from "esbuild";
import { describe, expect, test } from "vitest";
import { closedAtEnd } from "../support/cleanup.ts";
import { expectAccessible } from "./accessibility.ts";
import { hasBrowser, launchBrowser, watchedPage } from "./browser.ts";

const { outputFiles, metafile } = await build({
  entryPoints: ["web/playground/home/main.tsx"],
  bundle: true,
  globalName: "home",
  target: "es2022",
  metafile: true,
  write: false,
});

test("the first page loads neither the native protocol nor the scenarios", () => {
  const files = Object.keys(metafile.inputs);
  expect(files).toContain("src/protocol/classic/classic-peer-core.ts");
  expect(files.filter((file) => /peer-core/.test(file) && !/classic/.test(file))).toEqual([]);
  expect(files.filter((file) => file.startsWith("src/sim/scenario/"))).toEqual([]);
});

describe.skipIf(!hasBrowser())("in a browser", () => {
  test.each([
    { width: 540, theme: "light", reducedMotion: "no-preference" },
    { width: 320, theme: "dark", reducedMotion: "reduce" },
  ] as const)(
    "a reader kills a peer: $width px, $theme, motion: $reducedMotion",
    async ({ width, theme, reducedMotion }) => {
      const browser = closedAtEnd(await launchBrowser());
      const { page, complaints } = await watchedPage(browser, { viewport: { width, height: 700 }, reducedMotion });
      await page.setContent(`<!doctype html><html lang="en" class="${theme}"><title>Hearsay</title>
      <style>${readFileSync("web/playground/home/home.css", "utf8")}</style>
      <main><h1>Hearsay</h1><div class="live"></div></main>`);
      const heightOf = async () => (await page.locator(".live").boundingBox())!.height;
      const reserved = await heightOf();
      await page.addScriptTag({ content: outputFiles[0]!.text });
      await page.evaluate(`{
      const live = document.querySelector(".live");
      window.hasMoved = false;
      new MutationObserver(() => (hasMoved ||= live.querySelector(".flight") !== null)).observe(live, { childList: true, subtree: true });
      home.mount(live);
    }`);

      await page.getByRole("button", { name: "Kill peer 3" }).press("Enter");
      await page.getByText("the seeds have removed peer 3").waitFor();
      expect(await page.textContent(".wire")).toMatch(/^Dead Node:10\.0\.0\.3:/);
      expect(await page.evaluate("hasMoved")).toBe(reducedMotion === "no-preference");
      expect(await heightOf()).toBeCloseTo(reserved, 0);
      await expectAccessible(page, ".live");
      expect(complaints).toEqual([]);
    },
  );
});
