/** What opening a store does when the directory's files can't be used. */
import { expect, test } from "vitest";
import { MemoryVolume } from "../../../src/durable/storage/memory-volume.ts";
import { deployment } from "./support.ts";

test("the volume of another network is refused, although the other machines have a majority", async () => {
  const { peers, start, open, until, network, disk } = await deployment();
  await until((await open(peers[0]!)).set("color", "red"));
  const foreign = await new MemoryVolume({ path: "d", files: disk("d").volume.replicaFiles }).open();
  foreign.setLabel(JSON.stringify({ id: "old", network: "staging", skewMs: 0 }));
  foreign.write();
  foreign.close();
  const stray = start("d");
  await network.advance(1_000);
  await expect(open(stray)).rejects.toMatchObject({ code: "storage", message: expect.stringContaining("adoptFrom") });
});

test("a store opens on a full disk, and its calls wait for space", async () => {
  const { peers, start, open, until, network, disk } = await deployment({ dataDir: "a", peers: 1 });
  await until((await open(peers[0]!)).set("color", "red"));
  network.crash(peers[0]!);
  disk("a").volume.isFull = true;
  const reading = (await open(start("a"))).get("color");
  await network.advance(1_000);
  disk("a").volume.isFull = false;
  expect(await until(reading)).toMatchObject({ value: "red" });
});
