/** Builds the dashboard. Its files work in any folder of any server, and load nothing from other servers. */
import { fileURLToPath } from "node:url";
import { defineConfig } from "vite";
import { licenses } from "../tools/build/packages.ts";

export default defineConfig({
  root: fileURLToPath(new URL(".", import.meta.url)),
  base: "./",
  publicDir: "public",
  logLevel: "warn",
  // Vite compiles JSX itself. No plugin is needed.
  oxc: { jsx: { runtime: "automatic", importSource: "preact" } },
  plugins: [licenses()],
  worker: { format: "es", plugins: () => [licenses()] },
  build: {
    outDir: fileURLToPath(new URL("../lib/web", import.meta.url)),
    emptyOutDir: true,
    target: "es2022",
    // A strict Content-Security-Policy forbids inline scripts, and images in data URLs.
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    // The dashboard comes from a server nearby and is loaded once, so its size matters little.
    chunkSizeWarningLimit: 900,
    // On a busy machine, warnings about slow plugins mean nothing.
    rolldownOptions: { checks: { pluginTimings: false } },
  },
});
