import { getEventListeners } from "node:events";
import { describe, expect, test } from "vitest";
import { NewBatch } from "../../../../src/protocol/core/model/batch.ts";
import type { PeerEvent, PublishFailure } from "../../../../src/protocol/core/peer-events.ts";
import { address, id, scene, settled } from "../../../support/api/stand-in-core.ts";

function published(token: number, seq = token): PeerEvent {
  const head = { origin: id, epoch: 1, seq, address, publishedAt: 1_704_067_200_042 };
  return {
    type: "published",
    token,
    batch: new NewBatch(head, [{ topic: "a", payload: new Uint8Array() }]),
    neighbors: 3,
  };
}

describe("publishing", () => {
  test("publish resolves when the core says that a neighbor has the message", async () => {
    const { peer, core, tell } = scene();
    const publishing = peer.publish("news", "hello");
    expect(core.requests).toEqual([
      {
        token: 1,
        publishedAt: 1_704_067_200_000,
        contents: [{ topic: "news", payload: new TextEncoder().encode("hello") }],
        allowAlone: false,
        ack: true,
        retain: true,
        isBorrowed: false,
      },
    ]);
    tell(published(1, 7));
    const result = await publishing;
    expect(result).toMatchObject({ origin: id, epoch: 1, seq: 7, neighbors: 3 });
    expect(result.id).toBe("1704067200.042:10.0.0.1:5000:#7");
  });

  test("publish handles a synchronous acknowledgement from the core", async () => {
    const { peer, core, services } = scene();
    core.answer = ({ token }) => services.sink.notify(published(token));
    expect(await peer.publish("news", "hello", { allowAlone: true })).toMatchObject({ neighbors: 3 });
    expect(core.requests[0]).toMatchObject({ allowAlone: true });
  });

  test("concurrent publishes settle independently, and keep their call order", async () => {
    const { peer, core, tell } = scene();
    const all = [peer.publish("a", "1"), peer.publish("a", "2"), peer.publish("a", "3")];
    expect(core.requests.map(({ contents }) => new TextDecoder().decode(contents[0]!.payload))).toEqual([
      "1",
      "2",
      "3",
    ]);
    tell(published(3), { type: "publish-failed", token: 2, code: "timeout", message: "late" }, published(1));
    expect((await Promise.allSettled(all)).map(({ status }) => status)).toEqual(["fulfilled", "rejected", "fulfilled"]);
    expect((await all[0]!).id).toMatch(/#1$/);
    expect((await all[2]!).id).toMatch(/#3$/);
  });

  test.each<[PublishFailure, string]>([
    ["alone", "alone"],
    ["timeout", "timeout"],
    ["busy", "busy"],
    ["too-large", "too-large"],
    ["left", "closed"],
  ])("a publish that fails with %s rejects with code %s", async (failure, code) => {
    const { peer, tell } = scene();
    const publishing = peer.publish("news", "hello");
    tell({ type: "publish-failed", token: 1, code: failure, message: "because" });
    await expect(publishing).rejects.toMatchObject({ name: "HearsayError", code });
  });

  test("publish rejects invalid input before it reaches the core, and never throws synchronously", async () => {
    const { peer, core } = scene();
    await expect(peer.publish("", "x")).rejects.toMatchObject({ code: "bad-topic" });
    await expect(peer.publish("a", "x".repeat(1_001))).rejects.toMatchObject({ code: "too-large" });
    await expect(peer.publish("a", { x: 1 } as never)).rejects.toMatchObject({ code: "bad-payload" });
    expect(core.requests).toEqual([]);
  });

  test("publish copies the bytes, so that the caller may change them at once", () => {
    const { peer, core } = scene();
    const bytes = new Uint8Array([1, 2, 3]);
    void peer.publish("a", bytes);
    bytes.fill(0);
    expect(core.requests[0]!.contents[0]!.payload).toEqual(new Uint8Array([1, 2, 3]));
  });

  test("an aborted publish stops waiting, and ignores a late acknowledgement", async () => {
    const { peer, tell } = scene();
    const control = new AbortController();
    const publishing = peer.publish("a", "x", { signal: control.signal });
    control.abort("enough");
    await expect(publishing).rejects.toMatchObject({ name: "AbortError", code: "aborted", cause: "enough" });
    tell(published(1));
  });

  test("publish with an aborted signal never reaches the core", async () => {
    const { peer, core } = scene();
    await expect(peer.publish("a", "x", { signal: AbortSignal.abort() })).rejects.toMatchObject({ code: "aborted" });
    expect(core.requests).toEqual([]);
  });

  test("a completed publish stops listening to its signal", async () => {
    const { peer, tell } = scene();
    const control = new AbortController();
    const publishing = peer.publish("a", "x", { signal: control.signal });
    expect(getEventListeners(control.signal, "abort")).toHaveLength(1);
    tell(published(1));
    await publishing;
    expect(getEventListeners(control.signal, "abort")).toEqual([]);
    control.abort();
    await settled();
  });

  test("publish passes on what the driver throws", async () => {
    const { peer, core } = scene();
    core.answer = () => {
      throw new TypeError("broken");
    };
    await expect(peer.publish("a", "x")).rejects.toThrow("broken");
  });

  test("close rejects pending and later publishes as closed", async () => {
    const { peer, life, core } = scene();
    const publishing = peer.publish("a", "x");
    const closing = peer.close();
    await expect(publishing).rejects.toMatchObject({ code: "closed" });
    await expect(peer.publish("a", "y")).rejects.toMatchObject({ code: "closed" });
    await Promise.all([closing, peer.close()]);
    expect({ left: core.hasLeft, closed: life.closed }).toEqual({ left: true, closed: 1 });
    expect(core.requests).toHaveLength(1);
    expect(peer.neighbors()).toEqual([]);
  });
});
