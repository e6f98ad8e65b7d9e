/** Processes start together on one directory, and are killed at random. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "vitest";
import { seededRandom } from "../../src/protocol/core/random.ts";
import { Machine, switchIp } from "../peer/net/namespaces/machines.ts";
import { until } from "../support/patience.ts";
import { Application, type Member } from "./application.ts";

const slots = 4;
const isRequired = process.env.CI === "true" || process.env.HEARSAY_REQUIRE_NAMESPACES === "1";
/** Whether the tests with containers run here. */
export const hasContainers = isRequired || Machine.obstacle() === undefined;

/** Containers that can reach each other. */
export function containers(count = slots): Machine[] {
  const hub = Machine.switch();
  return Array.from({ length: count }, (_, index) => {
    const machine = hub.plug(`10.78.0.${index + 1}`, switchIp);
    machine.run("ip link del first");
    return machine;
  });
}

/** Kills some processes in each round. In the end, every accepted job must have run. */
export async function killAtRandom(randomSeed: number, rounds: number, places?: Machine[]) {
  const random = seededRandom(randomSeed);
  const app = new Application();
  const running: (Member | undefined)[] = Array(slots).fill(undefined);
  const start = (slot: number, role: object) =>
    app.start({ ...role, ...(places && { container: places[slot]!, options: { listen: "0.0.0.0" } }) });
  for (let round = 0; round < rounds; round++) {
    for (let slot = 0; slot < slots; slot++) running[slot] ??= start(slot, { adds: slot < 3, works: slot > 1 });
    // Most kills hit a process that works, and the others one that starts.
    if (random.below(4) > 0) await running[random.below(3)]!.goesOn("added");
    await Promise.all(
      running.map(async (member, slot) => {
        const [isKilled, afterMs] = [random.below(3) > 0, random.below(600)];
        if (!isKilled) return;
        await sleep(afterMs);
        await member!.kill();
        running[slot] = undefined;
      }),
    );
  }
  await Promise.all(running.map((member) => member?.kill()));
  await start(0, { works: true }).started();
  expect(await app.expectAllRun()).toBeGreaterThan(rounds);
  expect(app.troubles().filter((line) => !line.includes("ends with an incomplete write"))).toEqual([]);
  const entries = () => readdirSync(join(app.dataDir, "processes")).filter((file) => file.endsWith(".json"));
  await until(() => entries().length === 1, "the entries of the killed processes are removed");
}
