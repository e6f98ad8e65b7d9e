/** Which processes of a data directory count as present: busy ones, those of other containers and of other machines. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { chmodSync, existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test } from "vitest";
import { openQueue } from "../../src/durable/queue/index.ts";
import { createPeer } from "../../src/index.ts";
import { writeEntry } from "../../src/peer/storage/data-directory/entries.ts";
import { heartbeatFileOf, renewHeartbeat, startHeartbeat } from "../../src/peer/storage/data-directory/heartbeat.ts";
import { passLock, readLock } from "../../src/peer/storage/data-directory/lock.ts";
import { ProcessList } from "../../src/peer/storage/data-directory/processes.ts";
import { listed } from "../durable/queue/support/world.ts";
import { Machine } from "../peer/net/namespaces/machines.ts";
import { atEnd, closedAtEnd, killedAtEnd, tempFolder } from "../support/cleanup.ts";
import { until } from "../support/patience.ts";
import { Application } from "./application.ts";

describe.runIf(process.platform !== "win32")("a busy service", () => {
  /** Longer than the default timeouts of a join and of a publication. */
  const busyMs = 8_000;

  async function startService(maxPauseMs = 120_000) {
    const dataDir = tempFolder();
    const code = `
      import { createPeer } from "hearsay";
      import { openQueue } from "hearsay/queue";
      const peer = await createPeer(${JSON.stringify({ dataDir, maxPauseMs })});
      peer.listen("prices", (message) => console.log(message.text()));
      peer.answer("price", () => "3");
      await (await openQueue(peer, "mail")).add("kept");
      console.log("started");`;
    const child = killedAtEnd(spawn(process.execPath, ["--input-type=module", "-e", code]));
    const lines: string[] = [];
    createInterface(child.stdout).on("line", (line) => lines.push(line));
    const prints = (line: string) => until(() => lines.includes(line), `the line ${line}`);
    await prints("started");
    return { dataDir, child, prints };
  }

  test("gets the messages of a script that starts meanwhile", async () => {
    const { dataDir, child, prints } = await startService();
    child.kill("SIGSTOP");
    void sleep(busyMs).then(() => child.kill("SIGCONT"));
    const script = closedAtEnd(await createPeer({ dataDir }));
    const [price] = await Promise.all([
      script.request("price", ""),
      script.publish("prices", "unretained", { retain: false }),
      script.publish("prices", "published"),
      script.enqueue("prices", "enqueued"),
    ]);
    await script.drain();
    expect(price.text()).toBe("3");
    for (const line of ["unretained", "published", "enqueued"]) await prints(line);
  });

  test("gets the messages of two scripts that find only each other", async () => {
    const { dataDir, child, prints } = await startService();
    child.kill("SIGSTOP");
    void sleep(busyMs).then(() => child.kill("SIGCONT"));
    await Promise.all(
      ["one", "two"].map(async (text) => {
        const script = closedAtEnd(await createPeer({ dataDir }));
        await script.publish("prices", text);
        await script.drain();
        await prints(text);
      }),
    );
  });

  test("gets the message of a script that has joined it before", async () => {
    const { dataDir, child, prints } = await startService();
    const script = closedAtEnd(await createPeer({ dataDir }));
    child.kill("SIGSTOP");
    await until(() => script.neighbors().length === 0, "the end of the link");
    void sleep(busyMs).then(() => child.kill("SIGCONT"));
    await script.publish("prices", "changed");
    await script.drain({ timeoutMs: 60_000 });
    await prints("changed");
  });

  test.each(["prices", "unread"])(
    "fails the short drain of a large backlog only if it reads the topic: %s",
    async (topic) => {
      const { dataDir, child } = await startService();
      const script = closedAtEnd(await createPeer({ dataDir }));
      await script.request("price", "");
      child.kill("SIGSTOP");
      await Promise.all(Array.from({ length: 16 }, () => script.publish(topic, new Uint8Array(500_000))));
      const outcome = await script.drain({ timeoutMs: 1_000 }).then(
        () => "resolved",
        ({ message }) => message,
      );
      expect(outcome).toContain(topic === "prices" ? "they may be lost" : "resolved");
    },
  );

  test("that exceeds its maxPauseMs loses its queues, and messages are rejected until it has ended", async () => {
    const { dataDir, child } = await startService(1_000);
    child.kill("SIGSTOP");
    // More connections than the system keeps waiting.
    const list = new ProcessList(dataDir);
    for (let count = 0; count < 600; count++) expect(await list.running()).toHaveLength(1);
    const script = closedAtEnd(await createPeer({ dataDir }));
    script.on("storage", () => {});
    await expect(script.publish("prices", "lost")).rejects.toThrow("are stalled or unreachable");
    expect(await script.publish("prices", "kept", { allowAlone: true })).toMatchObject({ neighbors: 0 });
    expect(await listed(await openQueue(script, "mail"), "waiting")).toEqual(["kept"]);
    child.kill("SIGKILL");
    await once(child, "exit");
    await until(() => list.names().length === 1, "the removal of its entry");
    expect(await script.publish("prices", "alone")).toMatchObject({ neighbors: 0 });
  });
});

test.runIf(process.platform !== "win32")("a suspended tool does not keep the application from publishing", async () => {
  const dataDir = tempFolder();
  const code = `
    import { createPeer } from "hearsay";
    await createPeer(${JSON.stringify({ dataDir, observer: true, maxPauseMs: 1_000 })});
    console.log("started");`;
  const tool = killedAtEnd(spawn(process.execPath, ["--input-type=module", "-e", code]));
  await once(tool.stdout, "data");
  tool.kill("SIGSTOP");
  const application = closedAtEnd(await createPeer({ dataDir }));
  application.on("storage", () => {});
  expect(await application.publish("prices", "changed")).toMatchObject({ neighbors: 0 });
});

test("a process can publish while its predecessor with the same identity still runs", async () => {
  const options = { dataDir: tempFolder(), identity: join(tempFolder(), "identity"), maxPauseMs: 1_000 };
  closedAtEnd(await createPeer(options));
  const successor = closedAtEnd(await createPeer(options));
  expect(await successor.publish("prices", "changed")).toMatchObject({ neighbors: 0 });
});

describe("the holder of another machine", () => {
  /** Its files look like this from here: everything but a socket that accepts connections. */
  async function heldElsewhere() {
    const dataDir = tempFolder();
    const list = new ProcessList(dataDir);
    const peer = closedAtEnd(await createPeer({ dataDir }));
    await (await openQueue(peer, "mail")).add("kept");
    const entry = { ...list.entries()[0]!, machine: "another" };
    await peer.drain();
    startHeartbeat(list.folder, entry.name);
    writeEntry(list.folder, entry);
    passLock(dataDir, readLock(dataDir), entry.name);
    return { dataDir, name: entry.name };
  }

  test("keeps this machine out while it runs", async () => {
    const { dataDir, name } = await heldElsewhere();
    // The last one may still be pending when the folder is deleted.
    const heartbeat = setInterval(() => renewHeartbeat(join(dataDir, "processes"), name).catch(() => {}), 200);
    atEnd(() => clearInterval(heartbeat));
    const before = readdirSync(dataDir, { recursive: true });
    await expect(createPeer({ dataDir })).rejects.toMatchObject({
      code: "storage",
      message: expect.stringContaining("on another machine uses it"),
    });
    expect(readdirSync(dataDir, { recursive: true })).toEqual(before);
  });

  test("is replaced after a reboot or a move of the volume", async () => {
    const { dataDir, name } = await heldElsewhere();
    // Kubernetes sets the modes of a volume's files for each pod that mounts it.
    const file = join(dataDir, "processes", heartbeatFileOf(name));
    const mounts = setInterval(() => existsSync(file) && chmodSync(file, 0o660), 200);
    atEnd(() => clearInterval(mounts));
    await expect(createPeer({ dataDir, signal: AbortSignal.timeout(200) })).rejects.toMatchObject({ code: "aborted" });
    const peer = closedAtEnd(await createPeer({ dataDir }));
    expect(await listed(await openQueue(peer, "mail"), "waiting")).toEqual(["kept"]);
  });
});

test.runIf(Machine.obstacle() === undefined)(
  "three containers find each other although each pair shares a different network",
  async () => {
    const containers = [new Machine(), new Machine(), new Machine()];
    for (const [index, container] of containers.entries()) Machine.switch().attach(container, `10.79.${index}.1`);
    for (const [index, container] of containers.entries()) {
      const network = Machine.switch();
      network.attach(container, `10.80.${index}.1`);
      network.attach(containers[(index + 1) % 3]!, `10.80.${index}.2`);
    }
    const app = new Application();
    const members = [];
    for (const container of containers) {
      members.push(app.start({ container, adds: true, works: true, options: { listen: "0.0.0.0" } }));
      await members.at(-1)!.goesOn("added");
    }
    await members.shift()!.kill();
    for (const member of members) await member.goesOn("added");
    await app.expectAllRun();
    expect(app.troubles().filter((line) => !line.includes("ends with an incomplete write"))).toEqual([]);
  },
);
