import { execFileSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { Queue } from "bullmq";
import { describe, expect, test } from "vitest";
import { listQueues, localQueues, openQueue, recoverQueue } from "../../src/durable/queue/index.ts";
import { createPeer, type PeerOptions } from "../../src/index.ts";
import { createBackendFactory } from "../../src/integrations/bullmq/index.ts";
import { createSecret } from "../../src/peer/net/security/secret.ts";
import { passLock, readLock } from "../../src/peer/storage/data-directory/lock.ts";
import { listed } from "../durable/queue/support/world.ts";
import { Machine } from "../peer/net/namespaces/machines.ts";
import { atEnd, closedAtEnd, tempFolder } from "../support/cleanup.ts";
import { until } from "../support/patience.ts";

const newPath = () => join(tempFolder(), "data");
const isPosix = process.platform !== "win32";

async function start(dataDir: string, options: PeerOptions = {}) {
  const peer = closedAtEnd(await createPeer({ dataDir, ...options }));
  const messages: string[] = [];
  peer.on("storage", ({ message }) => messages.push(message));
  return { peer, messages };
}

/** A directory in which no process runs, with one waiting job. */
async function stored(dataDir = newPath(), name = "mail") {
  const { peer } = await start(dataDir);
  await (await openQueue(peer, name)).add("kept");
  await peer.drain();
  return dataDir;
}

/** The paths of the log and the database. */
const storedIn = (dataDir: string) =>
  readdirSync(dataDir).flatMap((name) => (/\.(?:raft|db)/.test(name) ? join(dataDir, name) : []));

async function waitingIn(dataDir: string, name = "mail") {
  const { peer } = await start(dataDir);
  return (await listed(await openQueue(peer, name), "waiting")).sort();
}

describe("a data directory", () => {
  test("is all that one peer needs, listens on loopback, and is private to its owner", async () => {
    const dataDir = await stored();
    const { peer } = await start(dataDir);
    expect(await listQueues(peer)).toEqual([{ name: "mail", replicas: 1, workers: 0 }]);
    expect(await peer.publish("news", "tea")).toMatchObject({ neighbors: 0 });
    await expect(peer.publish("news", "tea", { allowAlone: false })).rejects.toMatchObject({ code: "alone" });
    expect(await peer.ready()).toHaveLength(1);
    expect(peer.address).toMatch(/^127\.0\.0\.1:/);
    await expect(createPeer({ peers: [peer.address] })).rejects.toMatchObject({ code: "wrong-secret" });
    const paths = [
      dataDir,
      ...["secret", "processes", "hearsay.lock"].map((name) => join(dataDir, name)),
      ...storedIn(dataDir),
    ];
    if (isPosix) expect(paths.filter((path) => statSync(path).mode & 0o077)).toEqual([]);
  });

  test("joins peers that start at the same moment, and gives their queue one replica", async () => {
    const dataDir = newPath();
    const peers = (await Promise.all(Array.from({ length: 8 }, () => start(dataDir)))).map(({ peer }) => peer);
    const queues = await Promise.all(peers.map((peer) => openQueue(peer, "mail")));
    await Promise.all(queues.map((queue, index) => queue.add(`${index}`)));
    await Promise.all(peers.map((peer) => peer.ready({ atLeast: 8 })));
    expect(await queues[7]!.status()).toMatchObject({
      counts: { waiting: 8 },
      copies: 1,
      replicas: [{ hasFile: true }],
    });
  });

  test.runIf(isPosix)("may have a path that is too long for a socket, and be named through a link", async () => {
    const dataDir = join(tempFolder(), "a long name ".repeat(12), "däta");
    const link = newPath();
    const first = await start(dataDir);
    symlinkSync(dataDir, link);
    await (await openQueue(first.peer, "mail")).add("kept");
    const mail = await openQueue((await start(link)).peer, "mail");
    await first.peer.close();
    expect(await listed(mail, "waiting")).toEqual(["kept"]);
  });

  test("can be copied while it is in use, and the copy is a network of its own", async () => {
    const [dataDir, copy] = [await stored(), newPath()];
    const { peer } = await start(dataDir);
    await listQueues(peer);
    cpSync(dataDir, copy, { recursive: true, filter: (path) => !path.endsWith(".sock") });
    expect(await waitingIn(copy)).toEqual(["kept"]);
    expect(peer.peers()).toHaveLength(1);
  });

  test("of format 1, which was one of three replicas, has all its data after a recovery", async () => {
    const dataDir = tempFolder();
    writeFileSync(join(dataDir, "hearsay.json"), '{"format":1,"network":"test"}\n');
    cpSync(new URL("../durable/migration/format-3.queue", import.meta.url), join(dataDir, "mail.queue"));
    mkdirSync(join(dataDir, "holder"));
    writeFileSync(join(dataDir, "holder", `0123456789abcdef.${"a".repeat(32)}-myd1q2xs`), "");
    const { peer, messages } = await start(dataDir, { network: "test" });
    const mail = await openQueue(peer, "mail");
    await expect.poll(() => mail.get("taken", { waitMs: 500 }).catch(String)).toContain("its import waits for");
    await recoverQueue(mail);
    expect((await mail.get("taken"))?.text()).toBe("confirmed");
    expect([await mail.settings(), messages]).toEqual([{ concurrency: 3, keepCompleted: { count: 5 } }, []]);
  });

  test("stays with a tool that holds it, and then passes to a process with another secret", async () => {
    const dataDir = await stored();
    const tool = await start(dataDir, { observer: true });
    const oldMail = await openQueue(tool.peer, "mail");
    await oldMail.add("first");
    const restarted = await start(dataDir, { secret: createSecret(), listen: { host: "127.0.0.1" } });
    const newMail = await openQueue(restarted.peer, "mail");
    await oldMail.add("second");
    await tool.peer.drain();
    expect(await listed(newMail, "waiting")).toEqual(["kept", "first", "second"]);
  });

  test("stores a job of BullMQ that is added while the files are opened, and the peer drains", async () => {
    const dataDir = await stored(newPath(), "bull:mail");
    const { peer } = await start(dataDir);
    const queue = new Queue("mail", { connection: {} }, createBackendFactory(peer));
    await Promise.all([queue.add("job", "late"), peer.drain()]);
    await queue.close();
    expect(await waitingIn(dataDir, "bull:mail")).toEqual(['"late"', "kept"]);
  });
});

describe("a data directory that is deleted while in use", () => {
  test("keeps its jobs if only the lock is left, and a new process takes that lock", async () => {
    const dataDir = await stored();
    const first = await start(dataDir);
    await listQueues(first.peer);
    for (const path of [join(dataDir, "processes"), ...storedIn(dataDir)]) rmSync(path, { recursive: true });
    const second = await start(dataDir);
    await (await openQueue(second.peer, "mail")).add("between");
    await until(() => localQueues(second.peer)[0]!.role === "client", "the first process has the lock again");
    await Promise.all([first.peer.drain(), second.peer.drain()]);
    expect(await waitingIn(dataDir)).toEqual(["between", "kept"]);
  });

  test("admits further processes after it has got a new secret", async () => {
    const dataDir = await stored();
    const first = await start(dataDir);
    await listQueues(first.peer);
    rmSync(dataDir, { recursive: true });
    await (await start(dataDir)).peer.ready({ atLeast: 2 });
    expect(await (await start(dataDir)).peer.ready({ atLeast: 3 })).toHaveLength(3);
  });

  test.each(["the directory", "its log and database"])(
    "gets its jobs back at the close, if that was %s",
    async (what) => {
      const dataDir = await stored();
      const { peer } = await start(dataDir);
      await listQueues(peer);
      for (const path of what === "the directory" ? [dataDir] : storedIn(dataDir)) rmSync(path, { recursive: true });
      await peer.drain();
      expect(await waitingIn(dataDir)).toEqual(["kept"]);
    },
  );

  test("is reported, and merged with what a new process has written meanwhile", async () => {
    const dataDir = await stored();
    const first = await start(dataDir);
    const mail = await openQueue(first.peer, "mail");
    rmSync(dataDir, { recursive: true });
    const second = await start(dataDir);
    await (await openQueue(second.peer, "mail")).add("between");
    await mail.add("later");
    await until(() => first.messages.some((message) => message.includes("was deleted while in use")), "the report");
    await Promise.all([first.peer.drain(), second.peer.drain()]);
    expect(await waitingIn(dataDir)).toEqual(["between", "kept", "later"]);
  });
});

describe("a peer is refused", () => {
  test("a directory of another network, unless the peer names no network", async () => {
    const dataDir = newPath();
    await start(dataDir, { network: "shop" });
    await expect(createPeer({ dataDir, network: "blog" })).rejects.toMatchObject({
      code: "wrong-network",
      message: expect.stringContaining('belongs to the network "shop", not to "blog"'),
    });
  });

  test("a directory whose processes use a secret that the peer lacks", async () => {
    const dataDir = newPath();
    await start(dataDir, { secret: createSecret(), listen: { host: "127.0.0.1" } });
    await expect(createPeer({ dataDir })).rejects.toMatchObject({ code: "wrong-secret" });
    const tool = { dataDir, observer: true, secret: createSecret(), listen: { host: "127.0.0.1" } };
    await expect(createPeer(tool)).rejects.toMatchObject({ code: "wrong-secret" });
    expect(readdirSync(join(dataDir, "processes")).filter((file) => file.endsWith(".json"))).toHaveLength(1);
  });

  test.each([
    ["{", "is damaged"],
    ['{"format":3}', "it has format 3, and this release reads up to 2"],
  ])("the manifest %s", async (content, reason) => {
    const dataDir = await stored();
    writeFileSync(join(dataDir, "hearsay.json"), content);
    await expect(createPeer({ dataDir })).rejects.toMatchObject({
      code: "storage",
      message: expect.stringContaining(reason),
    });
    rmSync(join(dataDir, "hearsay.json"));
    expect(await waitingIn(dataDir)).toEqual(["kept"]);
  });

  test("a path that is a file, and an invalid option, before anything is created", async () => {
    const dataDir = newPath();
    await expect(createPeer({ dataDir, maxPauseMs: -1 })).rejects.toMatchObject({ code: "bad-option" });
    await expect(createPeer({ dataDir: "" })).rejects.toMatchObject({ code: "bad-option" });
    expect(existsSync(dataDir)).toBe(false);
    writeFileSync(dataDir, "");
    await expect(createPeer({ dataDir })).rejects.toThrow("there is a file where its folder should be");
  });

  test.runIf(process.getuid?.() === 0)("another user's directory, which it would lock that user out of", async () => {
    const dataDir = tempFolder();
    chownSync(dataDir, 65_534, 65_534);
    await expect(createPeer({ dataDir })).rejects.toThrow("belongs to the user with the ID 65534");
    expect(readdirSync(dataDir)).toEqual([]);
  });

  test.runIf(isPosix && process.getuid?.() !== 0)("a directory that it may not write", async () => {
    const dataDir = tempFolder();
    chmodSync(dataDir, 0o500);
    await expect(createPeer({ dataDir })).rejects.toThrow(`cannot use the data directory ${dataDir}: not allowed`);
  });
});

describe.runIf(Machine.obstacle() === undefined)("a volume", () => {
  function mounted() {
    const volume = tempFolder();
    execFileSync("mount", ["-t", "tmpfs", "-o", "size=8m", "tmpfs", volume]);
    atEnd(() => execFileSync("umount", ["-l", volume]));
    return volume;
  }

  test("that is read-only is refused", async () => {
    const volume = await stored(mounted());
    execFileSync("mount", ["-o", "remount,ro", volume]);
    await expect(createPeer({ dataDir: volume })).rejects.toThrow("the file system is read-only");
  });

  test("that is full refuses new processes and jobs, and still changes its holder", async () => {
    const volume = await stored(mounted());
    const first = await start(volume);
    await listQueues(first.peer);
    const second = await start(volume);
    const mail = await openQueue(second.peer, "mail");
    expect(() => writeFileSync(join(volume, "filler"), Buffer.alloc(2 ** 24))).toThrow("ENOSPC");
    await expect(createPeer({ dataDir: volume })).rejects.toThrow("the disk is full");
    await first.peer.close();
    await until(() => localQueues(second.peer)[0]!.role === "leader", "the takeover");
    rmSync(join(volume, "filler"));
    await until(() => localQueues(second.peer)[0]!.fileError === undefined, "the files are written again");
    await mail.add("later");
    await second.peer.drain();
    expect(await waitingIn(volume)).toEqual(["kept", "later"]);
  });
});

test("if several processes have read the same lock, only one can replace it", () => {
  const dataDir = newPath();
  mkdirSync(dataDir);
  const [one, other] = [`${"a".repeat(32)}-1`, `${"b".repeat(32)}-1`];
  const free = readLock(dataDir);
  expect([passLock(dataDir, free, one), passLock(dataDir, free, other)]).toEqual([true, false]);
  expect(readLock(dataDir)).toEqual({ generation: free.generation, holder: one });
  rmSync(dataDir, { recursive: true });
  expect(readLock(dataDir).generation).not.toBe(free.generation);
});
