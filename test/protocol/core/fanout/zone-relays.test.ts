/** The basic rules of zone relays. `zone-relays.sim.test.ts` has bursts, slow links and all other faults. */
import { expect, test } from "vitest";
import { StraightWorld, upTo } from "./streams.ts";

/** A publisher in zone `a`, and three readers in zone `b`. */
async function started() {
  const world = new StraightWorld({}, { zones: [..."abbb"], isSettlingByItself: false });
  const [publisher, ...others] = [..."abbb"].map(() => world.add());
  const readers = new Map(others.map((peer) => [peer, world.read(peer).got]));
  // The first messages open the connections, and the first unretained one asks for the subscriptions.
  for (const retain of [false, true, true]) {
    await world.run(2_500);
    void publisher.publish("earlier", "", { retain });
  }
  await world.run(100);
  const { to } = world.frames.findLast(({ message }) => message.passTo !== undefined);
  const relay = others.find(({ address }) => address === to);
  world.frames = [];
  return {
    world,
    publisher,
    relay,
    readers,
    ofMembers: () => others.filter((peer) => peer !== relay).map((peer) => readers.get(peer)),
    copies: () => world.frames.filter(({ message, from }) => "batch" in message && from === publisher.address).length,
  };
}

test("retained messages enter a zone once, and the unretained ones between them keep their place", async () => {
  const { world, publisher, readers, copies } = await started();
  for (let i = 0; i < 6; i++) await world.stream(publisher, 1, 1, { retain: i % 2 === 0 });
  await world.run(50);
  expect([...readers.values()]).toEqual([upTo(6), upTo(6), upTo(6)]);
  expect(copies()).toBe(3 + 3 * 3);
});

test("the peers behind a frozen zone relay get their messages directly", async () => {
  const { world, publisher, relay, ofMembers } = await started();
  world.of(relay).process.freeze();
  await world.stream(publisher, 2, 20);
  expect(ofMembers()).toEqual([[], []]);
  await world.run(600);
  expect(ofMembers()).toEqual([upTo(2), upTo(2)]);
});

test("a zone relay that keeps being late hands over, and no message is lost", async () => {
  const { world, publisher, relay, readers, ofMembers } = await started();
  const { process } = world.of(relay);
  for (let block = 0; block < 10; block++) {
    process.freeze();
    await world.stream(publisher, 3, 100);
    process.thaw();
    await world.run(20);
  }
  process.freeze();
  await world.stream(publisher, 1, 20);
  expect([readers.get(relay), ...ofMembers()]).toEqual([upTo(30), upTo(31), upTo(31)]);
});
