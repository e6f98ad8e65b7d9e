import { describe, expect, test } from "vitest";
import type { MessagePath, PeerRef, StreamEvent } from "../../src/operate/http/schemas.ts";
import { deliveredOf, Messages, messagesMax, numberedHopsOf } from "../../web/dashboard/messages.ts";

const someone = (name: string): PeerRef => ({ id: null, name, address: "127.0.0.1:1" });
const published = (id: string, publishedAt: number): StreamEvent => ({
  type: "message",
  at: publishedAt,
  observer: someone("p1"),
  id,
  origin: someone("p1"),
  topic: "demo",
  publishedAt,
  bytes: 2,
  preview: "hi",
  expected: 2,
});
const hop = (message: string, from: string, to: string, at: number): StreamEvent => {
  return { type: "hop", at, message, origin: "p1", from, to, round: 1, isLast: false };
};

describe("the latest messages", () => {
  test("early hops wait for their message, and each peer except the origin counts once", () => {
    const messages = new Messages();
    messages.onEvent(hop("m", "p1", "p2", 12));
    messages.onEvent(published("m", 10));
    messages.onEvent(hop("m", "p3", "p2", 13));
    messages.onEvent(hop("m", "p2", "p3", 14));
    const [message] = messages.latest;
    expect(message).toMatchObject({ preview: "hi", expected: 2, publishedAt: 10 });
    expect(message!.hops.map(({ from, peer }) => [from, peer])).toEqual([
      ["p1", "p2"],
      [null, "p1"],
      ["p2", "p3"],
    ]);
    expect(deliveredOf(message!)).toBe(2);
  });

  test("the endpoint's response is merged with events that arrived meanwhile", () => {
    const messages = new Messages();
    messages.onEvent(published("m", 10));
    messages.onEvent(hop("m", "p1", "p3", 15));
    const path: MessagePath = {
      id: "m",
      origin: "p1",
      topic: "demo",
      preview: "hi",
      publishedAt: 10,
      expected: 2,
      delivered: 1,
      hops: [
        { peer: "p1", from: null, round: 0, at: 10 },
        { peer: "p2", from: "p1", round: 1, at: 12 },
      ],
    };
    messages.answer([path]);
    expect(messages.latest[0]!.hops.map(({ peer }) => peer).sort()).toEqual(["p1", "p2", "p3"]);
  });

  test("are limited in number, and listed newest first", () => {
    const messages = new Messages();
    for (let i = 0; i < messagesMax + 7; i++) messages.onEvent(published(`m${i}`, i));
    expect(messages.latest.length).toBe(messagesMax);
    expect(messages.latest[0]!.id).toBe(`m${messagesMax + 6}`);
  });
});

test("hops are numbered along the path, whatever their rounds say", () => {
  const messages = new Messages();
  const senders = { p1: null, p3: "p2", p2: "p1", p4: null, p5: "p6", p6: "p5" };
  const hops = Object.entries(senders).map(([peer, from]) => ({ peer, from, round: 1, at: 0 }));
  messages.answer([{ id: "m", origin: "p1", topic: "", preview: "", publishedAt: 0, expected: 5, delivered: 5, hops }]);
  const numbers = numberedHopsOf(messages.latest[0]!).map(({ number }) => number);
  expect(numbers).toEqual([2, 1, undefined, undefined, undefined]);
});

test.each(["orders/new", "orders/*"])("while %s is followed, other topics displace none of its messages", (wanted) => {
  const messages = new Messages();
  messages.onEvent(published("before", 0));
  messages.follow(wanted);
  messages.onEvent({ ...published("order", 1), topic: "orders/new" } as StreamEvent);
  for (let at = 2; at < 3 * messagesMax; at++) {
    messages.onEvent(published(`other ${at}`, at));
    messages.onEvent(hop(`other ${at}`, "p1", "p2", at));
  }
  messages.onEvent(hop("order", "p1", "p2", 2));
  expect(messages.latest.map((message) => [message.id, deliveredOf(message)])).toEqual([["order", 1]]);
});
