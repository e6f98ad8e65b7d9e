import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { createPeer } from "../../../src/runtime/create-peer.ts";
import { tempFolder } from "../../support/cleanup.ts";
import { until } from "../../support/patience.ts";

const folder = tempFolder();

async function peerWith(file: string) {
  const peer = await createPeer({ listen: { host: "127.0.0.1" } });
  const told: string[] = [];
  peer.on("storage", ({ message }) => told.push(message));
  const config = peer.latest("config", { file });
  await config.ready();
  return { peer, told, config };
}

test("a map with a file survives a restart, and the file is never partly written", async () => {
  const file = join(folder, "whole");
  const first = await peerWith(file);
  for (let i = 0; i < 2_000; i++) first.config.set(`key ${i}`, `value ${i}`);
  first.config.delete("key 3");
  await first.peer.close();
  const second = await peerWith(file);
  expect(second.config.entries()).toHaveLength(1_999);
  expect(second.config.get("key 1999")!.text()).toBe("value 1999");
  // A change reaches the file soon, even without a close.
  second.config.set("key 4", "new");
  await until(() => readFileSync(file).includes("new"), "it is written");
  await second.peer.close();
  expect([first.told, second.told, readdirSync(folder)]).toEqual([[], [], ["whole"]]);
});

test.each([
  ["torn", (bytes: Buffer) => bytes.subarray(0, bytes.length - 5)],
  ["cut between two of its parts", (bytes: Buffer) => bytes.subarray(0, 4 + 4 + 1 + bytes.readUInt32BE(4))],
  ["empty", () => Buffer.alloc(0)],
  ["something else", () => Buffer.from("[Desktop Entry]\n".repeat(1_000))],
])("a file that is %s is set aside, and reported", async (what, damage) => {
  const file = join(folder, what);
  const { peer, config } = await peerWith(file);
  for (let i = 0; i < 2_000; i++) config.set(`key ${i}`, `value ${i}`);
  await peer.close();
  const damaged = damage(readFileSync(file));
  writeFileSync(file, damaged);
  const again = await peerWith(file);
  await until(() => again.told.length > 0, "it is told");
  expect(again.told).toEqual([
    `${file} is damaged, or not a snapshot: it was renamed to ${file}.damaged, and not used`,
  ]);
  expect(again.config.entries()).toEqual([]);
  expect(readFileSync(`${file}.damaged`).equals(damaged)).toBe(true);
  await again.peer.close();
});

test("a folder that is missing is reported once, and the map works without it until the peer closes", async () => {
  const { peer, told, config } = await peerWith(join(folder, "missing", "file"));
  config.set("color", "red");
  await until(() => told.length > 0, "it is told");
  config.set("color", "blue");
  expect(config.get("color")!.text()).toBe("blue");
  await peer.close();
  await expect
    .poll(() => told)
    .toEqual([expect.stringMatching(/^cannot write .*missing/), expect.stringMatching(/"config" are lost/)]);
});
