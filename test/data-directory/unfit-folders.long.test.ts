/** Folders that take plain files, but no sockets or links, as shared folders of virtual machines do. */
import { readdirSync } from "node:fs";
import { Server } from "node:net";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { createPeer } from "../../src/index.ts";
import { checkDirectory } from "../../src/operate/cli/commands/doctor/data-directory.ts";
import { explainRefusal } from "../../src/peer/storage/data-directory/layout.ts";
import { tempFolder } from "../support/cleanup.ts";

const system = vi.hoisted(() => ({ hasLinks: true }));
const failure = (syscall: string, code: string) => Object.assign(new Error(`${syscall} ${code}`), { code, syscall });

vi.mock("node:fs/promises", async (original) => {
  const fs = await original<typeof import("node:fs/promises")>();
  return {
    ...fs,
    link: (from, to) => (system.hasLinks ? fs.link(from, to) : Promise.reject(failure("link", "EPERM"))),
  };
});

function refuseSockets(code: string) {
  const { listen } = Server.prototype;
  const spy = vi.spyOn(Server.prototype, "listen").mockImplementation(function (this: Server, ...args) {
    if (args[0]?.path === undefined) return listen.apply(this, args);
    process.nextTick(() => this.emit("error", failure("listen", code)));
    return this;
  });
  onTestFinished(() => spy.mockRestore());
}

async function problemsOf(dataDir: string) {
  const problems = [];
  const findings = { ok() {}, skipped() {}, warning() {}, problem: (_check, fault) => problems.push(fault) };
  await checkDirectory({ dataDir, seed: [], peer: [] }, findings);
  return problems;
}

describe.skipIf(process.platform === "win32")("a folder", () => {
  test.each(["ENOTSUP", "EINVAL", "EPERM", "EACCES", "EIO", "ENOSYS", "EADDRNOTAVAIL", "EROFS", "UNKNOWN"])(
    "that refuses sockets with %s is explained by createPeer and by doctor",
    async (code) => {
      const dataDir = tempFolder();
      refuseSockets(code);
      const text = expect.stringMatching(new RegExp(`no Unix sockets.*${code}`));
      const problems = [{ cause: "no-sockets", text, remedy: expect.stringContaining("local disk") }];
      expect(await problemsOf(dataDir)).toContainEqual(problems[0]);
      await expect(createPeer({ dataDir })).rejects.toMatchObject({ code: "storage", message: text });
      expect(await problemsOf(dataDir)).toEqual(problems);
      expect(readdirSync(join(dataDir, "processes"))).toEqual([]);
    },
  );

  test("that refuses links is explained too", async () => {
    system.hasLinks = false;
    onTestFinished(() => void Object.assign(system, { hasLinks: true }));
    await expect(createPeer({ dataDir: tempFolder() })).rejects.toThrow(/no hard links.*EPERM.*local disk/);
  });

  test("that refuses plain files too keeps its own error", () => {
    const error = failure("listen", "ENOENT");
    expect(explainRefusal(join(tempFolder(), "missing"), "Unix sockets", error)).toBe(error);
  });

  test("that takes sockets is left as doctor has found it", async () => {
    const dataDir = tempFolder();
    await (await createPeer({ dataDir })).close();
    const before = readdirSync(dataDir, { recursive: true });
    expect([await problemsOf(dataDir), readdirSync(dataDir, { recursive: true })]).toEqual([[], before]);
  });
});
