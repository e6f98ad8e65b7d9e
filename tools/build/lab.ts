/** Builds the experiments into `dist/lab`. tsx would name every function at run time, which doubles the time of a simulation. */
import { build } from "rolldown";
import { isPackage } from "./packages.ts";

await build({
  input: {
    main: "tools/lab/main.ts",
    // A worker thread needs its own entry file.
    worker: "tools/lab/worker.ts",
  },
  platform: "node",
  // Packages stay in node_modules.
  external: isPackage,
  output: { dir: "dist/lab", format: "esm", cleanDir: true },
});
