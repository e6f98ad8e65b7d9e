/**
 * Refuses the options with which release 1.2 kept jobs outside a data directory. The error for an unknown option would
 * suggest deleting it, and the queue would then start empty. So these errors say how to take the files along.
 */
import { createHash } from "node:crypto";
import { join } from "node:path";
import { HearsayError } from "../../../peer/api/errors.ts";
import { realPathOf } from "../../../peer/storage/real-path.ts";
import { checkName } from "../options.ts";

/**
 * @param options - those of `openQueue`
 * @param directory - the peer's data directory
 * @throws HearsayError `bad-option` if they name a file; `bad-topic`
 */
export function refuseFile(queue: string, options: unknown, directory: string | undefined): void {
  const file: unknown = Reflect.get(Object(options), "file");
  if (!file) return;
  checkName(queue);
  const source = typeof file === "string" ? file : "its content";
  const name = fileNameOf(queue);
  const step =
    directory === undefined
      ? `move ${source} into a data directory of this machine as ${name}, name that directory in HEARSAY_DATA_DIR or in the dataDir of createPeer`
      : `move ${source} to ${join(directory, name)}`;
  throw new HearsayError(
    "bad-option",
    `openQueue no longer has the option file. To keep the jobs of ${JSON.stringify(queue)}, stop all its replicas, ${step}, and remove the option. Do the same for the other replicas, and start them all`,
  );
}

/**
 * @param options - those of `createBackendFactory`
 * @param directory - the peer's data directory
 * @throws HearsayError `bad-option` if they name a folder
 */
export function refuseFolder(options: unknown, directory: string | undefined): void {
  const folder: unknown = Reflect.get(Object(options), "dataDir");
  if (typeof folder !== "string" || folder === "") return;
  const step =
    directory === undefined
      ? `pass dataDir: ${JSON.stringify(folder)} to createPeer instead, or set HEARSAY_DATA_DIR to it. The folder keeps its jobs`
      : folder === directory || realPathOf(folder) === directory
        ? "remove it. The peer already has that directory, which keeps its jobs"
        : `stop the queues' replicas, move the .queue files from ${folder} into the peer's data directory ${directory}, remove the option, and start them all`;
  throw new HearsayError("bad-option", `createBackendFactory no longer has the option dataDir: ${step}`);
}

/** The name under which a data directory finds a queue's file, and converts it. A long name is cut to 200 characters. */
function fileNameOf(queue: string): string {
  const escaped = queue.replace(/[^a-z0-9_-]+/g, (text) => Buffer.from(text).toString("hex").replace(/../g, "%$&"));
  if (escaped.length <= 200) return `${escaped}.queue`;
  return `${escaped.slice(0, 135)}.${createHash("sha256").update(queue).digest("hex")}.queue`;
}
