/** A queue file in a test network, where real I/O would make no progress. */
import type { VirtualLogs } from "../../api/runner.js";
import type { QueueStorage } from "../types.js";

/** The file at a path of the test network. Each write is durable at once. */
export function memoryFile(logs: VirtualLogs, path: string): QueueStorage {
  const log = logs.get(path) ?? { chunks: [], isOpen: false };
  logs.set(path, log);
  return {
    path,
    async open() {
      if (log.isOpen) throw new Error("it is already in use; give each replica of each queue its own file");
      log.isOpen = true;
      return Buffer.concat(log.chunks);
    },
    async append(bytes) {
      log.chunks.push(bytes);
    },
    async replace(chunks) {
      const draft: Uint8Array[] = [];
      for await (const chunk of chunks) draft.push(chunk);
      log.chunks = draft;
    },
    async setAside() {
      logs.set(`${path}.damaged`, { chunks: log.chunks, isOpen: false });
      return `${path}.damaged`;
    },
    async close() {
      log.isOpen = false;
    },
  };
}
