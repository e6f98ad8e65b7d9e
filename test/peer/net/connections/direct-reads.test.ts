import { once } from "node:events";
import { connect, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { onBytes } from "../../../../src/peer/net/connections/direct-reads.ts";

test("bytes keep their order across pauses, and the end follows them", async () => {
  const sent = Buffer.from(Uint32Array.from({ length: 1_000_000 }, (_, i) => i).buffer);
  const server = createServer((socket) => socket.end(sent)).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const socket = connect(server.address().port, "127.0.0.1");
  const chunks = [];
  let takenInPause = 0;
  onBytes(socket, (bytes) => {
    if (socket.isPaused()) takenInPause++;
    if (chunks.push(bytes) % 3 > 0) return;
    socket.pause();
    setImmediate(() => socket.resume());
  });
  await once(socket, "end");
  expect(Buffer.concat(chunks).equals(sent)).toBe(true);
  expect(takenInPause).toBe(0);
});
