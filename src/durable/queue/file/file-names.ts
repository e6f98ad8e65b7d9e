/** The name of a queue's file in a directory. */
import { createHash } from "node:crypto";
import { queueOfStore, storeOfQueue } from "../model/store-name.ts";

const queueSuffix = ".queue";
/** Release 1.2 takes the records of keys for damage, and opens no file with this suffix. */
const storeSuffix = ".keys";
/** A file name has at most 255 bytes, including suffixes such as `.queue.damaged.2`. */
const stemMax = 200;

/** Percent-encodes a name, so that it stays inside the directory and is unique where file names ignore case. */
export function fileNameOf(queue: string): string {
  const store = storeOfQueue(queue);
  const suffix = store === undefined ? queueSuffix : storeSuffix;
  const escaped = (store ?? queue).replace(/[^a-z0-9_-]+/g, (text) =>
    Buffer.from(text).toString("hex").replace(/../g, "%$&"),
  );
  if (escaped.length <= stemMax) return escaped + suffix;
  const hash = createHash("sha256").update(queue).digest("hex");
  return `${escaped.slice(0, stemMax - hash.length - 1)}.${hash}${suffix}`;
}

/** The file name that `hearsay/bullmq` of release 0.6 used for a queue. */
export function olderFileNameOf(queue: string): string {
  if (storeOfQueue(queue) !== undefined) return fileNameOf(queue);
  return encodeURIComponent(queue).replaceAll("*", "%2A") + queueSuffix;
}

/**
 * The queue that a file name stands for. Undefined if the name is not that of a queue's file.
 *
 * @param readName - reads the queue's name from the file, because a long one is cut off in the file name
 */
export function queueOfFile(file: string, readName: () => string | undefined): string | undefined {
  const suffix = [queueSuffix, storeSuffix].find((one) => file.endsWith(one));
  if (suffix === undefined) return undefined;
  const isFileOf = (queue = ""): boolean => file === fileNameOf(queue) || file === olderFileNameOf(queue);
  const stem = file.slice(0, -suffix.length);
  const name = decoded(stem);
  const whole = suffix === storeSuffix && name ? queueOfStore(name) : name;
  const queue = stem.length === stemMax && /\.[0-9a-f]{64}$/.test(stem) ? readName() : whole;
  return isFileOf(queue) ? queue : undefined;
}

function decoded(stem: string): string | undefined {
  try {
    return decodeURIComponent(stem);
  } catch {
    return undefined;
  }
}
