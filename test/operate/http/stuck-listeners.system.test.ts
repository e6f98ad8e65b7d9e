import { createServer, type ServerResponse } from "node:http";
import { connect } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, test, vi } from "vitest";
import { EventStream, type StreamLimits, streamLimits } from "../../../src/operate/http/event-stream.ts";
import type { StreamEvent } from "../../../src/operate/http/schemas.ts";
import { atEnd, closedAtEnd } from "../../support/cleanup.ts";
import { serve } from "../../support/ports.ts";
import { eventsUntil, peerScene } from "./endpoints.ts";

/** A stream that tells what the test wants, over a real server. */
async function streaming(limits: Partial<StreamLimits>) {
  let tell: (event: StreamEvent) => void = () => {};
  const told = {
    kind: "peer" as const,
    listen(listener: typeof tell) {
      tell = listener;
      return () => {
        tell = () => {};
      };
    },
  };
  const events = closedAtEnd(new EventStream(told, {}, { ...streamLimits, ...limits }));
  const server = createServer((_request, response) =>
    events.open(response, { types: undefined, lastEventId: undefined, past: 0 }),
  );
  const port = await serve(server);
  const observer = { id: null, name: null, address: "a" };
  const say = (text: string) => tell({ type: "notice", at: 1, observer, code: "c", text });
  return { events, url: `http://127.0.0.1:${port}/`, say };
}

/** A listener that asks, and after the first answer reads nothing. */
function deaf(url: string) {
  const { port, pathname } = new URL(url);
  const socket = connect(Number(port), "127.0.0.1");
  atEnd(() => socket.destroy());
  let text = "";
  let isClosed = false;
  socket.on("data", (bytes) => {
    text += bytes.toString();
  });
  socket.on("close", () => {
    isClosed = true;
  });
  socket.on("error", () => {});
  const connected = new Promise<void>((resolve) => {
    socket.once("data", () => {
      socket.pause();
      resolve();
    });
  });
  socket.write(`GET ${pathname}api/v1/events HTTP/1.1\r\nHost: 127.0.0.1:${port}\r\n\r\n`);
  return { socket, connected, text: () => text, isClosed: () => isClosed };
}

describe("a listener that does not read", () => {
  test("loses events, gets their count, and receives all other events once and in order", async () => {
    const { events, url, say } = await streaming({ entriesMax: 100 });
    const listener = deaf(url);
    await listener.connected;
    let said = 0;
    // More than the kernel takes for it; in portions, as things happen.
    for (; said < 20_000; said++) {
      say(`${said} ${"x".repeat(1_000)}`);
      if (said % 500 === 0) await sleep(1);
    }
    listener.socket.resume();
    await expect.poll(() => listener.text().includes(`"text":"${said - 1} `)).toBe(true);
    const bodies = [...listener.text().matchAll(/^data: (.*)$/gm)].map(([, body]) => JSON.parse(body!) as StreamEvent);
    let next = 0;
    let dropped = 0;
    for (const event of bodies) {
      if (event.type === "dropped") {
        next += event.count!;
        dropped += event.count!;
      } else if (event.type === "notice") expect(Number(event.text.split(" ")[0])).toBe(next++);
    }
    expect(next).toBe(said);
    expect(dropped).toBeGreaterThan(1_000);
    expect(events.dropped).toBe(dropped);
  });

  test("is disconnected after a timeout, unlike a listener that had no events to read", async () => {
    const { events, url, say } = await streaming({ stuckMs: 500, pingMs: 60_000 });
    const stuck = deaf(url);
    await stuck.connected;
    // Until the kernel takes no more for it: it is not stuck before.
    await expect
      .poll(() => {
        for (let i = 0; i < 20; i++) say("x".repeat(50_000));
        return events.size;
      })
      .toBe(0);
    const idle = deaf(url);
    await idle.connected;
    await sleep(700);
    expect([events.size, idle.isClosed()]).toEqual([1, false]);
  });
});

test("200 stuck listeners delay no message, and nothing more is written or queued for them", async () => {
  const { first, second, endpoint, get } = await peerScene({ stream: { stuckMs: 3_600_000 } });
  const opened = vi.spyOn(EventStream.prototype, "open");
  atEnd(() => opened.mockRestore());
  const listeners = Array.from({ length: 200 }, () => deaf(endpoint.url));
  await Promise.all(listeners.map(({ connected }) => connected));
  const responses = opened.mock.calls.map(([response]) => response as ServerResponse);
  // As if the kernel took no more. To fill its buffers would need a gigabyte.
  for (const { socket } of responses) socket!.cork();
  let published = 0;
  /** Returns when a listener that reads has the last message. The stream serves that one after all others. */
  const gossip = async (count: number) => {
    const reading = await get("/api/v1/events?types=message");
    for (let i = 0; i < count; i++, published++) await second.peer.publish("t".repeat(250), "x".repeat(100));
    await eventsUntil(reading, (events) => events.filter(({ type }) => type === "message").length === count);
  };
  await gossip(300);
  expect(responses.filter(({ writableNeedDrain }) => writableNeedDrain)).toHaveLength(200);
  const queued = responses.map(({ writableLength }) => writableLength);
  const writes = responses.map((response) => vi.spyOn(response, "write"));
  await gossip(300);
  expect(first.peer.counters().delivered).toBe(published);
  expect(writes.filter(({ mock }) => mock.calls.length > 0)).toHaveLength(0);
  expect(responses.map(({ writableLength }) => writableLength)).toEqual(queued);
  expect(listeners.filter(({ isClosed }) => isClosed())).toEqual([]);
});
