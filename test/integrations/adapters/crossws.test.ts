import { createServer, type Server } from "node:http";
import nodeAdapter from "crossws/adapters/node";
import type { SyncMessage } from "crossws/sync";
import WebSocket from "crossws/websocket";
import { expect, test } from "vitest";
import type { Peer } from "../../../src/index.ts";
import { hearsay } from "../../../src/integrations/adapters/crossws.ts";
import { linkedPeers } from "../../support/api/loopback.ts";
import { atEnd, closedAtEnd } from "../../support/cleanup.ts";
import { serve } from "../../support/ports.ts";

/** A server whose clients are all in one chat. */
async function startServer(peer: Peer) {
  const ws = nodeAdapter({
    sync: hearsay({ peer, channel: "chat" }),
    hooks: {
      open(client) {
        client.subscribe("room");
        client.send("welcome");
      },
      message(client, message) {
        client.publish("room", message.text());
      },
    },
  });
  const http: Server = createServer();
  http.on("upgrade", ws.handleUpgrade);
  const port = await serve(http);
  closedAtEnd(ws);
  return { ws, url: `ws://127.0.0.1:${port}/` };
}

/** A client, and the messages that it has received. */
async function visit({ url }: { readonly url: string }) {
  const socket = new WebSocket(url);
  socket.binaryType = "arraybuffer";
  const heard: unknown[] = [];
  socket.addEventListener("message", ({ data: content }) => {
    heard.push(typeof content === "string" ? content : [...new Uint8Array(content)]);
  });
  await expect.poll(() => heard).toEqual(["welcome"]);
  heard.length = 0;
  return { socket, heard };
}

test("a client's messages reach all other clients of all servers, once and in order", async () => {
  const peers = await linkedPeers(3);
  // Two servers can share a peer.
  const servers = await Promise.all([...peers, peers[0]!].map(startServer));
  const clients = await Promise.all(servers.map(visit));
  const texts = Array.from({ length: 100 }, (_, i) => `text ${i}`);
  for (const text of texts) clients[0]!.socket.send(text);
  for (const { heard } of clients.slice(1)) await expect.poll(() => heard.length).toBe(100);
  servers[1]!.ws.publish("room", "end");
  for (const [i, { heard }] of clients.entries()) {
    await expect.poll(() => heard.at(-1)).toBe("end");
    expect(heard).toEqual([...(i === 0 ? [] : texts), "end"]);
  }
});

test("binary, empty and large messages arrive unchanged", async () => {
  const [one, other] = (await linkedPeers(2)) as [Peer, Peer];
  const heard: SyncMessage[] = [];
  const [from, to] = [one, other].map((peer, i) => hearsay({ peer, channel: "chat" })({ id: `${i}` }));
  await to!.subscribe((message) => heard.push(message));
  atEnd(() => to!.close?.());
  const told: SyncMessage[] = [
    { namespace: "/a", topic: "t", data: new Uint8Array([0, 1, 254, 255]) },
    { namespace: "", topic: "t", data: "" },
    { namespace: "", topic: "t", data: "\0b".repeat(600_000) },
  ];
  for (const message of told) await from!.publish(message);
  await expect.poll(() => heard.length).toBe(3);
  expect([...(heard[0]!.data as Uint8Array)]).toEqual([0, 1, 254, 255]);
  expect(heard[1]).toEqual(told[1]);
  expect(heard[2]!.data === told[2]!.data).toBe(true);
});

test("a closed server receives no more messages, and its peer stays open", async () => {
  const [peer] = (await linkedPeers(1)) as [Peer];
  const heard: SyncMessage[] = [];
  const one = hearsay({ peer, channel: "chat" })({ id: "one" });
  const other = hearsay({ peer, channel: "chat" })({ id: "other" });
  await one.close?.();
  await one.subscribe((message) => heard.push(message));
  await one.close?.();
  await other.publish({ namespace: "", topic: "t", data: "late" });
  const { value } = await peer.subscribe("chat").next();
  expect(value?.text()).toContain("late");
  expect(heard).toEqual([]);
});
