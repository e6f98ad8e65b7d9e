import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { setImmediate as nextTurn } from "node:timers/promises";
import * as tls from "node:tls";
import { describe, expect, onTestFinished, test } from "vitest";
import { onBytes } from "../../../../src/peer/net/connections/direct-reads.ts";
import { canReadToEnd } from "../../../../src/peer/net/connections/read-to-end.ts";
import { RefillReads } from "../../../../src/peer/net/pacing/refill-reads.ts";

/** A pre-shared key needs no certificate. */
const psk = Buffer.alloc(32, 1);

/** Both ends of a connection. */
async function connected(isEncrypted: boolean): Promise<[Socket, Socket]> {
  const server = isEncrypted ? tls.createServer({ pskCallback: () => psk }) : createServer();
  await once(server.listen(0, "127.0.0.1"), "listening");
  const to = { host: "127.0.0.1", port: server.address().port };
  const keys = { pskCallback: () => ({ psk, identity: "test" }), checkServerIdentity: () => undefined };
  const reader = isEncrypted ? tls.connect({ ...to, ...keys }) : connect(to);
  const [writer] = await once(server, isEncrypted ? "secureConnection" : "connection");
  onTestFinished(() => void [server.close(), reader.destroy(), writer.destroy()]);
  return [writer, reader];
}

describe.runIf(canReadToEnd).each([false, true])("encrypted: %s", (isEncrypted) => {
  /** The sender refills the buffer right after the first read. @returns what is read in the same turn, and in all */
  async function read(lastStallMs: number, isPaused = false) {
    const [writer, reader] = await connected(isEncrypted);
    const refills = new RefillReads({ lastStallMs });
    let text = "";
    const inFirstTurn = new Promise((resolve) => {
      onBytes(reader, (bytes) => {
        text += bytes;
        if (text !== "first") return;
        // The read that has emptied the socket is still under way, so Node.js does not read this before its next turn.
        writer.write(" second");
        if (isPaused) reader.pause();
        refills.bulkRead(reader);
        resolve(nextTurn().then(() => text));
      });
    });
    await nextTurn();
    await nextTurn();
    writer.write("first");
    const early = await inFirstTurn;
    writer.end(" third");
    await once(reader.resume(), "end");
    return [early, text];
  }

  test("after a stall, what the sender refills is read in the same turn, and in order", async () => {
    expect(await read(100_000)).toEqual(["first second", "first second third"]);
  });

  test("a process that has not stalled reads once per turn", async () => {
    expect(await read(0)).toEqual(["first", "first second third"]);
  });

  test("a paused socket is not read", async () => {
    expect(await read(100_000, true)).toEqual(["first", "first second third"]);
  });
});
