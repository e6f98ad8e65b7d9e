import { existsSync, readFileSync, rmSync, statSync, symlinkSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { LogFile } from "../../../src/peer/observe/log-file.ts";
import { tempFolder } from "../../support/cleanup.ts";
import { until } from "../../support/patience.ts";
import { askOnce, listenAsPeer, listenAsSeed, startClassicPeer, startSeed } from "../../support/sockets.ts";

const folder = tempFolder();

const hasFullDisk = existsSync("/dev/full");

describe("a log file", () => {
  test("is appended to, in order, and survives a restart of its writer", async () => {
    const path = join(folder, "appended.txt");
    writeFileSync(path, "before\n");
    for (const start of [0, 1_000]) {
      const log = await LogFile.open(path, unexpected);
      for (let i = 0; i < 1_000; i++) log.line(`line ${start + i}`);
      await log.close();
    }
    const lines = Array.from({ length: 2_000 }, (_, i) => `line ${i}\n`);
    expect(readFileSync(path, "utf8")).toBe(`before\n${lines.join("")}`);
  });

  test.skipIf(process.platform === "win32")("is readable only by its owner, also after a rotation", async () => {
    const path = join(folder, "private.txt");
    await (await LogFile.open(path, unexpected)).close();
    truncateSync(path, 11_000_000);
    const log = await LogFile.open(path, unexpected);
    log.line("a message");
    await log.close();
    expect([path, `${path}.1`].map((file) => statSync(file).mode & 0o777)).toEqual([0o600, 0o600]);
  });

  test("creates its folder and any missing parents", async () => {
    const path = join(folder, "a", "b", "c", "log.txt");
    const log = await LogFile.open(path, unexpected);
    log.line("Grüße 🎉");
    await log.close();
    expect(readFileSync(path, "utf8")).toBe("Grüße 🎉\n");
  });

  test("can be closed twice, and silently ignores later lines", async () => {
    const path = join(folder, "closed.txt");
    const log = await LogFile.open(path, unexpected);
    log.line("one");
    await log.close();
    await log.close();
    log.line("two");
    expect(readFileSync(path, "utf8")).toBe("one\n");
  });

  test.skipIf(!hasFullDisk)("reports a full disk once, drops lines, and never throws", async () => {
    const troubles: string[] = [];
    const log = await LogFile.open("/dev/full", (message) => troubles.push(message));
    for (let i = 0; i < 1_000; i++) log.line("x".repeat(1_000));
    await until(() => troubles.length > 0, "the trouble is told");
    for (let i = 0; i < 1_000; i++) log.line("y");
    await log.close();
    expect(troubles).toEqual([
      expect.stringMatching(
        /^cannot write the log \/dev\/full: the disk is full; going on without it, next try in 5 s$/,
      ),
    ]);
  });

  test.skipIf(!hasFullDisk)("reports a full disk even if it is closed at once, and the close completes", async () => {
    const troubles: string[] = [];
    const log = await LogFile.open("/dev/full", (message) => troubles.push(message));
    log.line("x");
    // Longer than the test may take: only the end of the file can end the wait.
    await log.close(3_600_000);
    expect(troubles).toEqual(["cannot write the log /dev/full: the disk is full; its last lines are lost"]);
  });

  test.skipIf(!hasFullDisk)("resumes when the disk has space again, and counts the dropped lines", async () => {
    const path = join(folder, "recovered.txt");
    symlinkSync("/dev/full", path);
    const troubles: string[] = [];
    const log = await LogFile.open(path, (message) => troubles.push(message));
    log.line("lost");
    await until(() => troubles.length > 0, "the trouble is told");
    for (let i = 0; i < 3; i++) log.line("dropped");
    rmSync(path);
    await until(() => {
      log.line("again");
      try {
        return readFileSync(path, "utf8") !== "";
      } catch {
        return false;
      }
    }, "lines are written again");
    await log.close();
    expect(readFileSync(path, "utf8")).toMatch(/^\n\(\d+ lines are missing here\)\n(again\n)+$/);
    expect(troubles).toEqual([
      expect.stringContaining("going on without it"),
      expect.stringContaining("can be written again"),
    ]);
  });

  test("that can't be opened causes a readable warning, and never throws", async () => {
    const file = join(folder, "file");
    writeFileSync(file, "");
    const cases = [
      [folder, "there is a folder of that name"],
      [join(file, "log.txt"), "there is a file where its folder should be"],
      ...(existsSync("/sys/kernel") ? [["/sys/no-folder/log.txt", "(not allowed|the file system is read-only)"]] : []),
    ] as const;
    for (const [path, why] of cases) {
      const troubles: string[] = [];
      const log = await LogFile.open(path!, (message) => troubles.push(message));
      log.line("lost");
      await log.close();
      expect(troubles).toEqual([
        expect.stringMatching(
          new RegExp(`^cannot write the log ${path}: ${why}; going on without it, next try in 5 s$`),
        ),
      ]);
    }
  });

  test("is rotated when it is full, replacing the previous rotated file", async () => {
    const path = join(folder, "full.txt");
    writeFileSync(`${path}.1`, "older");
    writeFileSync(path, "");
    truncateSync(path, 10 * 1_024 * 1_024);
    const log = await LogFile.open(path, unexpected);
    for (const line of ["the last of the old file", "the first of the new one", "the second"]) log.line(line);
    await log.close();
    await until(() => readFileSync(`${path}.1`, "latin1").endsWith("\0the last of the old file\n"), "it is kept");
    expect(readFileSync(path, "utf8")).toBe("the first of the new one\nthe second\n");
  });
});

describe("log contents", () => {
  test("a seed logs each new peer once, and each death report with its outcome", async () => {
    const { port, seed } = await startSeed({ logDir: folder });
    const living = await listenAsPeer();
    const dead = await listenAsPeer();
    for (const asker of [living.port, dead.port, living.port]) await askOnce(port, `0.0.0.0:${asker}`);
    const { address } = dead;
    dead.close();
    await askOnce(port, `Dead Node:${address}:1731234567.5:127.0.0.1`);
    await askOnce(port, `Dead Node:${living.address}:1731234567.5:127.0.0.1`);
    await until(() => living.texts().some((text) => text.startsWith("Liveness")), "the accused is asked");
    await until(() => seed.size === 1 && seed.connections === 0, "the dead one is removed");
    await seed.close();
    const lines = readFileSync(join(folder, `seedlog_${port}.txt`), "utf8").split("\n");
    expect(lines.slice(0, 4)).toEqual([
      `Received Connection -- ${living.address}`,
      expect.stringContaining(`Registered -- ${living.address} (at `),
      `Received Connection -- ${address}`,
      expect.stringContaining(`Registered -- ${address} (at `),
    ]);
    expect(lines).toContain(`Dead Node:${address}:1731234567.5:127.0.0.1`);
    expect(lines).toContain(`Removed -- ${address} (1 report; it refuses connections)`);
    expect(lines).toContain(`Dead Node:${living.address}:1731234567.5:127.0.0.1`);
    expect(lines.join("\n")).toMatch(new RegExp(`Kept -- ${living.address} \\(1 report; it answered the seed in`));
    expect(lines.filter((line) => line.startsWith("Received"))).toHaveLength(2);
  });

  test("a peer logs the peer list line by line, timestamped gossip, the Message List and death reports", async () => {
    const neighbor = await listenAsPeer();
    const seed = await listenAsSeed([neighbor.address]);
    const { peer, port } = await startClassicPeer([seed.address], {
      logDir: folder,
      config: { probeIntervalMs: 100, messages: 1, messageIntervalMs: 50 },
    });
    await until(() => peer.neighbors().length === 1, "they are linked");
    await askOnce(port, "1731234567.8901:127.0.0.1:6001:GOSSIP1\n");
    await askOnce(port, "1731234567.8901:127.0.0.1:6001:GOSSIP \u001b[31mred");
    const own = await neighbor.hears(new RegExp(`:${port}:GOSSIP1$`));
    const { address } = neighbor;
    neighbor.close();
    const report = await seed.hears("Dead");
    await peer.close();
    const lines = readFileSync(join(folder, `peerlog_${port}.txt`), "utf8").split("\n");
    expect(lines).toContain(address);
    expect(lines).toContain("1731234567.8901:127.0.0.1:6001:GOSSIP1");
    expect(lines).toContain("1731234567.8901:127.0.0.1:6001:GOSSIP \\x1b[31mred");
    expect(lines).toContain(own);
    expect(lines).toContain(report);
    const list = lines.filter((line) => line.startsWith("Message List: "));
    expect(list.map((line) => /^Message List: (\d+) [\da-f]{64}$/.exec(line)?.[1])).toEqual(["1", "2", "3"]);
  });
});

function unexpected(message: string): never {
  throw new Error(message);
}
