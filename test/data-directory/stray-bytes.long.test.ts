/** What other programs write to the sockets of a data directory changes nothing. */
import { readdirSync, renameSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { dirname, join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { localQueues, openQueue } from "../../src/durable/queue/index.ts";
import { createPeer } from "../../src/index.ts";
import { encodeFrame, noBytes } from "../../src/peer/api/short-path/frames.ts";
import { lockFileOf, readLock } from "../../src/peer/storage/data-directory/lock.ts";
import { socketNameOf } from "../../src/peer/storage/data-directory/sockets.ts";
import { seededRandom } from "../../src/protocol/core/random.ts";
import { hooksOf } from "../durable/queue/support/world.ts";
import { closedAtEnd, tempFolder } from "../support/cleanup.ts";

async function start(dataDir: string, options = {}) {
  const peer = closedAtEnd(await createPeer({ dataDir, maxPauseMs: 60_000, ...options }));
  const events: string[] = [];
  peer.on("storage", ({ message }) => events.push(message));
  const directory = hooksOf(peer).dataDirectory!;
  const socket = join(dataDir, "processes", socketNameOf(directory.self));
  return { peer, directory, socket, events, mail: await openQueue(peer, "mail") };
}

/** Writes the chunks one by one, and resolves when the other side has read them all, or has hung up. */
async function send(path: string, chunks: readonly (string | Uint8Array)[]) {
  const socket = connect(path).on("error", () => {});
  const closed = new Promise((resolve) => socket.resume().on("close", resolve));
  for (const chunk of chunks) await new Promise((resolve) => socket.write(chunk, () => setImmediate(resolve)));
  socket.end();
  await closed;
}

/** Conversations that are made of random bytes, and of pieces of the two protocols that a socket speaks. */
function conversations(randomSeed: number, count: number, names: readonly string[]) {
  const random = seededRandom(randomSeed);
  const below = (limit: number) => random.below(limit);
  const noise = (length: number) => Uint8Array.from({ length }, () => below(256));
  const frame = (kind) => encodeFrame({ kind, call: below(9), text: "0".repeat(32), payload: noBytes })!;
  const lines = ["", "ping", "free", "../../x", "GET / HTTP/1.1\r", `${"a".repeat(32)}-1`, "x".repeat(300), ...names];
  const pieces = [
    () => `${lines[below(lines.length)]}\n`,
    () => `${lines[below(lines.length)]}\n`,
    () => lines[below(lines.length)]!,
    () => noise(1 + below(40)),
    () => noise(70_000),
    () => Uint8Array.of(0, 0, 0, 11 + below(20), ...noise(below(40))),
    () => frame(["hello", "welcome", "request", "answer", "failed", "declined"][below(6)]),
  ];
  return Array.from({ length: count }, () =>
    Array.from({ length: 1 + below(3) }, () => pieces[below(pieces.length)]!()),
  );
}

describe.skipIf(process.platform === "win32")("the sockets of a data directory", () => {
  test("neither move the lock nor lose a job, whatever is written to them", async () => {
    const dataDir = tempFolder();
    const holder = await start(dataDir);
    await holder.mail.add("before");
    const [client, tool] = [await start(dataDir), await start(dataDir, { observer: true })];
    const passLock = vi.spyOn(holder.directory, "passLock");
    const names = [
      holder.directory.self,
      tool.directory.self,
      ` ${client.directory.self}`,
      `.${client.directory.self}`,
    ];
    for (const [index, chunks] of conversations(1, 300, names).entries())
      await send(index % 4 === 0 ? client.socket : holder.socket, chunks);
    await client.mail.add("after");
    expect([passLock.mock.calls, holder.events, client.events]).toEqual([[], [], []]);
    for (const { peer } of [tool, client, holder]) await peer.close();
    expect(await (await start(dataDir)).mail.count("waiting")).toBe(2);
  });

  test("pass the lock to a listed process whose name arrives in pieces", async () => {
    const dataDir = tempFolder();
    const [holder, client] = [await start(dataDir), await start(dataDir)];
    const socket = connect(holder.socket).on("error", () => {});
    onTestFinished(() => void socket.destroy());
    for (const piece of `${client.directory.self}\n`.match(/.{1,9}/gs)!)
      await new Promise((resolve) => socket.write(piece, () => setImmediate(resolve)));
    await expect.poll(() => localQueues(client.peer)[0]!.role).toBe("leader");
  });
});

describe.skipIf(process.platform === "win32")("a lock", () => {
  async function stopped() {
    const dataDir = tempFolder();
    const { peer, mail } = await start(dataDir);
    await mail.add("invoice");
    await peer.close();
    const folder = dirname(lockFileOf(dataDir, readLock(dataDir)));
    const [name] = readdirSync(folder);
    return {
      dataDir,
      folder,
      lock: join(folder, name!),
      named: (holder) => join(folder, name!.replace("free", holder)),
    };
  }

  test.each(["ping", "", "two\nlines"])("that release 0.9 has passed to the text %j is taken over", async (text) => {
    const { dataDir, lock, named } = await stopped();
    renameSync(lock, named(text));
    expect(await (await start(dataDir)).mail.count("waiting")).toBe(1);
  });

  test("is not mistaken for a stray file beside it", async () => {
    const { dataDir, folder, named } = await stopped();
    writeFileSync(named("0.bak"), "");
    const { directory } = await start(dataDir);
    expect(readdirSync(folder).map((name) => name.slice(17))).toEqual(
      expect.arrayContaining(["0.bak", directory.self]),
    );
  });
});
