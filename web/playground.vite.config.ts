/** Builds the playground and its story. The files work in any folder of a server, and load nothing from others. */
import { fileURLToPath } from "node:url";
import { defineConfig } from "vite";
import { licenses } from "../tools/build/packages.ts";
import { sourcePages } from "../tools/build/source-pages.ts";
import { framesOf } from "./playground/story/classic/frames.ts";
import { classicSteps } from "./playground/story/classic/steps.ts";
import { steps } from "./playground/story/steps.ts";

export default defineConfig({
  root: fileURLToPath(new URL("playground/", import.meta.url)),
  base: "./",
  publicDir: fileURLToPath(new URL("public", import.meta.url)),
  logLevel: "warn",
  // Vite compiles JSX itself. No plugin is needed.
  oxc: { jsx: { runtime: "automatic", importSource: "preact" } },
  define: { CLASSIC_FRAMES: Object.fromEntries(classicSteps.map((step) => [step.letter, framesOf(step)])) },
  plugins: [
    licenses(),
    sourcePages(
      [...classicSteps, ...steps].map(({ code }) => code),
      fileURLToPath(new URL("playground/plain-page.ts", import.meta.url)),
    ),
  ],
  // Annotations are for bundlers, and no further one reads the worker.
  worker: {
    format: "es",
    plugins: () => [licenses()],
    rolldownOptions: { output: { minify: true, comments: { annotation: false } } },
  },
  build: {
    outDir: fileURLToPath(new URL("../lib/playground", import.meta.url)),
    emptyOutDir: true,
    target: "es2022",
    // A strict Content-Security-Policy forbids inline scripts, and images in data URLs.
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    // On a busy machine, warnings about slow plugins mean nothing.
    rolldownOptions: {
      checks: { pluginTimings: false },
      input: ["index", "story", "manual"].map((name) =>
        fileURLToPath(new URL(`playground/${name}.html`, import.meta.url)),
      ),
    },
  },
});
