/** A backup that is put into a factory's folder after an obliteration is set aside, and an ordinary copy is not. */
import { expect, test } from "vitest";
import { serviceWorld } from "./services.js";
import { jobsOf } from "./virtual-world.js";

const keptBy = (...processes) => processes.flatMap(({ disk }) => [...disk.aside.keys()]);
const warningsOf = (...processes) =>
  processes.flatMap(({ warnings }) =>
    warnings.filter(({ code }) => code === "file-set-aside").map(({ message }) => message),
  );
const warning = expect.stringMatching(/with 3 jobs was set aside.*--new-ids$/);

/** The queue "ann" has three jobs in its owner's folder and in a dormant copy. The owner has drained. */
async function dormantCopy() {
  const world = await serviceWorld();
  const { network, until } = world;
  const start = (disk: string) => world.service(disk, `own-${disk}`, { copies: 1 });
  async function use(process, calls) {
    await process.open("ann");
    const queue = process.queue("ann");
    await until(calls(queue).then(() => queue.close()));
    await network.advance(10_000);
  }
  const old = await start("owner");
  await use(old, (queue) => queue.addBulk(jobsOf(3)));
  const holder = await start("holder");
  await old.drain();
  const backup = [...holder.disk.logs.get("bull:ann").chunks];
  function putBack() {
    holder.disk.logs.set("bull:ann", { chunks: [...backup], isOpen: false });
    holder.disk.marks.add("bull:ann");
  }
  return { ...world, start, use, holder, putBack };
}

const obliterate = (queue) => queue.obliterate();
const reuse = (queue) => queue.obliterate().then(() => queue.add("job", "new"));

test.each([
  ["has obliterated the queue", obliterate],
  ["has used the name again", reuse],
])("a dormant copy that is put back is set aside if the owner %s", async (_title, change) => {
  const { network, start, use, holder, putBack } = await dormantCopy();
  const owner = await start("owner");
  await use(owner, change);
  await holder.drain();
  expect([keptBy(owner, holder), warningsOf(owner, holder)]).toEqual([[], []]);
  putBack();
  const restarted = await start("holder");
  await network.advance(10_000);
  expect([keptBy(owner, restarted), warningsOf(owner, restarted)]).toEqual([["bull:ann.stale"], [warning]]);
});

test("a dormant copy is kept for good only if its folder already knew the tombstone", async () => {
  const { network, start, use, holder, putBack } = await dormantCopy();
  await holder.drain();
  const owner = await start("owner");
  await use(owner, obliterate);
  expect(owner.disk.folder.queues()).not.toContain("bull:ann");
  const returned = await start("holder");
  await network.advance(10_000);
  expect([keptBy(returned), warningsOf(returned)]).toEqual([["bull:ann.stale"], [warning]]);
  await returned.drain();
  putBack();
  const restarted = await start("holder");
  await network.advance(10_000);
  expect([keptBy(restarted), warningsOf(restarted)]).toEqual([["bull:ann.stale", "bull:ann.restored"], [warning]]);
});

test("a backup is set aside before a later dormant copy replaces it", async () => {
  const { start, use, holder, putBack } = await dormantCopy();
  await holder.drain();
  const owner = await start("owner");
  await use(owner, reuse);
  await start("other");
  await owner.drain();
  putBack();
  const restarted = await start("holder");
  await restarted.open("ann");
  expect([keptBy(restarted), warningsOf(restarted)]).toEqual([["bull:ann.stale"], [warning]]);
});

test("an open backup is set aside before the file of a draining factory is merged into it", async () => {
  const { network, until, start, use, holder, putBack } = await dormantCopy();
  await holder.drain();
  const owner = await start("owner");
  await use(owner, reuse);
  const other = await start("other");
  await owner.drain();
  let finish = () => {};
  other.peer.onDrain(() => new Promise<void>((resolve) => (finish = resolve)));
  const draining = other.peer.drain();
  network.partition([other.peer]);
  putBack();
  const restarted = await start("holder");
  await restarted.open("ann");
  expect(await until(restarted.queue("ann").count())).toBe(3);
  network.heal();
  await network.advance(10_000);
  finish();
  await until(draining);
  expect([await until(restarted.queue("ann").count()), warningsOf(restarted)]).toEqual([1, [warning]]);
});

test("a dormant copy is deleted in silence if its factory has restarted before the obliteration", async () => {
  const { start, use, holder } = await dormantCopy();
  await holder.drain();
  const restarted = await start("holder");
  await use(await start("owner"), obliterate);
  expect([restarted.disk.folder.queues(), keptBy(restarted), warningsOf(restarted)]).toEqual([
    ["bull:own-holder"],
    [],
    [],
  ]);
});

test("the finished jobs of a dormant copy are deleted in silence, although the name was obliterated before", async () => {
  const { network, start, use, holder } = await dormantCopy();
  const first = await start("owner");
  await use(first, obliterate);
  await use(first, (queue) => queue.addBulk(jobsOf(3)));
  await first.drain();
  await holder.drain();
  expect(holder.disk.folder.queues()).toContain("bull:ann");
  const owner = await start("owner");
  await use(owner, (queue) => queue.drain());
  await start("other");
  await owner.drain();
  const restarted = await start("holder");
  await network.advance(10_000);
  expect([restarted.disk.folder.queues(), keptBy(restarted), warningsOf(restarted)]).toEqual([
    ["bull:own-holder"],
    [],
    [],
  ]);
});

test("the jobs of a dormant copy that can't be set aside do not return", async () => {
  const { until, start, use, holder } = await dormantCopy();
  await holder.drain();
  const owner = await start("owner");
  await use(owner, reuse);
  await start("other");
  await owner.drain();
  holder.disk.faults.keepsNoFiles = true;
  const restarted = await start("holder");
  await restarted.open("ann");
  expect(await until(restarted.queue("ann").count())).toBe(1);
  expect(warningsOf(restarted)).toEqual([expect.stringContaining("could not be set aside")]);
});
