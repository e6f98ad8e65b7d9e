/** `hearsay sim experiment`: the older name of `npm run lab`. The lab is in a clone, but not in the package. */
import { existsSync } from "node:fs";
import { usageFailure } from "../../failure.js";

/** Runs the lab with these arguments. The lab ends the process. */
export async function runLab(words: readonly string[]): Promise<void> {
  const lab = new URL("../../dist/lab/main.js", import.meta.url);
  if (!existsSync(lab)) {
    throw usageFailure(
      "the experiments are not in this installation: in a clone of Hearsay, run npm ci and npm run lab",
    );
  }
  // In this process, so that a signal ends the experiment too.
  process.argv = [...process.argv.slice(0, 2), ...words];
  await import(lab.href);
}
