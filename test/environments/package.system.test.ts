/**
 * The slower checks of the installed package. Other runtimes and the package linters come from `HEARSAY_RUNTIMES`, which
 * `.ci/install-programs.sh` fills. Without it, their tests are skipped.
 */
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import manifest from "../../package.json" with { type: "json" };
import { installedProject } from "./installed.ts";
import { hasNoOthers, others, within } from "./runtimes.ts";

const { folder, packed, run, expectServed } = await installedProject();
const tarball = join(folder, packed.filename);

test.each(["2", "3"])("a queue survives a rollout and a crash of all its %s replicas", async (size) => {
  expect(await run(process.execPath, "queue.mjs", size)).toBe(
    "after the restart\nbefore the crash\nbefore the rollout\n",
  );
});

describe.skipIf(hasNoOthers)("with the runtimes in HEARSAY_RUNTIMES", () => {
  const programs = Object.entries(others).flatMap(([name, runtime]) =>
    ["news.mjs", "news.cjs"].map((file) => [name, file, runtime] as const),
  );

  test.each(programs)("%s runs %s", async (_name, file, [program, ...args]) => {
    expect(await run(program, ...args, file)).toBe("hello\n");
  });

  test.each(Object.entries(others))("on %s, a handler has no context after a lazy import", async (_name, runtime) => {
    expect(await run(...runtime, "lazy.mjs")).toBe("none in first request\n");
  });

  test.each(Object.entries(others))("%s serves the dashboard", async (_name, [program, ...args]) => {
    await expectServed("lib/web", program, ...args, "dashboard.mjs");
  });

  test.each(Object.entries(others))("%s runs the command line", async (_name, runtime) => {
    expect(await run(...runtime, "node_modules/hearsay/lib/cli/main.js", "--help")).toContain("Usage: hearsay");
  });

  test("Jest runs a test that requires it", async () => {
    await run(within(".bin/jest"), "--rootDir", folder);
  });

  test("publint finds nothing wrong", async () => {
    await run(within(".bin/publint"), tarball, "--strict");
  });

  // It compiles each entry point four times. All of them in one process would look like a hang on a busy machine.
  test.each([0, 1, 2, 3])("attw finds nothing wrong in part %i of the entry points", async (part) => {
    const entries = Object.keys(manifest.exports).filter((_, index) => index % 4 === part);
    await run(within(".bin/attw"), tarball, "--entrypoints", ...entries);
  });
});
