/** Files that another program has open on Windows. `environments/wine.system.test.ts` has real locks. */
import { readdirSync, readFileSync } from "node:fs";
import { rename } from "node:fs/promises";
import { join } from "node:path";
import { afterEach, expect, test, vi } from "vitest";
import { writeWhole } from "../../../src/peer/storage/whole-file.ts";
import { tempFolder } from "../../support/cleanup.ts";

vi.mock("node:timers/promises", () => ({ setTimeout: async () => {} }));
afterEach(() => void vi.restoreAllMocks());

function write(folder: string, platform: NodeJS.Platform, code: string, failures: number): Promise<void> {
  vi.spyOn(process, "platform", "get").mockReturnValue(platform);
  const path = join(folder, "file");
  let attempts = 0;
  return writeWhole(path, "new", async (draft) => {
    if (attempts++ < failures) throw Object.assign(new Error(code), { code });
    await rename(draft, path);
  });
}

test.each(["EPERM", "EACCES", "EBUSY"])("on Windows, a write outlasts a brief %s", async (code) => {
  const folder = tempFolder();
  await write(folder, "win32", code, 10);
  expect(readFileSync(join(folder, "file"), "utf8")).toBe("new");
});

test.each([
  ["win32", "EPERM", Number.POSITIVE_INFINITY],
  ["win32", "ENOSPC", 1],
  ["linux", "EPERM", 1],
] as const)("on %s, a write fails after %s × %d, and leaves no temporary file", async (platform, code, failures) => {
  const folder = tempFolder();
  await expect(write(folder, platform, code, failures)).rejects.toThrow(code);
  expect(readdirSync(folder)).toEqual([]);
});
