/** Only `open` touches a queue's file until it has been read, and nothing does after `close`. */
import { existsSync, realpathSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { DiskFile } from "../../../../src/durable/queue/file/disk-file.ts";
import { Journal } from "../../../../src/durable/queue/file/journal.ts";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { Store } from "../../../../src/durable/queue/model/store.ts";
import { tempFolder } from "../../../support/cleanup.ts";
import { addPeerOn, queueWorld, scheduleOf, sleep, TestDisk } from "../support/world.ts";

async function journalOnDisk(progressed = () => {}) {
  const { network } = await queueWorld();
  const file = new DiskFile(join(realpathSync(tempFolder()), "mail"), () => true);
  const warnings: string[] = [];
  const journal = new Journal(file, {
    name: "mail",
    network: "test",
    adoptFrom: undefined,
    jobMaxBytes: 1_000,
    store: new Store(),
    schedule: scheduleOf(network.peers[0]),
    progressed,
    report: (_code, message) => warnings.push(message),
    absorb() {},
  });
  return { network, file, journal, warnings };
}

test.each(["flush", "compact", "checkLock", "checkFile", "repair", "rewrite"])(
  "%s does nothing before a journal has taken its file, or after it has closed it",
  async (method) => {
    const { network, file, journal, warnings } = await journalOnDisk();
    const opening = journal.open();
    await Promise.all([journal[method](), opening]);
    await journal.close();
    await network.advance(200);
    await journal[method]();
    await network.advance(2_000);
    expect([warnings, journal.error, existsSync(`${file.path}.lock`)]).toEqual([[], undefined, false]);
  },
);

test("close waits for each write that has begun, however soon that follows the one before", async () => {
  for (let microtasks = 0; microtasks < 8; microtasks++) {
    let writes = 0;
    const write = () => {
      journal.append({ type: "clock", skewMs: ++writes });
      journal.flush();
    };
    const { journal, warnings } = await journalOnDisk(async () => {
      for (let count = 0; count < microtasks; count++) await undefined;
      if (writes < 4) write();
    });
    await journal.open();
    write();
    await journal.close();
    expect([warnings, journal.isWriting]).toEqual([[], false]);
  }
});

test("a step of the clock while a replica waits for its file does not overwrite the jobs", async () => {
  const { network, replica, start, add, counts, events } = await queueWorld();
  const disk = new TestDisk();
  const first = await replica({ disk, copies: 1 });
  await add(["a", "b"]);
  await network.until(first.peer.close());

  const peer = addPeerOn(network, { mail: disk });
  let stepMs = 0;
  Object.assign(scheduleOf(peer).runner, { monotonicMs: () => network.now - stepMs });
  disk.beforeCall = (call) => call === "open" && sleep(peer, 2_000);
  const opening = openQueue(peer, "mail", { copies: 1 });
  await network.advance(500);
  stepMs = 100;
  // A change of the members makes the replica read its clock.
  (await start()).queue.work(() => {})();
  await network.until(opening);
  expect([(await counts()).waiting, events]).toEqual([2, []]);
});
