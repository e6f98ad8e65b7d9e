import { buildSchema, parse, subscribe } from "graphql";
import { withFilter } from "graphql-subscriptions";
import { beforeEach, describe, expect, test, vi } from "vitest";
import type { Peer } from "../../../src/index.ts";
import { HearsayPubSub } from "../../../src/integrations/adapters/graphql.ts";
import { startTestPeer } from "../../support/api/loopback.ts";

let first: Peer;
let second: Peer;
let here: HearsayPubSub;
let there: HearsayPubSub;
beforeEach(async () => {
  first = await startTestPeer({ listen: { host: "127.0.0.1" } });
  second = await startTestPeer({ peers: [first.address] });
  here = new HearsayPubSub(first);
  there = new HearsayPubSub(second);
});

describe("a pubsub", () => {
  test("delivers events with any payload to the subscribers of all servers", async () => {
    const subscribers = [here, there].map((pubsub) => ({ pubsub, heard: vi.fn() }));
    for (const { pubsub, heard } of subscribers) expect(await pubsub.subscribe("posts", heard)).toBeTypeOf("number");
    const payloads = ["text", { comment: "ünï", at: [1, null] }, 0, undefined];
    await here.publish("other", 1);
    for (const payload of payloads) await here.publish("posts", payload);
    const expected = payloads.map((payload) => [payload ?? null]);
    for (const { heard } of subscribers) await expect.poll(() => heard.mock.calls).toEqual(expected);
  });

  test.each([1, 2])("has called its own subscribers when an event is published, with %i servers", async (servers) => {
    if (servers === 1) await second.close();
    for (let i = 0; i < 20; i++) {
      const heard = vi.fn();
      const id = await here.subscribe("posts", heard);
      await here.publish("posts", i);
      here.unsubscribe(id);
      expect(heard).toHaveBeenCalledExactlyOnceWith(i);
    }
  });

  test("ends one subscription without affecting others of the same trigger", async () => {
    const [ended, heard] = [vi.fn(), vi.fn()];
    const id = await here.subscribe("posts", ended);
    await here.subscribe("posts", heard);
    here.unsubscribe(id);
    await there.publish("posts", 1);
    await expect.poll(() => heard.mock.calls).toEqual([[1]]);
    expect(ended).not.toHaveBeenCalled();
    expect(() => here.unsubscribe(id)).toThrow(`There is no subscription of id "${id}"`);
  });

  test("treats * as a wildcard only if configured to, because clients may choose trigger names", async () => {
    const [literal, pattern] = [vi.fn(), vi.fn()];
    await here.subscribe("posts.*", literal);
    await here.subscribe("posts.*.added", pattern, { pattern: true });
    await here.subscribe("posts.[1]?*", literal, { pattern: true });
    for (const trigger of ["posts.1.added", "posts.1.removed", "news.1.added", "posts.*"]) {
      await there.publish(trigger, trigger);
    }
    await expect.poll(() => literal.mock.calls).toEqual([["posts.*"]]);
    expect(pattern.mock.calls).toEqual([["posts.1.added"]]);
  });

  test("uses the configured serialization and trigger names", async () => {
    const heard = vi.fn();
    const at = new Date();
    const reviver = (key: string, value: unknown) => (key === "at" ? new Date(value as string) : value);
    await new HearsayPubSub(first, { reviver }).subscribe("posts", heard);
    const serializer = (payload: unknown) => `${payload}!`;
    const deserializer = (text: string) => text.toUpperCase();
    const triggerTransform = (name: string, { id }: { id?: unknown }) => `${name}.${id}`;
    const loud = new HearsayPubSub(first, { serializer, deserializer, triggerTransform });
    await loud.subscribe("posts", heard, { id: 7 });
    await there.publish("posts", { at });
    // Events of different publishers are not ordered.
    await expect.poll(() => heard.mock.calls).toEqual([[{ at }]]);
    await loud.publish("posts.7", "hello");
    await expect.poll(() => heard.mock.calls).toEqual([[{ at }], ["HELLO!"]]);
    expect(() => new HearsayPubSub(first, { reviver, deserializer })).toThrow(TypeError);
  });

  test("preserves binary data as a payload, inside JSON, and from a serializer", async () => {
    const [heard, decoded] = [vi.fn(), vi.fn()];
    const bytes = Buffer.of(1, 0, 255, 0xc3);
    await here.subscribe("posts", heard);
    const payloads = [bytes, Buffer.from("7"), { file: [bytes] }, Buffer.alloc(0)];
    for (const payload of payloads) await there.publish("posts", payload);
    await expect.poll(() => heard.mock.calls.flat()).toEqual(payloads);
    const serializer = (payload: unknown) => Uint8Array.from(payload as number[]);
    const binary = new HearsayPubSub(first, { serializer, deserializer: (content: Buffer) => [...content] });
    await binary.subscribe("numbers", decoded);
    await binary.publish("numbers", [0, 255, 128]);
    await expect.poll(() => decoded.mock.calls).toEqual([[[0, 255, 128]]]);
  });

  test("delivers a payload that is not JSON unchanged", async () => {
    const heard = vi.fn();
    await here.subscribe("posts", heard);
    await second.publish("graphql/posts", "{");
    await expect.poll(() => heard.mock.calls).toEqual([["{"]]);
  });

  test("receives nothing after close, and leaves its peer open", async () => {
    const heard = vi.fn();
    const id = await here.subscribe("posts", heard);
    await here.close();
    await here.publish("posts", 1);
    expect(heard).not.toHaveBeenCalled();
    here.unsubscribe(id);
  });
});

describe("its iterator", () => {
  test("yields events of several triggers until it returns", async () => {
    const events = here.asyncIterableIterator(["a", "b*"], { pattern: true });
    expect(events[Symbol.asyncIterator]()).toBe(events);
    const next = events.next();
    for (const trigger of ["a", "c", "b"]) await here.publish(trigger, trigger);
    expect(await next).toEqual({ value: "a", done: false });
    expect(await events.next()).toEqual({ value: "b", done: false });
    const last = events.next();
    await events.return();
    await here.publish("a", "late");
    expect(await last).toEqual({ value: undefined, done: true });
  });

  test("serves a GraphQL subscription with a filter, and replays missed events", async () => {
    const missed = new HearsayPubSub(second, { history: "retained" });
    const posted = withFilter(
      () => missed.asyncIterableIterator("POSTED"),
      (event, args) => event?.posted.id > args?.after,
    );
    const schema = buildSchema(`
      type Post { id: Int }
      type Query { posts: Int }
      type Subscription { posted(after: Int): Post }`);
    Object.assign(schema.getSubscriptionType()!.getFields().posted!, { subscribe: posted });
    for (const id of [1, 2, 3]) await here.publish("POSTED", { posted: { id } });
    const result = await subscribe({ schema, document: parse("subscription { posted(after: 1) { id } }") });
    if (!(Symbol.asyncIterator in result)) throw new Error(JSON.stringify(result));
    const idOf = async () => (await result.next()).value?.data?.posted;
    expect([await idOf(), await idOf()]).toEqual([{ id: 2 }, { id: 3 }]);
    await here.publish("POSTED", { posted: { id: 4 } });
    expect(await idOf()).toEqual({ id: 4 });
    await result.return?.();
  });
});
