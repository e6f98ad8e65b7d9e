/** Two unrelated services start, drain and crash at random, and one of them is deleted in the end. */
import { expect } from "vitest";
import { seededRandom } from "../../src/core/random.js";
import { seededRuns } from "../support/seeded.js";
import { serviceWorld } from "./services.js";

seededRuns(
  "a service's own files have every confirmed job, whatever an unrelated service does",
  12,
  async (randomSeed) => {
    const random = seededRandom(randomSeed);
    const { service, start, until, network } = await serviceWorld(randomSeed);
    const copies = 1 + random.below(2);
    const slotsOf = (name, length) =>
      Array.from({ length }, (_, index) => ({ name, disk: name + index, process: undefined }));
    const billing = slotsOf("billing", copies + random.below(copies));
    const others = [...slotsOf("mail", 1 + random.below(3)), ...slotsOf("memory", random.below(2))];
    const slots = [...billing, ...others];
    async function boot(slot) {
      slot.process ??= await (slot.name === "memory"
        ? start({ store: true, copies })
        : service(slot.disk, slot.name, { copies }));
    }
    for (const slot of slots) await boot(slot);

    const queue = (await start()).queue("billing");
    const confirmed = [(await until(queue.add("job", 0))).id];
    // A call that has timed out may or may not have added its job.
    const add = () =>
      queue.add("job", 0).then(
        ({ id }) => confirmed.push(id),
        ({ code }) => expect(code).toBe("timeout"),
      );
    const calls = [];
    for (let step = 0; step < 15; step++) {
      const slot = slots[random.below(slots.length)];
      const { process } = slot;
      calls.push(add());
      slot.process = undefined;
      if (process === undefined) await boot(slot);
      else if (random.below(3) === 0) network.crash(process.peer);
      else await until(process.peer.drain());
      calls.push(add());
      await network.advance([10, 1_000, 8_000][random.below(3)]);
    }
    await until(Promise.all(calls));

    for (const { process } of others) if (process !== undefined) network.crash(process.peer);
    for (const slot of billing) await boot(slot);
    await network.advance(30_000);
    const stored = await until(queue.getRanges(["waiting"], 0, -1, true));
    expect(confirmed.filter((id) => !stored.includes(id))).toEqual([]);
  },
);
