/** Messages have a preview in the event stream, and can be read whole. */
import { expect, test } from "vitest";
import { previewOf } from "../../../src/operate/http/message-preview.ts";
import { RecentMessages } from "../../../src/operate/http/recent-messages.ts";
import { eventsUntil, json, networkScene, peerScene } from "./endpoints.ts";

test.each(["a", "€", "😀"])("a preview of %s ends with an ellipsis only if the message is longer", (character) => {
  const previews = [100, 101, 5_000].map((count) => previewOf(Buffer.from(character.repeat(count))));
  const start = character.repeat(100);
  expect(previews).toEqual([start, `${start}…`, `${start}…`]);
});

test.each([
  ["a peer", () => peerScene()],
  ["a network", () => networkScene(2)],
])("%s serves the whole of a text and of a binary message", async (_kind, start) => {
  const { get, post } = await start();
  const stream = await get("/api/v1/events?types=message");
  const text = "€".repeat(2_000);
  await post("/api/v1/publish", { topic: "news", text });
  await post("/api/v1/publish", { topic: "news", base64: "/wA=" });
  const events = (await eventsUntil(stream, (all) => all.length === 3)).slice(1);
  expect(events.map(({ body }) => body.bytes)).toEqual([6_000, 2]);
  const read = async (id: string) => json(await get(`/api/v1/message?id=${encodeURIComponent(id)}`));
  expect(await Promise.all([...events.map(({ body }) => read(body.id)), read("unknown")])).toMatchObject([
    { topic: "news", bytes: 6_000, text, base64: null },
    { bytes: 2, text: null, base64: "/wA=" },
    { error: { code: "no-message" } },
  ]);
});

test.each([
  ["one busy topic", () => "busy", true],
  ["a topic for each message", (at: number) => `room/${at}`, false],
])("with %s, the kept messages stay within their limit, and the newest stay", (_name, topicOf, isQuietKept) => {
  const recent = new RecentMessages(100_000);
  const payload = new Uint8Array(4_000);
  recent.add("quiet", { topic: "quiet", payload });
  const ids = Array.from({ length: 500 }, (_, at) => `${at}`);
  for (const [at, id] of ids.entries()) recent.add(id, { topic: topicOf(at), payload });
  const kept = ids.filter((id) => recent.get(id) !== undefined);
  expect(kept.length * payload.length).toBeLessThanOrEqual(100_000);
  expect(kept).toEqual(ids.slice(-Math.max(10, kept.length)));
  expect(recent.get("quiet") !== undefined).toBe(isQuietKept);
});
