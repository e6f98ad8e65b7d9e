import { describe, expect, test } from "vitest";
import { EventRing } from "../../../src/operate/http/event-ring.ts";
import { type StreamEvent, streamEventSchema, streamEventTypes } from "../../../src/operate/http/schemas.ts";
import { eventsUntil, json, networkScene, peerScene } from "./endpoints.ts";

const has =
  (...types: string[]) =>
  (events: readonly { readonly type: string }[]) =>
    types.every((type) => events.some((event) => event.type === type));

describe("the stream of events", () => {
  test("of a peer has a hello and message previews, and matches the API description", async () => {
    const { first, second, ...rest } = await peerScene();
    const stream = await rest.get("/api/v1/events");
    expect(stream.headers.get("content-type")).toBe("text/event-stream");
    expect(stream.headers.get("cache-control")).toBe("no-store, no-transform");
    await second.peer.publish("news", "ü".repeat(500));
    await second.peer.close();
    const events = await eventsUntil(stream, has("hello", "message", "unlink", "leave"));
    for (const { type, body } of events) {
      expect(streamEventSchema.parse(body)).toEqual(body);
      expect(body.type).toBe(type);
    }
    expect(events[0]).toMatchObject({ type: "hello", body: { kind: "peer", isResumed: false } });
    const { body } = events.find(({ type }) => type === "message")!;
    expect(body).toMatchObject({
      topic: "news",
      bytes: 1_000,
      preview: `${"ü".repeat(100)}…`,
      origin: { id: second.peer.id },
    });
    expect(events.find(({ type }) => type === "leave")!.body.peer.id).toBe(second.peer.id);
    expect(first.peer.id).toBe(body.observer.id);
  });

  test("resumes where an earlier connection ended, and reports when it can't", async () => {
    const { first, second, ...rest } = await peerScene();
    const say = (text: string) => second.peer.publish("news", text);
    const opened = await rest.get("/api/v1/events?types=message");
    await say("one");
    const [, one] = await eventsUntil(opened, (events) => events.length === 2);
    const arrivals = first.peer.subscribe("news");
    await say("two");
    await say("three");
    for await (const message of arrivals) if (message.text() === "three") break;
    const headers = { "Last-Event-ID": one!.id! };
    const again = await eventsUntil(
      await rest.get("/api/v1/events?types=message", { headers }),
      (all) => all.length === 3,
    );
    expect(again.map(({ type, body }) => body.preview ?? type)).toEqual(["hello", "two", "three"]);
    expect(again[0]!.body.isResumed).toBe(true);
    const foreign = { "Last-Event-ID": "other-7" };
    const lost = await eventsUntil(await rest.get("/api/v1/events", { headers: foreign }), (all) => all.length === 2);
    expect(lost.map(({ body }) => [body.type, body.isResumed ?? body.count])).toEqual([
      ["hello", false],
      ["dropped", null],
    ]);
    expect(first.peer.counters().delivered).toBe(3);
  });

  test("resumes after the hello if the listener had received no other event", async () => {
    const { first, second, get } = await peerScene();
    const [hello] = await eventsUntil(await get("/api/v1/events?types=leave"), has("hello"));
    await Promise.all([first.peer.once("leave"), second.peer.close()]);
    const headers = { "Last-Event-ID": hello!.id! };
    const again = await eventsUntil(await get("/api/v1/events?types=leave", { headers }), has("leave"));
    expect(again[0]).toMatchObject({ type: "hello", id: hello!.id, body: { isResumed: true } });
  });

  test("of a network reports hops and actions, and each death once", async () => {
    const network = await networkScene(5);
    const stream = await network.get("/api/v1/events");
    await network.post("/api/v1/publish", { text: "hop", peer: "p1" });
    await network.post("/api/v1/links/cut", { a: "p1", b: "p2" });
    await network.post("/api/v1/heal");
    await network.post("/api/v1/peers", {});
    await network.post("/api/v1/peers/p3/kill");
    const events = await eventsUntil(stream, (all) => {
      const hops = all.filter(({ type }) => type === "hop");
      return has("dead", "killed", "mourned", "cut", "healed", "started", "joined")(all) && hops.length >= 4;
    });
    for (const { body } of events) expect(streamEventSchema.parse(body)).toEqual(body);
    const hops = events.filter(({ type }) => type === "hop").map(({ body }) => body);
    expect(hops.filter(({ isLast }) => isLast)).toHaveLength(1);
    const inTime = hops.filter(({ to }) => to !== "p6");
    expect(new Set(inTime.map(({ to }) => to))).toEqual(new Set(["p2", "p3", "p4", "p5"]));
    expect(inTime.every(({ round, from }) => (round === 1) === (from === "p1"))).toBe(true);
    const deaths = events.filter(({ type, body }) => type === "dead" && body.peer.name === "p3");
    expect(deaths).toHaveLength(1);
  });

  test("replays earlier events, except messages, to a late listener", async () => {
    const { second, ...rest } = await peerScene();
    const id = second.peer.id;
    await second.peer.publish("news", "nobody listens to the stream yet");
    await second.peer.close();
    await expect.poll(async () => (await json(await rest.get("/api/v1/directory?status=left"))).matching).toBe(1);
    const later = await rest.get("/api/v1/events?past=1000");
    const events = await eventsUntil(later, has("leave"));
    expect(events[0]!.type).toBe("hello");
    expect(events.find(({ type }) => type === "leave")!.body.peer.id).toBe(id);
    expect(events.some(({ type }) => type === "message")).toBe(false);
    for (const { body } of events) expect(streamEventSchema.parse(body)).toEqual(body);
    const last = await eventsUntil(await rest.get("/api/v1/events?past=1&types=link,leave"), has("leave"));
    expect(last.map(({ type }) => type)).toEqual(["hello", "leave"]);
  });

  test("refuses listeners over its limit, and accepts new ones when others disconnect", async () => {
    const rest = await peerScene({ stream: { clientsMax: 2 } });
    const opened = await Promise.all([rest.get("/api/v1/events"), rest.get("/api/v1/events")]);
    const refused = await rest.get("/api/v1/events");
    expect(refused.status).toBe(503);
    expect(refused.headers.get("retry-after")).toBe("10");
    await opened[0]!.body!.cancel();
    await expect.poll(async () => (await rest.get("/api/v1/events")).status).toBe(200);
  });
});

test("the event ring buffer evicts the oldest events by count and by size", () => {
  const event = (text: string): StreamEvent => ({
    type: "notice",
    at: 1,
    observer: { id: null, name: null, address: "a" },
    code: "c",
    text,
  });
  const ring = new EventRing({ entriesMax: 4, bytesMax: 2_000 });
  for (let i = 1; i <= 6; i++) ring.push(event(String(i)));
  expect([ring.first, ring.last, ring.at(2), ring.at(3)?.seq]).toEqual([3, 6, undefined, 3]);
  expect(ring.seqOf(ring.idOf(5))).toBe(5);
  expect(ring.seqOf(ring.idOf(7))).toBeUndefined();
  expect(ring.seqOf("x-1")).toBeUndefined();
  ring.push(event("x".repeat(1_850)));
  expect([ring.first, ring.last]).toEqual([7, 7]);
  expect(ring.bytes).toBeLessThan(2_000);
  ring.push(event("y".repeat(5_000)));
  expect([ring.first, ring.last]).toEqual([8, 8]);
});

test("every event type has a unique name", () => {
  expect(new Set(streamEventTypes).size).toBe(streamEventTypes.length);
});
