/** After a packet loss, a small frame follows one whose ack is late, so that TCP need not wait for its timeout. */
import { describe, expect, test } from "vitest";
import { ApiWorld } from "../../../support/api/api-world.ts";

const stepMs = 50;
/** A loss that is repaired within this time has needed only the first nudge. */
const secondNudgeMs = 40;

/** Three connected peers that all read `news`. One answers requests. `delays` gets the time that each delivery took. */
async function started() {
  const world = new ApiWorld({ latencyMs: [1, 1], hasFastRetransmit: true, isSettlingByItself: false });
  for (let i = 0; i < 3; i++) world.add();
  const delays: number[] = [];
  for (const peer of world.peers) {
    peer.listen("news", (message) => void delays.push(world.network.now - message.publishedAt), { echo: false });
  }
  const [sender, receiver] = world.peers;
  receiver.answer("time", () => "now");
  await world.run(10_000);
  const calls = {
    publish: () => sender.publish("news", "text"),
    "an unretained publish": () => sender.publish("news", "text", { retain: false }),
    send: () => sender.send(receiver.id, "news", "text"),
    request: () => sender.request("time", ""),
  };
  for (const call of Object.values(calls)) await world.until<unknown>(call());
  await world.run(3_000);
  world.frames.length = delays.length = 0;
  return { world, sender, receiver, calls, delays };
}

type Scene = Awaited<ReturnType<typeof started>>;
type Kind = keyof Scene["calls"];
const kinds: Kind[] = ["publish", "an unretained publish", "send", "request"];

/** Makes a call whose packet to the receiver is lost. @returns the time until its last delivery, or its answer */
async function withLostPacket({ world, receiver, calls, delays }: Scene, kind: Kind): Promise<number> {
  const { network } = world;
  const calledAt = network.now;
  delays.length = 0;
  network.setIncomingLoss(receiver.address, 0.999_999);
  const result = calls[kind]();
  await world.run(1);
  network.setIncomingLoss(receiver.address, 0);
  await world.until<unknown>(result);
  if (kind === "request") delays.push(network.now - calledAt);
  for (let ms = 0; ms < 250; ms++) await world.run(1);
  return Math.max(...delays);
}

/** Makes calls in turn, and lets `during` disturb each. */
async function traffic({ world, calls }: Scene, rounds: number, during = () => world.run(10 * stepMs)): Promise<void> {
  for (let round = 0; round < rounds; round++) {
    for (const call of Object.values(calls)) {
      void call();
      await during();
    }
  }
}

/** The frames that only nudging sends. The acks that it requests would show in a comparison of all frames. */
function nudgesIn({ frames }: ApiWorld): number {
  return frames.filter(({ message }) => message.type === "straight-receipt" && message.wants === "receipt").length;
}

test.each(kinds)("only the first lost packet of %s waits for TCP's timeout", async (kind) => {
  const scene = await started();
  expect(await withLostPacket(scene, kind)).toBeGreaterThanOrEqual(200);
  for (let i = 0; i < 3; i++) expect(await withLostPacket(scene, kind)).toBeLessThan(secondNudgeMs);
});

test("a caller's nudge also recovers the lost answer of a responder that does not nudge", async () => {
  const scene = await started();
  await withLostPacket(scene, "request");
  const { world, sender, calls } = scene;
  const calledAt = world.network.now;
  world.network.setIncomingLoss(sender.address, 0.999_999);
  const answer = calls.request();
  await world.run(2);
  await world.run(2);
  world.network.setIncomingLoss(sender.address, 0);
  await world.until(answer);
  expect(world.network.now - calledAt).toBeGreaterThan(20);
  expect(world.network.now - calledAt).toBeLessThan(secondNudgeMs);
});

test("at 5% loss, 99 of 100 requests and deliveries take under 100 ms", async () => {
  const { world, sender, calls } = await started();
  world.network.setLoss(0.05);
  const [requests, published] = [[] as number[], new Map<unknown, number>()];
  for (let i = 0; i < 5_000; i++) {
    const calledAt = world.network.now;
    await world.until(calls.request());
    requests.push(world.network.now - calledAt);
    await world.run(250);
    void calls.publish();
    await world.run(250);
  }
  const batches = world.frames.filter(({ from, message }) => from === sender.address && message.type === "straight");
  for (const { to, at, message } of batches) {
    if (message.type === "straight") published.set(`${to} ${message.number}`, at - message.batch.publishedAt);
  }
  expect(published.size).toBe(10_000);
  for (const times of [requests, [...published.values()]])
    expect(times.filter((ms) => ms >= 100).length / times.length).toBeLessThan(0.01);
});

describe("without loss, no frame is reported as late, so nudges stay off", () => {
  const blocking = (who: "sender" | "receiver") => (scene: Scene) => {
    const { process } = scene.world.of(scene[who]);
    return traffic(scene, 2, async () => {
      await scene.world.run(11_000);
      process.freeze();
      if (who === "receiver") for (const call of Object.values(scene.calls)) void call();
      await scene.world.run(300);
      process.thaw();
    });
  };
  const scenes = {
    "in a healthy network": (scene: Scene) => traffic(scene, 20),
    "to a receiver that blocks": blocking("receiver"),
    "from a sender that blocks": blocking("sender"),
  };
  test.each(Object.entries(scenes))("%s", async (_name, play) => {
    const scene = await started();
    await play(scene);
    expect(scene.world.frames.length).toBeGreaterThan(100);
    expect(scene.world.count(["late"])).toBe(0);
  });
});

test("a sender ignores the report of a frame that its own block has delayed", async () => {
  const scene = await started();
  const { world, sender, calls } = scene;
  const { process } = world.of(sender);
  // The call reaches the core, but its frame leaves only after the block.
  process.block();
  void calls.send();
  await world.run(300);
  process.unblock();
  await world.run(stepMs);
  expect(world.count(["late"])).toBe(1);
  expect(await withLostPacket(scene, "send")).toBeGreaterThanOrEqual(200);
});

test("a receiver that stays silent gets four nudges for a frame", async () => {
  const scene = await started();
  await withLostPacket(scene, "send");
  scene.world.frames.length = 0;
  scene.world.of(scene.receiver).process.freeze();
  scene.calls.send().catch(() => {});
  await scene.world.run(900);
  expect(nudgesIn(scene.world)).toBe(4);
});

test("one loss causes at most 1,000 ack requests, and the next loss allows them again", async () => {
  const scene = await started();
  const { world, sender } = scene;
  await withLostPacket(scene, "send");
  world.frames.length = 0;
  for (let i = 0; i < 600; i++) {
    void sender.publish("news", "text", { ack: false });
    await world.run(2 * stepMs);
  }
  expect(world.frames.filter(({ message }) => message.type === "straight" && message.wantsReceipt)).toHaveLength(1_000);
  expect(await withLostPacket(scene, "send")).toBeGreaterThanOrEqual(200);
  expect(await withLostPacket(scene, "send")).toBeLessThan(secondNudgeMs);
});

test("nudging ends five minutes after a loss", async () => {
  const scene = await started();
  await withLostPacket(scene, "send");
  for (const [waitMs, nudges] of [
    [295_000, 1],
    [5_000, 0],
  ]) {
    await scene.world.run(waitMs);
    scene.world.frames.length = 0;
    await withLostPacket(scene, "send");
    expect(nudgesIn(scene.world)).toBe(nudges);
  }
});
