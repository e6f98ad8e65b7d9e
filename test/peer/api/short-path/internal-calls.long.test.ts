/** Internal calls between the processes of a data directory, in virtual time. */
import { describe, expect, test, vi } from "vitest";
import { openQueue } from "../../../../src/durable/queue/index.ts";
import { encodeFrame, FrameReader, frameMaxBytes, noBytes } from "../../../../src/peer/api/short-path/frames.ts";
import { createTestNetwork } from "../../../../src/sim/test-network.ts";
import { DirectoryWorld } from "../../../durable/queue/support/directory-world.ts";
import { hooksOf } from "../../../durable/queue/support/world.ts";
import { closedAtEnd } from "../../../support/cleanup.ts";

const topic = "\u0001hearsay/test";
const ticketTopic = "\u0001hearsay/short-path/ticket";

/** Only a call from the peer's connection has its caller's epoch. */
const pathOf = (call) => ("epoch" in call ? "peer" : "short");

/** Answers with as many bytes as the request asks for. @returns the path of each call that has run */
function serve(
  peer,
  respond = (call) => Buffer.alloc(call.payload.readUInt32BE(), 7) as Uint8Array | Promise<Uint8Array>,
) {
  const paths: string[] = [];
  hooksOf(peer).answer(topic, (call) => {
    paths.push(pathOf(call));
    return respond(call);
  });
  return paths;
}

function ask(from, to, { requestBytes = 4, answerBytes = 1, timeoutMs = 30_000 } = {}) {
  const payload = Buffer.alloc(requestBytes);
  payload.writeUInt32BE(answerBytes);
  return hooksOf(from).ask(to.id, topic, payload, timeoutMs);
}

/** A holder and another process, with an open channel. */
async function pair() {
  const world = new DirectoryWorld();
  const holder = await world.start();
  await holder.open();
  const other = await world.start();
  await world.until((await other.open()).add("a"));
  await world.advance(3_000);
  await world.until((await other.open()).status());
  await world.advance(100);
  return { world, holder, other };
}

describe("the choice of the path", () => {
  test("calls to the holder and from it take the short path", async () => {
    const { world, holder, other } = await pair();
    const paths = [serve(holder.peer), serve(other.peer)];
    expect(await world.until(ask(other.peer, holder.peer, { answerBytes: 2 }))).toEqual(Buffer.from([7, 7]));
    expect(await world.until(ask(holder.peer, other.peer, { answerBytes: 0 }))).toEqual(Buffer.alloc(0));
    expect(paths).toEqual([["short"], ["short"]]);
  });

  test("calls to another machine, and between two that are not the holder, take the peer's connection", async () => {
    const world = new DirectoryWorld(2);
    const [holder, remote] = [await world.start(0), await world.start(1)];
    await Promise.all([holder.open(), remote.open()]);
    const [one, other] = [await world.start(0), await world.start(0)];
    const paths = [serve(remote.peer), serve(other.peer)];
    for (let round = 0; round < 2; round++) {
      await world.until(Promise.all([ask(one.peer, remote.peer), ask(one.peer, other.peer)]));
      await world.advance(3_000);
    }
    expect(paths.flat()).toEqual(["peer", "peer", "peer", "peer"]);
  });

  test("a request above the frame limit takes the peer's connection", async () => {
    const { world, holder, other } = await pair();
    const paths = serve(holder.peer);
    for (const requestBytes of [frameMaxBytes - 100, frameMaxBytes])
      expect(await world.until(ask(other.peer, holder.peer, { requestBytes }))).toHaveLength(1);
    expect(paths).toEqual(["short", "peer"]);
  });

  test.each([frameMaxBytes, 1_048_576])(
    "an answer of %d bytes arrives, and its call runs once",
    async (answerBytes) => {
      const { world, holder, other } = await pair();
      const paths = serve(holder.peer);
      const answer = await world.until(ask(other.peer, holder.peer, { answerBytes }));
      expect([answer?.equals(Buffer.alloc(answerBytes, 7)), paths]).toEqual([true, ["short"]]);
    },
  );

  test("a frozen holder gets only what its socket can take on the short path, and later answers all calls", async () => {
    const { world, holder, other } = await pair();
    const paths = serve(holder.peer);
    const thaw = world.disturb(holder, "freeze");
    await world.advance(1);
    const calls = Array.from({ length: 40 }, () => ask(other.peer, holder.peer, { requestBytes: 50_000 }));
    await world.advance(2_000);
    thaw();
    expect((await world.until(Promise.all(calls))).map((answer) => answer?.length)).toEqual(Array(40).fill(1));
    // The kernel buffers 208 KiB, and the sender stops once one more frame's worth is waiting.
    expect([paths.length, paths.filter((path) => path === "short").length]).toEqual([40, 6]);
  });

  test("the answers to a frozen caller arrive, although its socket is full", async () => {
    const { world, holder, other } = await pair();
    serve(holder.peer);
    const calls = Array.from({ length: 40 }, () => ask(other.peer, holder.peer, { answerBytes: 50_000 }));
    const thaw = world.disturb(other, "freeze");
    await world.advance(2_000);
    thaw();
    expect((await world.until(Promise.all(calls))).map((answer) => answer?.length)).toEqual(Array(40).fill(50_000));
  });

  test("a channel outlasts the deletion of the directory", async () => {
    const { world, holder, other } = await pair();
    const paths = serve(holder.peer);
    world.disturb(holder, "delete");
    for (let round = 0; round < 3; round++) {
      await world.until(ask(other.peer, holder.peer));
      await world.advance(3_000);
    }
    expect(paths).toEqual(["short", "short", "short"]);
  });

  test("after its socket has closed, a call has no answer, and later ones find a path", async () => {
    const { world, holder, other } = await pair();
    const paths = serve(holder.peer);
    const lost = ask(other.peer, holder.peer);
    world.disturb(holder, "reset-pipes");
    expect(await world.until(lost)).toBeUndefined();
    for (let round = 0; round < 3; round++) {
      expect(await world.until(ask(other.peer, holder.peer))).toHaveLength(1);
      await world.advance(3_000);
    }
    expect([paths[0], paths.at(-1)]).toEqual(["peer", "short"]);
  });

  test("a partition of the test network stops the short path too", async () => {
    const network = closedAtEnd(await createTestNetwork({ peers: 2, dataDir: "data" }));
    await network.until(openQueue(network.peers[0]!, "mail"));
    const [holder, other] = network.peers.toSorted((one) => (isHolder(one) ? -1 : 1));
    const paths = serve(holder);
    await network.until(ask(other, holder));
    await network.advance(1_000);
    network.partition([holder!]);
    const call = ask(other, holder);
    await network.advance(500);
    expect(paths).toHaveLength(1);
    network.heal();
    await network.until(call);
    expect(paths.at(-1)).toBe("short");
  });
});

function isHolder(peer) {
  const directory = hooksOf(peer).dataDirectory!;
  return directory.readLock().holder === directory.self;
}

describe("every call ends", () => {
  const never = () => new Promise<Uint8Array>(() => {});

  test.each([
    ["throws", () => JSON.parse("")],
    ["rejects", async () => JSON.parse("")],
  ])("at once if its responder %s", async (_name, respond) => {
    const { world, holder, other } = await pair();
    const paths = serve(holder.peer, respond);
    const calledAt = world.now;
    expect(await world.until(ask(other.peer, holder.peer))).toBeUndefined();
    expect([paths, world.now - calledAt < 20]).toEqual([["short"], true]);
  });

  test("at once if it has no responder", async () => {
    const { world, holder, other } = await pair();
    const calledAt = world.now;
    expect(await world.until(ask(other.peer, holder.peer))).toBeUndefined();
    expect(world.now - calledAt).toBeLessThan(20);
  });

  test("at its timeout, and never before", async () => {
    const { world, holder, other } = await pair();
    serve(holder.peer, never);
    void ask(other.peer, holder.peer);
    await world.advance(240);
    const calledAt = world.now;
    expect(await world.until(ask(other.peer, holder.peer, { timeoutMs: 1_000 }))).toBeUndefined();
    expect(world.now - calledAt).toBeGreaterThanOrEqual(1_000);
    expect(world.now - calledAt).toBeLessThan(1_600);
  });

  test("when its receiver is killed", async () => {
    const { world, holder, other } = await pair();
    serve(holder.peer, never);
    const call = ask(other.peer, holder.peer);
    await world.advance(100);
    holder.kill();
    const killedAt = world.now;
    expect(await world.until(call)).toBeUndefined();
    expect(world.now - killedAt).toBeLessThan(20);
  });

  test("when its frozen receiver is declared dead", async () => {
    const { world, holder, other } = await pair();
    world.disturb(holder, "freeze");
    await world.advance(1);
    expect(await world.until(ask(other.peer, holder.peer, { timeoutMs: 600_000 }))).toBeUndefined();
    expect(hooksOf(other.peer).peer(holder.peer.id)?.status).toBe("dead");
  });

  test("when its own peer closes", async () => {
    const { world, holder, other } = await pair();
    serve(holder.peer, never);
    const call = ask(other.peer, holder.peer);
    await world.until(other.peer.close());
    expect(await call).toBeUndefined();
  });
});

describe("a process that closes", () => {
  test.each([1, 500_000])("first sends an answer of %d bytes that it is working on", async (answerBytes) => {
    const { world, holder, other } = await pair();
    const { schedule } = hooksOf(other.peer);
    serve(other.peer, () => new Promise((resolve) => schedule.after(300, () => resolve(Buffer.alloc(answerBytes)))));
    const call = ask(holder.peer, other.peer);
    await world.advance(10);
    await world.until(other.peer.close());
    expect(await world.until(call)).toHaveLength(answerBytes);
  });

  test("leaves its answer for a caller that is busy", async () => {
    const answerBytes = 50_000;
    const { world, holder, other } = await pair();
    serve(holder.peer);
    const call = ask(other.peer, holder.peer, { answerBytes });
    const thaw = world.disturb(other, "freeze");
    await world.advance(10);
    await world.until(holder.peer.close());
    thaw();
    expect(await world.until(call)).toHaveLength(answerBytes);
  });

  test("runs no new call, but still takes the answers to its own", async () => {
    const { world, holder, other } = await pair();
    const paths = serve(other.peer);
    serve(holder.peer);
    const answers = [];
    hooksOf(other.peer).onClose(async () => {
      answers.push(await ask(other.peer, holder.peer, { answerBytes: 100_000 }));
    });
    const closing = other.peer.close();
    expect(await world.until(ask(holder.peer, other.peer))).toBeUndefined();
    await world.until(closing);
    expect([paths, answers[0]?.length]).toEqual([[], 100_000]);
  });
});

describe("the holder admits", () => {
  const frame = (kind, text = "") =>
    encodeFrame({ kind, call: 1, text, payload: kind === "request" ? Buffer.alloc(4) : noBytes })!;
  const request = frame("request", topic);

  /** Writes to the holder's socket. @returns the kinds of the frames that come back, and `closed` */
  async function converse({ world, holder, other }, ...frames: Buffer[]) {
    const seen: string[] = [];
    const reader = new FrameReader(({ kind }) => seen.push(kind));
    hooksOf(other.peer).dataDirectory!.openPipe(hooksOf(holder.peer).dataDirectory!.self, (pipe) => {
      pipe.write(Buffer.concat(frames));
      return { onBytes: (bytes) => reader.read(bytes), onClose: () => seen.push("closed") };
    });
    await world.advance(100);
    return seen;
  }

  const ticketOf = async ({ world, holder, other }) =>
    String(await world.until(hooksOf(other.peer).ask(holder.peer.id, ticketTopic, noBytes, 1_000)));

  test("a connection with a ticket, once", async () => {
    const both = await pair();
    const paths = serve(both.holder.peer);
    const hello = frame("hello", await ticketOf(both));
    expect(await converse(both, hello, request)).toEqual(["welcome", "answer"]);
    expect(await converse(both, hello, request)).toEqual(["closed"]);
    expect(paths).toEqual(["short"]);
  });

  test.each([
    ["no hello", [request]],
    ["an empty ticket", [frame("hello"), request]],
    ["a wrong ticket", [frame("hello", "guess"), request]],
    ["a welcome", [frame("welcome"), request]],
    ["a malformed frame", [Buffer.alloc(11), request]],
  ])("no connection that begins with %s", async (_name, frames) => {
    const both = await pair();
    const paths = serve(both.holder.peer);
    await ticketOf(both);
    expect([await converse(both, ...frames), paths]).toEqual([["closed"], []]);
  });

  test.each([
    ["for one more read", 0, ["short", "peer"]],
    ["not at all after a check of the directory", 3_000, ["peer", "peer"]],
  ])("a process to which it has no connection %s", async (_name, afterMs, expected) => {
    const { world, holder, other } = await pair();
    const paths = serve(holder.peer);
    const core = hooksOf(holder.peer).schedule.runner.call((own) => own);
    vi.spyOn(core, "isLinkedTo").mockReturnValue(false);
    await world.advance(afterMs);
    for (const _ of expected) await world.until(ask(other.peer, holder.peer));
    expect(paths).toEqual(expected);
  });

  test("no frame after a malformed one", async () => {
    const both = await pair();
    serve(both.holder.peer);
    const hello = frame("hello", await ticketOf(both));
    expect(await converse(both, hello, Buffer.alloc(11, 255), request)).toEqual(["welcome", "closed"]);
  });
});
