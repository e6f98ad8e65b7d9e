/** `hearsay queue delete`, while the application is stopped. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { Workshop } from "./running.ts";

test("a mistyped queue is deleted, but only after confirmation", async () => {
  const workshop = new Workshop();
  const dataDir = join(workshop.folder, "data");
  mkdirSync(dataDir);
  const run = async (exitCode: number, ...words: string[]) => {
    const running = workshop.run(["queue", ...words, "--data-dir", dataDir]);
    expect(await running.exit(), running.stderr()).toBe(exitCode);
    return running;
  };
  for (const name of ["mail", "mial"]) await run(0, "add", name, "hello");
  expect((await run(2, "delete", "mial")).stderr()).toContain('"mial" with 1 job and 0 schedules; pass --yes');
  const deleted = await run(0, "delete", "mial", "--yes", "--json");
  expect(JSON.parse(deleted.stdout())).toEqual({ name: "mial", jobs: 1, schedules: 0, isGone: true });
  expect((await run(0, "list", "--json")).events()).toMatchObject([{ name: "mail" }]);
  await run(7, "delete", "mial", "--yes");
});
