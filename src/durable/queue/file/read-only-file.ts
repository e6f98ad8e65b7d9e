/** A queue file that is only looked at. */
import { damagedCopiesOf, siblingsOf, targetOf } from "../../../peer/storage/whole-file.ts";
import { DiskBytes } from "./disk-bytes.ts";
import { wholeOf } from "./file-bytes.ts";
import type { OwnStorage } from "./locked-storage.ts";
import type { StoredFile } from "./queue-folder.ts";

/** Takes no lock, and discards all writes. */
export function readOnlyFile(path: string): StoredFile & OwnStorage {
  let copies: string[] = [];
  return {
    path,
    isReadOnly: true,
    open: () => DiskBytes.open(path).then(wholeOf),
    async openInPieces() {
      const target = targetOf(path);
      copies = damagedCopiesOf(target, await siblingsOf(target));
      return await DiskBytes.open(path);
    },
    damagedCopies: () => copies,
    async append() {},
    async replace() {},
    setAside: async () => path,
    async close() {},
    deleteOnClose() {},
  };
}
