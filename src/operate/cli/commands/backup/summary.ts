/** What `hearsay backup` and `hearsay restore` say about a backup. */
import type { BackupHead } from "../../../../durable/engine/rescue/backup-file.ts";
import { isStore, storeOfQueue } from "../../../../durable/queue/internal.ts";
import { counted } from "../../../../peer/observe/format.ts";

/** The result of `--json`, and the same in words. */
export function summaryOf({ network, savedAt, point }: BackupHead): { fields: object; text: string } {
  const queues = point.names.filter((name) => !isStore(name));
  const stores = point.names.flatMap((name) => storeOfQueue(name) ?? []);
  const text = `${counted(queues.length, "queue")} and ${counted(stores.length, "store")}`;
  return { fields: { network, savedAt, queues, stores }, text };
}

/** How far the database has been copied. */
export function progressText(verb: string, bytes: number, { point }: BackupHead): string {
  return `${verb} ${Math.floor(bytes / 2 ** 20)} of ${Math.ceil(point.bytes / 2 ** 20)} MiB`;
}
