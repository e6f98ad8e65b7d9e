/** The steps of docs/operate/queues.md, in real processes under load. */
import { describe, expect, test } from "vitest";
import { buildRelease, hasRelease, lastRelease } from "../../tools/build/release.ts";
import { tempFolder } from "../support/cleanup.ts";
import { Fleet } from "./fleet.ts";

test("one machine grows to three and five, shrinks to three, and is replaced twice, without a command", async () => {
  const fleet = await Fleet.create({ usesBullmq: true });
  await fleet.start("a", { isAlone: true });
  await fleet.works();
  // These two don't know of A, so they begin a deployment of their own, which is imported when A joins them. A job
  // that ended there during the import would run again.
  await fleet.start("bc", { works: false });
  await fleet.works();
  await fleet.end("a");
  await fleet.start("a");
  await fleet.settles(3);

  await fleet.start("de");
  await fleet.settles(3);
  await fleet.end("ab");
  await fleet.settles(3);

  for (const [old, empty] of ["cf", "dg", "eh"]) {
    await fleet.end(old!);
    await fleet.start(empty!);
    await fleet.settles(3);
  }

  await fleet.start("ijk");
  await fleet.settles(3);
  await fleet.end("fgh");
  await fleet.settles(3);
  await fleet.expectNoLoss("i");
});

test("a recovery continues after the loss of two machines, and another one shrinks three to one", async () => {
  const fleet = await Fleet.create({ usesBullmq: true });
  await fleet.start("abc");
  await fleet.settles(3);
  // Two that fail at the same moment may take confirmed jobs with them.
  await fleet.end("a", "kill");
  await fleet.works();
  await fleet.end("b", "kill");
  await fleet.start("de");
  await fleet.losesMajority();
  const recovered = { isRecovered: true, missing: [{ isPresent: false }, { isPresent: false }] };
  expect(await fleet.command("c", "recover", "--yes")).toMatchObject(Array(2).fill({ ...recovered, copies: 2 }));
  await fleet.settles(3);

  await fleet.end("c");
  await fleet.end("d");
  await fleet.losesMajority();
  expect(await fleet.command("e", "recover", "--yes", "--copies", "1")).toMatchObject(
    Array(2).fill({ ...recovered, copies: 1 }),
  );
  await fleet.settles(1);
  await fleet.end("e");
  await fleet.start("e", { isAlone: true });
  await fleet.works();
  await fleet.expectNoLoss("e");
});

test("each of two named services starts without the other, whichever has stopped first", async () => {
  const fleet = await Fleet.create({ queues: ["mail", "orders"] });
  const billing = { machines: "abc", role: { queue: "mail", options: { service: "billing" } } };
  const shop = { machines: "def", role: { queue: "orders", options: { service: "shop" } } };
  for (const { machines, role } of [billing, shop]) await fleet.start(machines, role);
  await fleet.settles(3);
  for (const order of [
    [billing, shop],
    [shop, billing],
  ]) {
    for (const { machines } of order) {
      await fleet.end(machines);
      await fleet.works();
    }
    for (const { machines, role } of order) {
      await fleet.start(machines, role);
      await fleet.works();
    }
    await fleet.settles(3);
  }
  await fleet.expectNoLoss("a");
});

describe.runIf(process.env.CI || hasRelease(lastRelease))(`release ${lastRelease.version}`, () => {
  test("three machines under load are upgraded in a full stop, and then outlive one of them", async () => {
    const release = await buildRelease(lastRelease, tempFolder());
    const fleet = await Fleet.create();
    await fleet.start("abc", { release });
    await fleet.works();
    await fleet.end("abc");
    await fleet.start("abc");
    await fleet.settles(3);
    await fleet.end("a", "kill");
    await fleet.works();
    await fleet.expectNoLoss("b");
  });
});
