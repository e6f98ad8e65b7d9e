/** A peer that lacks today's capabilities is refused, and both sides learn what to do. */

import { existsSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { processName } from "../../../../src/peer/api/data-directory.ts";
import type { StorageEvent } from "../../../../src/peer/api/events/storage-event.ts";
import { entryFileOf } from "../../../../src/peer/storage/data-directory/entries.ts";
import { layoutOf } from "../../../../src/peer/storage/data-directory/layout.ts";
import { Listing } from "../../../../src/peer/storage/data-directory/listing.ts";
import { ProcessList } from "../../../../src/peer/storage/data-directory/processes.ts";
import { helloOf } from "../../../../src/protocol/core/links/hello.ts";
import { joinAddress } from "../../../../src/protocol/core/model/address.ts";
import type { Contact } from "../../../../src/protocol/core/model/identity.ts";
import { peerCapabilities, release3Bit } from "../../../../src/protocol/core/model/message.ts";
import { encodeNative, nativePreamble } from "../../../../src/protocol/wire/native.ts";
import { environment } from "../../../../src/runtime/environment.ts";
import { plain, startTestPeer } from "../../../support/api/loopback.ts";
import { tempFolder } from "../../../support/cleanup.ts";
import { until } from "../../../support/patience.ts";
import { serve } from "../../../support/ports.ts";
import { Enemy, strangeId } from "../enemy.ts";

const step = "stop every process that is older than 2.0";
/** The capabilities of release 1.2. */
const outdatedBits = peerCapabilities & ~release3Bit;

test.each([outdatedBits, 0])("a peer with the capabilities %i is told to stop, and never joins", async (bits) => {
  const peer = await startTestPeer(plain);
  const old = await Enemy.dial(peer.address);
  old.sayHello({ capabilities: bits }).say({ type: "neighbor-request", priority: "high" });
  await expect.poll(() => old.isClosed).toBe(true);
  expect(old.heard).toMatchObject([{ type: "hello", network: expect.stringContaining(step) }]);
  expect(peer.peers().map(({ id }) => id)).toEqual([peer.id]);
});

/** Answers each connection with an outdated hello. */
async function outdatedPeer(): Promise<Contact> {
  const { network } = environment;
  const server = createServer((socket) => {
    socket.on("error", () => {}).resume();
    socket.write(nativePreamble());
    socket.write(encodeNative(helloOf({ contact, epoch: 1, network, capabilities: outdatedBits })));
  });
  const contact: Contact = { id: strangeId(), address: joinAddress("127.0.0.1", await serve(server))! };
  return contact;
}

/** Starts the first peer of a data directory, and collects its `storage` events. */
async function directoryPeer() {
  const dataDir = tempFolder();
  const peer = await startTestPeer({ ...plain, dataDir });
  const events: StorageEvent[] = [];
  peer.on("storage", (event) => events.push(event));
  const list = new ProcessList(dataDir);
  return { list, entry: list.entries()[0]!, events };
}

test("a peer whose contact is outdated fails to start, instead of splitting the network", async () => {
  const { address } = await outdatedPeer();
  await expect(startTestPeer({ ...plain, peers: [address] })).rejects.toMatchObject({
    code: "wrong-network",
    message: expect.stringContaining(step),
  });
});

test("an outdated process that enters a data directory is reported with the step", async () => {
  const { list, entry, events } = await directoryPeer();
  const contact = await outdatedPeer();
  const name = processName({ id: contact.id, epoch: 1 });
  const listing = new Listing(list, name, { isHolder: () => false, onAsk() {} }, () => {});
  await listing.listen();
  onTestFinished(() => listing.withdraw());
  listing.update({ ...entry, ...contact, name });
  await until(() => events.length > 0);
  expect(events).toMatchObject([{ code: "process-unreachable", message: expect.stringContaining(step) }]);
});

test("an entry that another process takes for stale is written again, and only a lost file of data is reported", async () => {
  const { list, entry, events } = await directoryPeer();
  const file = join(list.folder, entryFileOf(entry.name));
  rmSync(file);
  await until(() => existsSync(file));
  expect(events).toEqual([]);
  for (const path of [layoutOf(list.directory).manifest, file]) rmSync(path);
  await until(() => events.length > 0);
  expect(events).toMatchObject([{ code: "directory-deleted" }]);
});
