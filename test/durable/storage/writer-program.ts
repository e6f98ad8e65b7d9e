/** Writes to the directory in its argument until it is fenced, and prints each index that is confirmed. */
import { writeSync } from "node:fs";
import { FencedError } from "../../../src/durable/storage/damage.ts";
import { DiskVolume } from "../../../src/durable/storage/disk-volume.ts";
import { write } from "./writer.ts";

const storage = await new DiskVolume(process.argv[2]!).open();
try {
  await write(storage, Number.POSITIVE_INFINITY, (index) => writeSync(1, `${index}\n`));
} catch (error) {
  if (!(error instanceof FencedError)) throw error;
}
storage.close();
