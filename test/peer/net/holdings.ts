/** Counts what the peers and seeds of this process hold. Unlike the size of the heap, that is the same on every host. */
import type { Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { Connection } from "../../../src/peer/net/connections/connection.ts";
import { ConnectionTable } from "../../../src/peer/net/driver/connection-table.ts";
import { NativeReader } from "../../../src/protocol/wire/native.ts";
import { atEnd } from "../../support/cleanup.ts";
import { collectGarbage } from "../../support/memory.ts";
import { until } from "../../support/patience.ts";

/** Watches from its creation until the test ends. It uses no spies, because they keep their arguments in memory. */
export class Holdings {
  /** A socket's listeners refer to its connection, and that to the socket. So both are freed together, with their buffers. */
  readonly #sockets: WeakRef<Socket>[] = [];
  readonly #decoded: WeakRef<object>[] = [];

  constructor() {
    const [sockets, decoded] = [this.#sockets, this.#decoded];
    const { add } = ConnectionTable.prototype;
    const { push } = NativeReader.prototype;
    ConnectionTable.prototype.add = function (connection: Connection) {
      sockets.push(new WeakRef(Reflect.get(connection, "socket")));
      add.call(this, connection);
    };
    NativeReader.prototype.push = function (bytes: Uint8Array) {
      const reading = push.call(this, bytes);
      for (const message of reading.messages) {
        if (message.type === "repair") decoded.push(new WeakRef(message.batch));
        if (message.type === "news") decoded.push(...message.records.map(({ tags }) => new WeakRef(tags)));
      }
      return reading;
    };
    atEnd(() => {
      ConnectionTable.prototype.add = add;
      NativeReader.prototype.push = push;
    });
  }

  /** The bytes that wait in all connections for the other side to read. */
  get unsentBytes(): number {
    return this.#sockets.reduce((sum, socket) => sum + (socket.deref()?.writableLength ?? 0), 0);
  }

  /** Waits until no closed connection is in memory. */
  freesClosedConnections(): Promise<void> {
    return untilFreed(
      this.#sockets.filter((socket) => socket.deref()?.destroyed !== false),
      0,
      "closed connections",
    );
  }

  /** Waits until at most `keptMax` of the received repairs and peer records are in memory. */
  freesReceived(keptMax: number): Promise<void> {
    return untilFreed(this.#decoded, keptMax, "repairs and records");
  }
}

async function untilFreed(references: readonly WeakRef<object>[], keptMax: number, what: string): Promise<void> {
  if (references.length <= keptMax)
    throw new Error(`only ${references.length} ${what} were seen, which proves nothing`);
  const kept = (): number => references.filter((one) => one.deref() !== undefined).length;
  await until(
    async () => {
      // A `WeakRef` keeps its target until the current task ends, and the peers need time to run between collections.
      await sleep(100);
      collectGarbage();
      return kept() <= keptMax;
    },
    () => `${kept()} of ${references.length} ${what} are still in memory`,
  );
}
