/**
 * Tells whether the bytes of a socket have reached the other side's kernel.
 *
 * A finished write has only reached this side's kernel, which discards it if the other side sends anything after this
 * process has ended. Node.js has no call for the size of that send queue, but Linux lists it in /proc/net/tcp: the
 * column `tx_queue` counts the bytes that TCP has not had acknowledged.
 */
import { fstatSync } from "node:fs";
import type { Socket } from "node:net";
import { readSystemFile } from "../platform/machine.ts";
import { canReadToEnd } from "./read-to-end.ts";

/** The kernel walks all sockets of the machine to list them, so a caller that polls may spend only a tenth on that. */
const pauseFactor = 9;
const pauseMinMs = 20;
const established = "01";

type Internals = { readonly _handle?: { readonly fd?: number } };

/** Whether a table in the format of /proc/net/tcp shows this socket as connected, and with an empty send queue. */
function isSendQueueEmpty(table: string, inode: string): boolean {
  return table.split("\n").some((line) => {
    if (!line.includes(` ${inode} `)) return false;
    const columns = line.trim().split(/\s+/);
    return columns[9] === inode && columns[3] === established && /^0+:/.test(columns[4]!);
  });
}

/** The send queues of this process's sockets. */
export class KernelQueues {
  #nextReadAt = 0;

  /**
   * False if that is unknown: on other systems and runtimes, where /proc is hidden, and shortly after a call that has
   * returned false.
   */
  hasArrived(socket: Socket): boolean {
    const fd = (socket as Internals)._handle?.fd ?? -1;
    const begunAt = performance.now();
    if (!canReadToEnd || fd < 0 || socket.writableLength > 0 || begunAt < this.#nextReadAt) return false;
    const table = readSystemFile(`/proc/self/net/${socket.remoteFamily === "IPv6" ? "tcp6" : "tcp"}`);
    if (table !== "" && isSendQueueEmpty(table, String(fstatSync(fd, { bigint: true }).ino))) return true;
    const endedAt = performance.now();
    this.#nextReadAt = endedAt + Math.max(pauseMinMs, pauseFactor * (endedAt - begunAt));
    return false;
  }
}
