import { expect, test } from "vitest";
import { VirtualNetwork } from "../../src/sim/network.ts";
import { addressOf } from "../support/numbered.ts";
import { Flooder } from "./toys.ts";

/** The hash of a run with toy cores, so that it changes only with the simulator, and not with the protocol. */
function flooded(): number {
  const measure = () => 1_000;
  const network = new VirtualNetwork<number>({ randomSeed: 7, lossRate: 0.05, measure });
  const processes = Array.from({ length: 30 }, (_, index) => {
    const address = addressOf(index + 1);
    return network.start(address, (effects, random) => new Flooder(effects as never, random, address, index + 1));
  });
  network.run(2_000);
  network.setBandwidth({ peerBytesPerS: 70_001 });
  network.clog([addressOf(4)], 700);
  processes[5]!.setCost(3.3);
  network.suspend(addressOf(9));
  for (let round = 0; round < 20; round++) {
    const process = processes[round]!;
    if (!process.frozen) process.call((core) => core.publish(round));
    network.run(250);
  }
  network.resume(addressOf(9));
  network.setBandwidth(undefined);
  network.run(30_000);
  expect(processes.every(({ core }) => core.heard.size >= 19)).toBe(true);
  return network.traceHash;
}

test("a random seed gives the same run on every machine and version of Node.js", () => {
  expect(flooded()).toBe(flooded());
  // After a deliberate change of the simulator, record the new hash here.
  expect(flooded()).toBe(2_342_455_204);
});
