/** A supervisor often stops a process because it has stalled. Its drain then begins just as its neighbors have dropped it. */
import { expect, test } from "vitest";
import { peersOf } from "../calls/scene.ts";

/** A subscriber that is frozen. */
async function frozenSubscriber(count) {
  const { world, peers } = await peersOf(count, { isSettlingByItself: false });
  const [publisher, leaver] = [peers[0], peers.at(-1)];
  const heard = [];
  await world.until(leaver.listen("t", (message) => void heard.push(message.text())).ready());
  await world.run(15_000);
  const { process } = world.of(leaver);
  process.freeze();
  /** Resumes the subscriber, and returns how long a drain takes that begins this much later. */
  const drainMs = async (afterMs) => {
    process.thaw();
    if (afterMs > 0) await world.run(afterMs);
    const start = world.network.now;
    await world.until(leaver.drain());
    return world.network.now - start;
  };
  return { world, peers, publisher, heard, drainMs };
}

const scenes = [2, 3, 4, 10, 34].flatMap((count) =>
  [3_000, 8_000, 20_000].flatMap((stallMs) => [0, 1, 10].map((afterMs) => ({ count, stallMs, afterMs }))),
);

test.for(scenes)(
  "among $count peers, a drain $afterMs ms after a stall of $stallMs ms delivers what was published meanwhile",
  async ({ count, stallMs, afterMs }) => {
    const { world, publisher, heard, drainMs } = await frozenSubscriber(count);
    await world.run(stallMs - 300);
    const published = publisher.publish("t", "news", { allowAlone: true });
    await world.run(300);
    expect(await drainMs(afterMs)).toBeLessThan(400);
    await world.until(published);
    expect(heard).toEqual(["news"]);
  },
);

test("the drain fetches a late message, although an earlier one waits in the socket", async () => {
  const { world, publisher, heard, drainMs } = await frozenSubscriber(3);
  await world.until(publisher.publish("t", "early"));
  await world.run(10_000);
  await world.until(publisher.publish("t", "late"));
  expect(await drainMs(0)).toBeLessThan(2_000);
  expect(heard).toEqual(["early", "late"]);
});

test.for(["crash", "drain"])("after a stall, a drain does not wait for peers that have ended by a %s", async (end) => {
  const { world, peers, drainMs } = await frozenSubscriber(4);
  await world.run(8_000);
  for (const peer of peers.slice(0, -1)) {
    if (end === "crash") world.of(peer).crash();
    else await world.until(peer.drain());
  }
  expect(await drainMs(0)).toBeLessThan(1_000);
});
