/** A retired directory takes no vote, so a rollback that forgets to undo the retirement stops the queue. */
import { expect, test } from "vitest";
import { reinstateDirectory, retireDirectory } from "../../../src/durable/queue/index.ts";
import { lostMajorityText } from "../../../src/durable/queue-admin/voters.ts";
import { machines } from "../queue/support/machines.ts";

const undo = "hearsay queue retire --undo";

/** Everything that an operator reads after these machines have drained, and stopped the queue. */
async function messagesAfterDrain(world, drained: string, caller: string) {
  await world.drain(drained);
  // A job whose `add` has timed out may still be stored, so this one stays apart from the delayed ones that tests count.
  const error = await world.network
    .until(world.at(caller).add("late", { waitMs: 5_000 }))
    .catch(({ message }) => message);
  await world.network.advance(30_000);
  return {
    drain: world.warnings.find(({ code }) => code === "majority-lost")?.message,
    error,
    trouble: world.warnings.find(({ cause }) => cause === "missing-copies")?.message,
    status: lostMajorityText(await world.status(caller), world.peersOf(caller)[0]),
  };
}

const all = (message) => ({ drain: message, error: message, trouble: message, status: message });
const withoutAdvice = expect.stringMatching(/^(?!.*(?:retire|undo)).*hearsay queue recover/);

async function retire(world, names: string) {
  await world.network.until(Promise.all(world.peersOf(names).map((peer) => retireDirectory(peer))));
}

test.each([
  ["three machines", "abc", "def", undefined],
  ["the only machine of a named service", "a", "d", "shop"],
])(
  "after a rollback onto %s, each message names the retired directories and --undo",
  async (_, old, fresh, service) => {
    const world = await machines("");
    const options = service === undefined ? {} : { copies: 1 };
    if (service !== undefined) await world.startOthers("xyz", "blog");
    for (const names of [old, fresh]) await world.start(names, options, service);
    await world.add("a");
    await retire(world, old);
    const places = world.peersOf(old).map(({ address }) => address);
    const advice = expect.stringMatching(`at ${places.join(", ")} (is|are) retired.*${undo}`);
    expect(await messagesAfterDrain(world, fresh, "a")).toEqual(all(advice));

    await world.network.until(Promise.all(world.peersOf(old).map(reinstateDirectory)));
    await world.start(fresh, options, service);
    await world.drain(fresh);
    expect([await world.voters("a"), await world.count("a")]).toMatchObject([expect.stringContaining(old), 1]);
  },
);

test("a queue that stops without a retired directory gets no such advice", async () => {
  const world = await machines("abc");
  expect(await messagesAfterDrain(world, "bc", "a")).toEqual(all(withoutAdvice));
});

test("a retired directory that has stopped is not named", async () => {
  const world = await machines("abc");
  await world.start("d");
  await retire(world, "a");
  await world.drain("a");
  expect(await messagesAfterDrain(world, "bc", "d")).toEqual(all(withoutAdvice));
});

test("a retired directory of another service is not named", async () => {
  const world = await machines("");
  await world.start("abc", {}, "shop");
  await world.startOthers("x", "blog");
  await retire(world, "x");
  expect(await messagesAfterDrain(world, "bc", "a")).toEqual(all(withoutAdvice));
});
