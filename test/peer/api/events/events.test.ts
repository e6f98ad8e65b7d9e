import { describe, expect, test } from "vitest";
import type { PeerEvent } from "../../../../src/protocol/core/peer-events.ts";
import { address, id, scene, settled } from "../../../support/api/stand-in-core.ts";

const alone: PeerEvent = { type: "alone", message: "" };
const joined: PeerEvent = { type: "joined", alone: false };
const gap: PeerEvent = { type: "gap", origin: id, epoch: 1, first: 3, last: 5, count: 3 };

describe("events", () => {
  test("events reach the listeners of their type asynchronously and in order", async () => {
    const { peer, tell } = scene();
    const heard: unknown[] = [];
    peer.on("gap", (event) => heard.push(event));
    peer.on("joined", (event) => heard.push(event));
    tell(joined, alone, gap);
    expect(heard).toEqual([]);
    await settled();
    expect(heard).toEqual([joined, gap]);
  });

  test("an event listener may call the peer, because the core's input has finished", async () => {
    const { peer, tell, core } = scene();
    peer.on("joined", () => void peer.publish("news", "I am here"));
    tell(joined);
    await settled();
    expect(core.requests).toHaveLength(1);
  });

  test("the latest 10,000 held events are delivered on release, or when the peer ends", async () => {
    const { peer, tell, services } = scene();
    services.events.hold();
    tell(joined, ...Array.from({ length: 9_999 }, () => alone), gap);
    await settled();
    const heard: PeerEvent[] = [];
    for (const type of ["joined", "alone", "gap"] as const) peer.on(type, (event) => heard.push(event));
    await settled();
    expect(heard).toEqual([]);
    services.events.release();
    await settled();
    expect(heard).toHaveLength(10_000);
    expect(heard.at(-1)).toEqual(gap);
    services.events.hold();
    tell(joined);
    services.end();
    await settled();
    expect(heard.at(-1)).toEqual(joined);
  });

  test("each of the three ways to remove a listener stops its events", async () => {
    const { peer, tell } = scene();
    const heard: string[] = [];
    const control = new AbortController();
    const second = () => heard.push("second");
    const first = peer.on("alone", () => heard.push("first"));
    peer.on("alone", second);
    peer.on("alone", () => heard.push("third"), { signal: control.signal });
    peer.on("alone", () => heard.push("never"), { signal: AbortSignal.abort() });
    tell(alone);
    await settled();
    first();
    peer.off("alone", second);
    control.abort();
    tell(alone);
    await settled();
    expect(heard).toEqual(["first", "second", "third"]);
  });

  test("a listener that is removed during an event is not called for it", async () => {
    const { peer, tell } = scene();
    const heard: string[] = [];
    peer.on("alone", () => {
      heard.push("first");
      off();
    });
    const off = peer.on("alone", () => heard.push("second"));
    tell(alone);
    await settled();
    expect(heard).toEqual(["first"]);
  });

  test("a listener's error becomes an unhandled rejection, and other listeners still run", async () => {
    const { peer, tell } = scene();
    const heard: string[] = [];
    const rejections: unknown[] = [];
    const strangers = process.listeners("unhandledRejection");
    process.removeAllListeners("unhandledRejection");
    process.on("unhandledRejection", (reason) => rejections.push(reason));
    try {
      peer.on("alone", () => {
        throw new Error("mine");
      });
      peer.on("alone", () => heard.push("second"));
      tell(alone, alone);
      await new Promise((resolve) => setImmediate(resolve));
      expect(heard).toEqual(["second", "second"]);
      expect(rejections).toEqual([new Error("mine"), new Error("mine")]);
    } finally {
      process.removeAllListeners("unhandledRejection");
      for (const stranger of strangers) process.on("unhandledRejection", stranger);
    }
  });

  test("once() resolves with the next event", async () => {
    const { peer, tell } = scene();
    const next = peer.once("gap");
    tell(gap, { ...gap, first: 6 } as PeerEvent);
    expect(await next).toEqual(gap);
  });

  test("once() rejects when its signal fires or the peer closes", async () => {
    const { peer, tell } = scene();
    const control = new AbortController();
    const first = peer.once("gap", { signal: control.signal });
    const second = peer.once("gap");
    const third = peer.once("alone");
    control.abort("reason");
    await expect(first).rejects.toMatchObject({ name: "AbortError", cause: "reason" });
    await expect(peer.once("gap", { signal: AbortSignal.abort() })).rejects.toMatchObject({ code: "aborted" });
    tell(alone);
    await peer.close();
    // An event emitted before the close is still delivered.
    expect(await third).toEqual(alone);
    await expect(second).rejects.toMatchObject({ code: "closed" });
    await expect(peer.once("gap")).rejects.toMatchObject({ code: "closed" });
    expect(peer.on("gap", () => {})).toBeTypeOf("function");
  });

  test("event listeners leave nothing attached to a long-lived signal", async () => {
    const { peer, tell } = scene();
    let listening = 0;
    const signal = {
      aborted: false,
      addEventListener: () => listening++,
      removeEventListener: () => listening--,
    } as unknown as AbortSignal;
    const off = peer.on("gap", () => {}, { signal });
    const once = peer.once("gap", { signal });
    const subscription = peer.subscribe("news", { signal });
    const publishing = peer.publish("news", "x", { signal });
    // All four share it: Node.js warns from the eleventh listener on.
    expect(listening).toBe(1);
    off();
    tell(gap, { type: "publish-failed", token: 1, code: "alone", message: "" });
    await once;
    await subscription.return();
    await publishing.catch(() => {});
    expect(listening).toBe(0);
  });

  test("a peer reports its neighbors", () => {
    const { peer, core } = scene();
    core.neighborStates = [{ id, address, dialect: "native", names: [], since: 1, rttMs: 2, isCongested: false }];
    expect(peer.neighbors()).toEqual(core.neighborStates);
    expect(peer.neighbors()).not.toBe(core.neighborStates);
    expect({ id: peer.id, address: peer.address, network: peer.network }).toEqual({ id, address, network: "test" });
  });
});
