import { expect, test } from "vitest";
import { ApiWorld } from "../../support/api/api-world.js";

async function callerAndResponder() {
  const world = new ApiWorld({ latencyMs: [1, 1] });
  const [caller, responder] = [world.add(), world.add()];
  responder.answer("echo", ({ payload }) => payload);
  await world.run(2_000);
  await world.until(caller.request("echo"));
  await world.run(1_000);
  world.frames = [];
  return { world, caller, acks: () => world.count(["receipt", "timed-receipt"], responder) };
}

test("requests 20 ms apart carry the acks of their replies, and only the last reply gets its own", async () => {
  const { world, caller, acks } = await callerAndResponder();
  for (let count = 0; count < 10; count++) {
    await world.until(caller.request("echo"));
    await world.run(20);
  }
  expect(acks()).toBe(0);
  await world.run(35);
  expect(acks()).toBe(1);
});

test("several replies in a row are acknowledged within 5 ms, to keep their sender's window open", async () => {
  const { world, caller, acks } = await callerAndResponder();
  await world.until(Promise.all([caller.request("echo"), caller.request("echo")]));
  await world.run(6);
  expect(acks()).toBe(1);
});
